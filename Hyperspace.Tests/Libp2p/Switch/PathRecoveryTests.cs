using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>Tests recovery after sleep and lost connections. The peers have public addresses, but are connected in memory.</summary>
public class PathRecoveryTests
{
    private static readonly Multiaddr Public = Multiaddr.Parse("/ip4/11.1.0.2/udp/4001");
    private readonly MemoryTransport.Network _network = new();
    private readonly JumpingClock _clock = new();

    [Theory]
    [InlineData(true, false, true)]
    [InlineData(false, true, true)]
    [InlineData(false, false, false)]
    public void Sleep_is_detected_once_by_either_clock(bool wallClockRuns, bool monotonicClockRuns, bool expected)
    {
        var clock = new JumpingClock { IsFrozen = true };
        var detector = new SleepDetector(clock);
        clock.Jump(wall: TimeSpan.FromSeconds(wallClockRuns ? 600 : -600), monotonic: TimeSpan.FromSeconds(monotonicClockRuns ? 600 : 9));
        Assert.Equal((expected, false), (detector.HasSlept(), detector.HasSlept()));
    }

    [Fact]
    public void Silent_connections_time_out_but_not_while_this_process_is_paused()
    {
        var (detector, interval) = (new DeadConnectionDetector<string>(checksUntilTimeout: 3), DeadConnectionDetector<string>.CheckInterval);
        Assert.All([interval, interval, 40 * interval], elapsed => Assert.Empty(detector.Check([("only", true)], elapsed).Dead));
        Assert.Equal(["only"], detector.Check([("only", true)], interval).Dead);
    }

    [Fact]
    public void Slow_path_is_redialed_and_closed_later()
    {
        var interval = DeadConnectionDetector<string>.CheckInterval;
        var detector = new DeadConnectionDetector<string>(checksUntilTimeout: 20, grace: 10 * interval);
        var verdicts = Enumerable.Range(0, 30).Select(_ => detector.Check([("only", true)], interval)).ToList();
        Assert.Equal((14, 30), (verdicts.FindIndex(v => v.Dial) + 1, verdicts.FindIndex(v => v.Dead.Count > 0) + 1));
    }

    [Fact]
    public async Task Waking_from_sleep_raises_a_network_change()
    {
        await using var laptop = await StartAsync();
        await using var server = await StartAsync();
        var changed = await ConnectAsync(laptop, server);
        _clock.Jump(wall: TimeSpan.FromMinutes(10), monotonic: TimeSpan.Zero);
        await changed.Task.WaitAsync(TestSwitch.Timeout);
    }

    [Fact]
    public async Task Losing_the_last_internet_connection_raises_a_network_change_and_redials_the_neighbor()
    {
        await using var laptop = await StartAsync();
        await using var server = await StartAsync();
        var changed = await ConnectAsync(laptop, server);
        var old = laptop.Switch.GetConnections(server.PeerId);
        _clock.Jump(wall: TimeSpan.Zero, monotonic: TimeSpan.FromSeconds(1));

        Assert.All(old, connection => connection.AbortAsDead());
        await changed.Task.WaitAsync(TestSwitch.Timeout);
        await Eventually.TrueAsync(() => laptop.Switch.GetConnections(server.PeerId).Except(old).Any());
    }

    private async Task<TaskCompletionSource> ConnectAsync(TestSwitch from, TestSwitch to)
    {
        await to.Switch.ListenAsync(Public);
        await from.Switch.DialAsync(Public.WithPeer(to.PeerId));
        await Eventually.TrueAsync(() => from.Switch.GetConnections(to.PeerId).Any(c => c.IsIdentified));
        var changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        from.Switch.NetworkChanged += () => changed.TrySetResult();
        return changed;
    }

    private async Task<TestSwitch> StartAsync()
    {
        var peer = await TestSwitch.StartAsync(o =>
            o with
            {
                ListenAddresses = [],
                TimeProvider = _clock,
                NeighborProtocol = TestSwitch.Echo,
                PathCheckInterval = TimeSpan.FromMilliseconds(20),
            }
        );
        peer.Switch.AddTransport(new MemoryTransport(_network));
        return peer;
    }

    /// <summary>The system clock, with separate offsets for its wall time and its monotonic time.</summary>
    private sealed class JumpingClock : TimeProvider
    {
        private long _wallTicks;
        private long _timestampOffset;

        public bool IsFrozen { get; init; }

        public void Jump(TimeSpan wall, TimeSpan monotonic)
        {
            Interlocked.Add(ref _wallTicks, wall.Ticks);
            Interlocked.Add(ref _timestampOffset, (long)(monotonic.TotalSeconds * TimestampFrequency));
        }

        public override DateTimeOffset GetUtcNow() => (IsFrozen ? DateTimeOffset.UnixEpoch : base.GetUtcNow()).AddTicks(Interlocked.Read(ref _wallTicks));

        public override long GetTimestamp() => (IsFrozen ? 0 : base.GetTimestamp()) + Interlocked.Read(ref _timestampOffset);
    }
}
