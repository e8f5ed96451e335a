using FsCheck.Xunit;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>Tests, in virtual time, when a connection is declared dead and when its peer is redialed.</summary>
public class DeadConnectionDetectorTests
{
    private static readonly TimeSpan CheckInterval = DeadConnectionDetector<string>.CheckInterval;
    private readonly DeadConnectionDetector<string> _detector = new();

    [Fact]
    public void Connection_is_dead_after_2500_ms_in_which_only_another_connection_responds()
    {
        for (var check = 1; check < DeadConnectionDetector<string>.ChecksUntilDead; check++)
        {
            var waiting = Check(("old", true), ("new", false));
            Assert.Equal((0, false, false), (waiting.Dead.Count, waiting.Dial, waiting.Done));
        }

        var verdict = Check(("old", true), ("new", false));
        Assert.Equal(["old"], verdict.Dead);
        Assert.True(verdict.Done);
        Assert.Equal(TimeSpan.FromSeconds(2.5), CheckInterval * DeadConnectionDetector<string>.ChecksUntilDead);
    }

    [Fact]
    public void Two_responsive_connections_are_kept_and_checking_ends()
    {
        var verdict = Check(("one", false), ("other", false));
        Assert.Equal((0, false, true), (verdict.Dead.Count, verdict.Dial, verdict.Done));
        Assert.True(Check().Done);
    }

    [Fact]
    public void Peer_unresponsive_on_all_connections_keeps_them_and_is_redialed_periodically()
    {
        var dials = Enumerable
            .Range(1, 20)
            .Where(_ =>
            {
                var verdict = Check(("one", true), ("other", true));
                Assert.Empty(verdict.Dead);
                Assert.False(verdict.Done);
                return verdict.Dial;
            });
        Assert.Equal([4, 12, 20], dials);

        // The peer was only busy: one connection responds shortly before the other.
        Assert.Empty(Check(("one", true), ("other", false)).Dead);
        Assert.True(Check(("one", false), ("other", false)).Done);
    }

    [Fact]
    public void Local_process_pause_does_not_count_as_unresponsive_time()
    {
        for (var check = 0; check < 3 * DeadConnectionDetector<string>.ChecksUntilDead; check++)
        {
            var verdict = _detector.Check([("old", true), ("new", false)], TimeSpan.FromSeconds(3));
            Assert.Equal((0, false, false), (verdict.Dead.Count, verdict.Dial, verdict.Done));
        }
    }

    /// <summary>For any sequence of delays, a connection that responds within two seconds is kept.</summary>
    [Property]
    public bool Connection_that_responds_in_time_is_never_declared_dead(byte[] delays)
    {
        var (asked, due) = (0, 0);
        for (var check = 1; check <= 4 * delays.Length; check++)
        {
            var answered = check >= due;
            if (_detector.Check([("slow", !answered), ("quick", false)], CheckInterval).Dead.Count > 0)
            {
                return false;
            }

            due = answered ? check + 1 + (delays[asked++ % delays.Length] % 8) : due;
        }

        return true;
    }

    private DeadConnectionDetector<string>.Verdict Check(params (string, bool)[] connections) => _detector.Check(connections, CheckInterval);
}
