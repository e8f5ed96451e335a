namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Tracks outages of the database by the heartbeats that this process writes to it. This type is thread-safe.</summary>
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

    /// <summary>Whether the latest heartbeat found the database unreachable or read-only.</summary>
    public bool IsDown => _isDown;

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
