using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>Sends the note records that this peer wrote to the peers that store copies of them.</summary>
/// <param name="services">The shared memory services.</param>
internal sealed class RecordReplicator(MemoryServices services)
{
    /// <summary>The result of replicating records.</summary>
    /// <param name="ReplicaCount">The number of other trusted peers that have the records on disk.</param>
    /// <param name="PublicReplicaCount">The number of strangers that claim to have the records on disk.</param>
    /// <param name="Completion">
    /// A task that completes when the remaining writes have finished. Its result is whether every regular replica has the records.
    /// </param>
    /// <param name="Refusal">
    /// The refusal from a reachable replica. Null if no replica rejected the records, or if enough trusted peers have stored them.
    /// </param>
    public sealed record ReplicationResult(int ReplicaCount, int PublicReplicaCount, Task<bool> Completion, Refusal? Refusal);

    /// <summary>Returns the other peers that can replicate one partition (vnode) of this peer's memory records.</summary>
    public ReplicaTargets GetTargets(ReplicaPlacement placement, int vnode, RecordRoute route)
    {
        var onRing = placement.Ring.PreferenceList(vnode).Where(peer => peer != services.LocalPeerId);
        var trusted = placement.Trusted.PreferenceList(vnode);
        IReadOnlyList<PeerId> peers = route switch
        {
            RecordRoute.Ring => [.. onRing],
            RecordRoute.Encrypted or RecordRoute.Amendment => [.. trusted.Union(onRing)],
            _ => throw new ArgumentOutOfRangeException(nameof(route)),
        };
        var isOwnCopyAReplica = route == RecordRoute.Ring ? placement.Ring.IsReplica(services.LocalPeerId, vnode) : services.HostsReplicas;
        return new ReplicaTargets(peers, Math.Min(peers.Count, ReplicationLimits.ReplicationFactor - (isOwnCopyAReplica ? 1 : 0)));
    }

    /// <summary>
    /// Writes records to the replicas of a vnode, and returns once <see cref="ReplicationLimits.WriteQuorum"/> peers have them or no peer is left. Unresponsive
    /// peers are skipped. The next fallback peer is added when a replica fails or is late.
    /// </summary>
    public Task<ReplicationResult> PutAsync(int vnode, RecordRoute route, IReadOnlyList<SignedEnvelope> records, CancellationToken cancellationToken)
    {
        var (peers, wanted) = GetTargets(services.Ring.Placement, vnode, route);
        var writes = new HedgedRequests<Refusal?>(
            services,
            [.. peers.Where(services.Ring.IsUsable)],
            peer => services.Replicas.PutAsync(peer, records, cancellationToken),
            refusal => refusal is null
        )
        {
            // A trusted peer that is only slow must not cause a private note to reach a stranger.
            CanHedge = (late, next) => route == RecordRoute.Ring || !services.IsTrusted(late) || services.IsTrusted(next),
        };
        return AcknowledgeAsync();

        async Task<ReplicationResult> AcknowledgeAsync()
        {
            await writes.RunAsync(wanted, Math.Min(wanted, ReplicationLimits.WriteQuorum), waitUntilLate: false, cancellationToken).ConfigureAwait(false);
            var replicas = writes.Results.Where(write => write.Result is null).ToList();
            var trusted = replicas.Count(write => services.IsTrusted(write.Peer));
            var refusals = writes.Results.Select(write => write.Result).Where(result => result is { Code: not ErrorCodes.PeerUnreachable });
            var refusal = trusted < wanted ? refusals.LastOrDefault() : null;
            return new ReplicationResult(trusted, PublicReplicaCount: replicas.Count - trusted, CompleteAsync(), refusal);
        }

        async Task<bool> CompleteAsync()
        {
            await writes.RunAsync(wanted, wanted, waitUntilLate: false, cancellationToken).ConfigureAwait(false);
            return peers.Take(wanted).All(peer => writes.Results.Contains((peer, null)));
        }
    }
}
