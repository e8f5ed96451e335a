namespace Hyperspace.Tests.Network;

/// <summary>The clock of one machine. Its timers follow the network's clock, but its wall time can be wrong.</summary>
internal sealed class PeerClock(TimeProvider network) : TimeProvider
{
    private long _skewTicks;
    private long _skippedSeconds;

    /// <summary>The amount by which the wall time is ahead. A change is a step, like one made by NTP or by waking from sleep.</summary>
    public TimeSpan Skew
    {
        get => TimeSpan.FromTicks(Volatile.Read(ref _skewTicks));
        set => Volatile.Write(ref _skewTicks, value.Ticks);
    }

    public override long TimestampFrequency => network.TimestampFrequency;

    public override long GetTimestamp() => network.GetTimestamp() + (Volatile.Read(ref _skippedSeconds) * TimestampFrequency);

    public override DateTimeOffset GetUtcNow() => network.GetUtcNow().AddSeconds(Volatile.Read(ref _skippedSeconds)) + Skew;

    /// <summary>Advances the wall time and the uptime, but no timer, so that a skipped month does not fire a month of heartbeats.</summary>
    public void Skip(TimeSpan time) => Interlocked.Add(ref _skippedSeconds, (long)time.TotalSeconds);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        network.CreateTimer(callback, state, dueTime, period);
}
