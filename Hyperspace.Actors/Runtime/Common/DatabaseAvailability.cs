namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Tracks outages of the database and this process's leadership, by the heartbeats that it writes. This type is thread-safe.</summary>
/// <param name="time">The clock.</param>
public sealed class DatabaseAvailability(TimeProvider time)
{
    /// <summary>The time after an outage in which requests can still fail from it, because the actors that it stopped are restarting.</summary>
    public static readonly TimeSpan RecoveryPeriod = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan HeartbeatTimeout = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private TaskCompletionSource? _nextReport;
    private long? _recoveredAt;
    private volatile bool _isDown;
    private long _leadsUntil = long.MaxValue;

    /// <summary>Whether the latest heartbeat found the database unreachable or read-only.</summary>
    public bool IsDown => _isDown;

    /// <summary>
    /// Whether this process acts as a cluster's leader, although another one may have replaced it while it was paused or cut off. Its state may then lack
    /// tasks, files and tokens that exist.
    /// </summary>
    public bool MayBeReplaced => time.GetTimestamp() >= Volatile.Read(ref _leadsUntil);

    /// <summary>Records that no other process can become the leader for a period.</summary>
    /// <param name="checkedAt">The timestamp at which the check began. Its reply may have waited while this process was paused.</param>
    /// <param name="period">The period, which is zero after a failed check.</param>
    public void ReportLeadership(long checkedAt, TimeSpan period) =>
        Volatile.Write(ref _leadsUntil, checkedAt + (long)(period.TotalSeconds * time.TimestampFrequency));

    /// <summary>Records that this process does not act as the leader.</summary>
    public void ClearLeadership() => Volatile.Write(ref _leadsUntil, long.MaxValue);

    /// <summary>Records the outcome of a heartbeat.</summary>
    public void Report(bool isDown)
    {
        lock (_gate)
        {
            if (_isDown && !isDown)
            {
                _recoveredAt = time.GetTimestamp();
            }

            _isDown = isDown;
            _nextReport?.SetResult();
            _nextReport = null;
        }
    }

    /// <summary>Returns whether an outage explains a recent failure. The failure can be its first sign, so this waits for a heartbeat.</summary>
    public async Task<bool> ExplainsFailureAsync()
    {
        Task reported;
        lock (_gate)
        {
            if (_isDown || (_recoveredAt is { } at && time.GetElapsedTime(at) < RecoveryPeriod))
            {
                return true;
            }

            _nextReport ??= new(TaskCreationOptions.RunContinuationsAsynchronously);
            reported = _nextReport.Task;
        }

        await reported.WaitAsync(HeartbeatTimeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return _isDown || !reported.IsCompleted;
    }
}
