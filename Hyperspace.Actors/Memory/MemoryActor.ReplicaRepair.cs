using Akka.Actor;
using Hyperspace.Actors.Memory.Records;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// Sends this peer's notes to the peers that should store a copy but are missing it. This is needed after replication fails, or after the replicas are
/// reassigned to different peers.
/// </summary>
internal sealed partial class MemoryActor
{
    private const int RetryIntervals = 3;
    private static readonly TimeSpan ExpiryInterval = TimeSpan.FromHours(1);

    private readonly ReplicaRepairScheduler _repairs;
    private DateTimeOffset _nextExpiry;

    private void RegisterRepairHandlers()
    {
        Receive<Replicated>(replicated =>
            _repairs.RecordReplication(
                replicated.Vnode,
                GetReplicaSetKey(replicated.Vnode),
                replicated.IsComplete,
                _notes.GetRecordIds(replicated.Vnode).Count == 1
            )
        );
        Receive<RepairDue>(_ =>
        {
            ScheduleRepair();
            Expire();
            RepairNext();
        });
        Receive<RepairCompleted>(completed =>
        {
            _repairs.End(completed.Attempt, completed.IsComplete, _services.Time.GetUtcNow());
            RepairNext();
        });
    }

    private void RepairNext()
    {
        if (_repairs.Begin(_notes.Vnodes, GetReplicaSetKey, _services.Time.GetUtcNow()) is { } attempt)
        {
            RepairAsync(attempt.Vnode, _notes.GetRecordIds(attempt.Vnode))
                .PipeTo(_self, success: isComplete => new RepairCompleted(attempt, isComplete), failure: _ => new RepairCompleted(attempt, IsComplete: false));
        }
    }

    private void Expire()
    {
        if (_services.Time.GetUtcNow() is var now && now >= _nextExpiry)
        {
            _nextExpiry = now + ExpiryInterval;
            var change = _notes.Expire(now);
            if (change.Removed.Count > 0)
            {
                _services.Store.WriteAsync(change).PipeTo(ActorRefs.Nobody, failure: HandleWriteFailure);
            }
        }
    }

    private async Task<bool> RepairAsync(int vnode, IReadOnlyList<string> ids)
    {
        if (_services.Current.Value.Ring.IsReplica(_services.LocalPeerId, vnode))
        {
            var records = _services.Store.Find(null, ids).Select(envelope => MemoryRecord.Read(envelope, out _)).OfType<MemoryRecord>();
            if (!await StoreInLocalReplicaAsync(vnode, [.. records]).ConfigureAwait(false))
            {
                return false;
            }
        }

        return (await _replicator.RepairAsync(vnode, ids, _stopping.Token).ConfigureAwait(false)).IsComplete;
    }

    private string GetReplicaSetKey(int vnode) => string.Join(' ', _services.Current.Value.Ring.PreferenceList(vnode).Take(MemoryLimits.ReplicationFactor));

    private void ScheduleRepair() =>
        Timers.StartSingleTimer(nameof(RepairDue), RepairDue.Instance, _services.Options.AnnounceInterval * (0.5 + _services.Random.NextDouble()));

    private sealed record Replicated(int Vnode, bool IsComplete);

    private sealed record RepairCompleted(RepairAttempt Attempt, bool IsComplete);

    private sealed record RepairDue
    {
        public static RepairDue Instance { get; } = new();
    }
}
