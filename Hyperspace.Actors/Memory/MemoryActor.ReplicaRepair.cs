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
            _repairs.RecordReplication(replicated.Vnode, replicated.Replicas, replicated.IsComplete, _notes.GetRoutes(replicated.Vnode).Count == 1)
        );
        Receive<RepairDue>(_ =>
        {
            ScheduleRepair();
            RunHourlyMaintenance();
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
        if (_repairs.Begin(_notes.Vnodes, _replicator.GetReplicaSetKey, _services.Time.GetUtcNow()) is { } attempt)
        {
            RepairAsync(attempt.Vnode, _notes.GetRoutes(attempt.Vnode).ToLookup(record => record.Value, record => record.Key))
                .PipeTo(_self, success: isComplete => new RepairCompleted(attempt, isComplete), failure: _ => new RepairCompleted(attempt, IsComplete: false));
        }
    }

    private void RunHourlyMaintenance()
    {
        if (_services.Time.GetUtcNow() is var now && now >= _nextExpiry)
        {
            _nextExpiry = now + ExpiryInterval;
            _repairs.CheckAll();
            var change = _notes.Expire(now);
            if (change.Removed.Count > 0)
            {
                _services.Store.WriteAsync(change).PipeTo(ActorRefs.Nobody, failure: HandleWriteFailure);
            }
        }
    }

    private async Task<bool> RepairAsync(int vnode, ILookup<RecordRoute, string> idsByRoute)
    {
        var isComplete = true;
        foreach (var ids in idsByRoute)
        {
            if (BelongsInLocalReplica(vnode, ids.Key))
            {
                var records = _services.Store.Find(null, [.. ids]).Select(envelope => MemoryRecord.Read(envelope, out _)).OfType<MemoryRecord>();
                isComplete &= await StoreInLocalReplicaAsync(vnode, [.. records]).ConfigureAwait(false);
            }

            isComplete &= (await _replicator.RepairAsync(vnode, ids.Key, [.. ids], _stopping.Token).ConfigureAwait(false)).IsComplete;
        }

        return isComplete;
    }

    private void ScheduleRepair() =>
        Timers.StartSingleTimer(nameof(RepairDue), RepairDue.Instance, _services.Options.AnnounceInterval * (0.5 + _services.Random.NextDouble()));

    private sealed record Replicated(int Vnode, string Replicas, bool IsComplete);

    private sealed record RepairCompleted(RepairAttempt Attempt, bool IsComplete);

    private sealed record RepairDue
    {
        public static RepairDue Instance { get; } = new();
    }
}
