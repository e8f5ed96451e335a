namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Detects that the machine slept or the process was suspended between two periodic checks. It reads both clocks, because the monotonic clock stops during
/// sleep on some systems and the wall clock can be set back.
/// </summary>
internal sealed class SleepDetector(TimeProvider time)
{
    /// <summary>The shortest gap between two checks that counts as sleep.</summary>
    public static readonly TimeSpan MinSleep = TimeSpan.FromSeconds(10);

    private long _timestamp = time.GetTimestamp();
    private DateTimeOffset _wallTime = time.GetUtcNow();

    /// <summary>Returns whether either clock advanced by <see cref="MinSleep"/> more than expected since the previous call.</summary>
    public bool HasSlept(TimeSpan expected = default)
    {
        var timestamp = _timestamp;
        var wallTime = _wallTime;
        _timestamp = time.GetTimestamp();
        _wallTime = time.GetUtcNow();
        return time.GetElapsedTime(timestamp, _timestamp) >= expected + MinSleep || _wallTime - wallTime >= expected + MinSleep;
    }
}
