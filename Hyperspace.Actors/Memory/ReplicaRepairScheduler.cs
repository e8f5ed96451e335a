using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// Schedules an author's checks of its replicas, both periodically and on request. Checks run one at a time with an increasing backoff, so that peer churn
/// or a full replica does not cause constant traffic. This type is not thread-safe and does no I/O.
/// </summary>
/// <param name="options">The intervals.</param>
internal sealed class ReplicaRepairScheduler(MemoryOptions options)
{
    private bool _isRequested;
    private bool _isRunning;
    private bool _hasFailed;
    private int _checks;
    private DateTimeOffset _lastEnd;
    private DateTimeOffset _nextPeriodic;

    /// <summary>Requests a check.</summary>
    /// <param name="resetBackoff">Whether to reset the backoff, so that the check runs as soon as possible.</param>
    public void Request(bool resetBackoff = false)
    {
        _isRequested = true;
        if (resetBackoff)
        {
            _checks = 0;
        }
    }

    /// <summary>Returns whether a check is due. If so, the caller must run it and then call <see cref="End"/>.</summary>
    public bool TryBegin(DateTimeOffset now)
    {
        var isPeriodic = now.HasReached(_nextPeriodic, options.CheckInterval);
        var backoffSeconds = options.RepairInterval.TotalSeconds * (Math.Pow(2, _checks / 2.0) - 1);
        var isRequestDue = _isRequested && (now - _lastEnd).TotalSeconds >= backoffSeconds;
        var isDue = isPeriodic || isRequestDue;
        if (_isRunning || !isDue)
        {
            return false;
        }

        if (isPeriodic && !_hasFailed)
        {
            _checks = 0;
        }

        _isRunning = true;
        _isRequested = false;
        _nextPeriodic = now + options.CheckInterval;
        return true;
    }

    /// <summary>Records the result of a check.</summary>
    public void End(bool isComplete, DateTimeOffset now)
    {
        _isRunning = false;
        _isRequested = _isRequested || !isComplete;
        _hasFailed = !isComplete;
        _checks++;
        _lastEnd = now;
    }
}
