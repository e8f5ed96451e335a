using FsCheck.Xunit;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>Tests, in virtual time, when a connection is declared dead and when its peer is redialed.</summary>
public class SilenceRuleTests
{
    private static readonly TimeSpan Step = SilenceRule<string>.Step;
    private readonly SilenceRule<string> _rule = new();

    [Fact]
    public void A_connection_is_dead_when_the_peer_answers_elsewhere_for_two_and_a_half_seconds()
    {
        for (var look = 1; look < SilenceRule<string>.LooksUntilDead; look++)
        {
            var waiting = Look(("old", true), ("new", false));
            Assert.Equal((0, false, false), (waiting.Dead.Count, waiting.Dial, waiting.Done));
        }

        var verdict = Look(("old", true), ("new", false));
        Assert.Equal(["old"], verdict.Dead);
        Assert.True(verdict.Done);
        Assert.Equal(TimeSpan.FromSeconds(2.5), Step * SilenceRule<string>.LooksUntilDead);
    }

    [Fact]
    public void Two_connections_that_both_answer_are_both_kept_and_not_asked_again()
    {
        var verdict = Look(("one", false), ("other", false));
        Assert.Equal((0, false, true), (verdict.Dead.Count, verdict.Dial, verdict.Done));
        Assert.True(Look().Done);
    }

    [Fact]
    public void A_peer_that_is_silent_everywhere_loses_nothing_and_is_dialed_now_and_then()
    {
        var dials = Enumerable
            .Range(1, 20)
            .Where(_ =>
            {
                var verdict = Look(("one", true), ("other", true));
                Assert.Empty(verdict.Dead);
                Assert.False(verdict.Done);
                return verdict.Dial;
            });
        Assert.Equal([4, 12, 20], dials);

        // The peer was only busy: one connection responds shortly before the other.
        Assert.Empty(Look(("one", true), ("other", false)).Dead);
        Assert.True(Look(("one", false), ("other", false)).Done);
    }

    [Fact]
    public void Time_in_which_this_process_stood_still_counts_against_nobody()
    {
        for (var look = 0; look < 3 * SilenceRule<string>.LooksUntilDead; look++)
        {
            var verdict = _rule.Look([("old", true), ("new", false)], TimeSpan.FromSeconds(3));
            Assert.Equal((0, false, false), (verdict.Dead.Count, verdict.Dial, verdict.Done));
        }
    }

    /// <summary>For any sequence of delays, a connection that responds within two seconds is kept.</summary>
    [Property]
    public bool Who_answers_in_time_is_never_given_up(byte[] delays)
    {
        var (asked, due) = (0, 0);
        for (var look = 1; look <= 4 * delays.Length; look++)
        {
            var answered = look >= due;
            if (_rule.Look([("slow", !answered), ("quick", false)], Step).Dead.Count > 0)
            {
                return false;
            }

            due = answered ? look + 1 + (delays[asked++ % delays.Length] % 8) : due;
        }

        return true;
    }

    private SilenceRule<string>.Verdict Look(params (string, bool)[] connections) => _rule.Look(connections, Step);
}
