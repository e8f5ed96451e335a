namespace Hyperspace.Actors.Memory;

/// <summary>An attempt to resend this peer's records for one partition (vnode) to the replicas that are missing them.</summary>
/// <param name="Vnode">The vnode to repair.</param>
/// <param name="Replicas">The vnode's replica peers when the attempt began.</param>
/// <param name="Failures">The vnode's failure count when the attempt began.</param>
internal sealed record RepairAttempt(int Vnode, string Replicas, int Failures);

/// <summary>
/// Tracks which partitions (vnodes) of the distributed memory need repair. A repair resends this peer's records to replicas that may be missing them. A vnode
/// needs repair after a failed write, or when its replicas are reassigned to different peers. Repairs run one at a time. A replica that is down or full delays
/// only the repairs of the vnodes that it hosts. This type is not thread-safe and does no I/O.
/// </summary>
/// <param name="retryDelay">The delay before a vnode is retried after a failure.</param>
internal sealed class ReplicaRepairScheduler(TimeSpan retryDelay)
{
    // A replica that keeps failing is usually full. After this many failures, the delay grows with each further failure.
    private const int MaxPromptRetries = 8;
    private const int MaxDelayFactor = 64;

    // The replica peers of each vnode at the time when all of them had all local records.
    private readonly Dictionary<int, string> _complete = [];
    private readonly Dictionary<int, (int Failures, DateTimeOffset Retry, string Replicas)> _incomplete = [];
    private bool _isRunning;

    /// <summary>Records whether new records reached all replicas of a storage partition (vnode).</summary>
    /// <param name="vnode">The vnode of the records.</param>
    /// <param name="replicas">The vnode's current replica peers.</param>
    /// <param name="isComplete">Whether every replica stored the new records.</param>
    /// <param name="areOnlyRecords">Whether the new records are this peer's only records on the vnode.</param>
    public void RecordReplication(int vnode, string replicas, bool isComplete, bool areOnlyRecords)
    {
        if (!isComplete)
        {
            _complete.Remove(vnode);
            _incomplete[vnode] = (_incomplete.GetValueOrDefault(vnode).Failures + 1, default, replicas);
        }
        else if (areOnlyRecords)
        {
            _complete[vnode] = replicas;
        }
    }

    /// <summary>
    /// Begins the next attempt to resend records to replicas that may lack them. Returns null if an attempt is already running, or if no attempt is due.
    /// </summary>
    /// <param name="vnodes">The vnodes that contain this peer's records.</param>
    /// <param name="getReplicas">Returns the current replica peers of a vnode.</param>
    /// <param name="now">The current time.</param>
    public RepairAttempt? Begin(IEnumerable<int> vnodes, Func<int, string> getReplicas, DateTimeOffset now)
    {
        if (_isRunning)
        {
            return null;
        }

        foreach (var vnode in vnodes)
        {
            var (failures, due, failedReplicas) = _incomplete.GetValueOrDefault(vnode);
            if (getReplicas(vnode) is var replicas && (due <= now || replicas != failedReplicas) && _complete.GetValueOrDefault(vnode) != replicas)
            {
                _isRunning = true;
                return new RepairAttempt(vnode, replicas, failures);
            }
        }

        return null;
    }

    /// <summary>Schedules a check of every vnode, because a replica can lose records without notice.</summary>
    public void CheckAll() => _complete.Clear();

    /// <summary>Records the result of a repair attempt.</summary>
    public void End(RepairAttempt attempt, bool isComplete, DateTimeOffset now)
    {
        _isRunning = false;
        var failures = _incomplete.GetValueOrDefault(attempt.Vnode).Failures;
        if (!isComplete)
        {
            _incomplete[attempt.Vnode] = (failures + 1, now + (retryDelay * Math.Clamp(failures - MaxPromptRetries, 1, MaxDelayFactor)), attempt.Replicas);
        }
        else if (failures == attempt.Failures)
        {
            // No other replication to this vnode failed during the attempt.
            _complete[attempt.Vnode] = attempt.Replicas;
            _incomplete.Remove(attempt.Vnode);
        }
    }
}
