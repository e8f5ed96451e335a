using Akka.Actor;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Memory;

/// <summary>Stores this peer's records in the replicas that it hosts itself. This type is thread-safe.</summary>
internal sealed class OwnReplica(MemoryServices services, IActorRef replicaHost, CancellationToken stopping)
{
    /// <summary>
    /// Returns whether a record must also be stored in this peer's own replica of a vnode. A peer that is not a member of its own ring stores all its
    /// public notes there, so that trusted neighbors can find them without the index. Deletions are also stored if the replica already holds records of
    /// this peer, for example from an earlier ring.
    /// </summary>
    public bool ShouldStore(int vnode, RecordRoute route)
    {
        var self = services.LocalPeerId;
        var ring = services.Ring.Placement.Ring;
        var held = GetLocalFingerprints(vnode);
        return services.HostsReplicas
            && (
                route == RecordRoute.Ring
                    ? held.Published != 0 || ring.IsReplica(self, vnode) || !ring.Members.Contains(self)
                    : route == RecordRoute.Amendment && held.Unpublished != 0
            );
    }

    /// <summary>Stores records in this peer's own replica of their partition (vnode). Returns false if the replica rejected them or timed out.</summary>
    public async Task<bool> StoreAsync(int vnode, IReadOnlyList<MemoryRecord> records)
    {
        try
        {
            return await replicaHost.AskAsync<object>(new ShardMessages.Put(vnode, records), MemoryServices.Timeout, stopping).ConfigureAwait(false)
                is Akka.Done;
        }
        catch (AskTimeoutException)
        {
            return false;
        }
    }

    /// <summary>Stores the records that the replicas lack. Returns false if a write failed.</summary>
    public async Task<bool> RepairAsync(IReadOnlyDictionary<int, IReadOnlyList<RecordInfo>> records)
    {
        var isComplete = true;
        foreach (var (vnode, all) in records)
        {
            var held = services.LocalReplicas.Find(vnode);
            var routes = all.Select(record => record.Route).Distinct().Where(route => ShouldStore(vnode, route)).ToList();
            List<string> missing = [.. all.Where(record => routes.Contains(record.Route) && held?.Contains(record.Id) != true).Select(record => record.Id)];
            if (missing.Count > 0)
            {
                isComplete &= await StoreAsync(vnode, services.Find(missing)).ConfigureAwait(false);
            }
        }

        return isComplete;
    }

    private (ulong Published, ulong Unpublished) GetLocalFingerprints(int vnode) =>
        services.LocalReplicas.Find(vnode)?.GetFingerprints(services.LocalPeerId.ToString()) ?? default;
}
