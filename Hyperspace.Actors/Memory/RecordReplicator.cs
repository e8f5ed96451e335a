using System.Threading.Channels;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>Sends the note records that this peer wrote to the peers that store copies of them.</summary>
/// <param name="services">The shared memory services.</param>
/// <param name="replicaClient">The client for calling replica peers.</param>
internal sealed class RecordReplicator(MemoryServices services, ReplicaClient replicaClient)
{
    private const int MaxConcurrentPublishes = 64;

    private static readonly Refusal NotPublished = new(
        ErrorCodes.JournalFailed,
        "The note is stored on this peer but was not shared with the circle. Check the membership with circle.list, and see the log for disk errors."
    );

    private static readonly Refusal Unreachable = new(ErrorCodes.PeerUnreachable, "The replica peer did not respond.");

    // Once two replicas have the records, wait only this long for the third. Replica repair delivers the records later.
    private static readonly TimeSpan LastReplicaTimeout = TimeSpan.FromSeconds(1);

    /// <summary>The result of replicating records.</summary>
    /// <param name="ReplicaCount">The number of other trusted peers that have the records on disk.</param>
    /// <param name="PublicReplicaCount">The number of strangers that claim to have the records on disk.</param>
    /// <param name="IsComplete">Whether every intended replica has the records.</param>
    /// <param name="Refusal">The refusal from a reachable replica, or null if no replica rejected the records or enough trusted peers have them.</param>
    public sealed record ReplicationResult(int ReplicaCount, int PublicReplicaCount, bool IsComplete, Refusal? Refusal);

    /// <summary>
    /// Returns the other peers that can store records of a partition (vnode), and how many of them must receive a copy. The regular replicas are listed first,
    /// followed by fallback peers.
    /// </summary>
    public (IReadOnlyList<PeerId> Line, int Wanted) GetReplicationTargets(int vnode, RecordRoute route)
    {
        var ring = services.Current.Value.Ring;
        var onRing = ring.PreferenceList(vnode)
            .Where(peer => peer != services.LocalPeerId && services.Directory.GetRelation(peer.ToString()) != PeerRelation.Blocked);
        var trusted = services.Current.GetTrustedRing(services.Directory).PreferenceList(vnode);
        IReadOnlyList<PeerId> line = route switch
        {
            RecordRoute.Ring => [.. onRing],
            RecordRoute.Encrypted or RecordRoute.Amendment => [.. trusted.Union(onRing)],
            RecordRoute.Legacy => trusted,
            _ => throw new ArgumentOutOfRangeException(nameof(route)),
        };
        var isOwnCopyAReplica = route == RecordRoute.Ring ? ring.IsReplica(services.LocalPeerId, vnode) : services.HostsReplicas;
        var wanted = Math.Max(MemoryLimits.ReplicationFactor - (isOwnCopyAReplica ? 1 : 0), route == RecordRoute.Amendment ? trusted.Count : 0);
        return (line, Math.Min(line.Count, wanted));
    }

    /// <summary>Returns a key that changes when a partition (vnode) gets other replicas, or when one of its replicas restarts.</summary>
    public string GetReplicaSetKey(int vnode)
    {
        var (placement, (line, wanted)) = (services.Current.Value, GetReplicationTargets(vnode, RecordRoute.Amendment));
        var replicas = line.Take(wanted).Concat(placement.Ring.PreferenceList(vnode).Take(MemoryLimits.ReplicationFactor));
        return string.Join(' ', replicas.Select(peer => $"{peer}/{placement.Table.Replicas.GetValueOrDefault(peer)?.Incarnation}/{services.IsTrusted(peer)}"));
    }

    /// <summary>Writes records to the replicas of a partition (vnode). For each replica that fails, the next fallback peer is used.</summary>
    public Task<ReplicationResult> PutAsync(int vnode, RecordRoute route, IReadOnlyList<SignedEnvelope> records, CancellationToken cancellationToken) =>
        ReplicateAsync(vnode, route, peer => replicaClient.PutAsync(peer, records, cancellationToken), cancellationToken);

    /// <summary>Sends tombstones to the strangers that still have the deleted notes, although trusted peers have replaced them as replicas.</summary>
    public Task DeleteFromFormerReplicasAsync(
        int vnode,
        IReadOnlyList<SignedEnvelope> tombstones,
        IReadOnlyList<string> deleted,
        CancellationToken cancellationToken
    )
    {
        var (line, wanted) = GetReplicationTargets(vnode, RecordRoute.Amendment);
        return Task.WhenAll(line.Skip(wanted).Select(DeleteAsync));

        async Task DeleteAsync(PeerId peer)
        {
            if (
                await replicaClient.FindMissingAsync(peer, vnode, deleted, cancellationToken).ConfigureAwait(false) is { } missing
                && missing.Count < deleted.Count
            )
            {
                await replicaClient.PutAsync(peer, tombstones, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Publishes records to their circles.</summary>
    public async Task<ReplicationResult> PublishAsync(IEnumerable<SignedEnvelope> records)
    {
        var counts = new List<int>();
        foreach (var batch in records.Chunk(MaxConcurrentPublishes))
        {
            counts.AddRange(await Task.WhenAll(batch.Select(services.Circles.PublishAsync)).ConfigureAwait(false));
        }

        return new ReplicationResult(Math.Max(0, counts[0] - 1), 0, IsComplete: counts[0] > 0, counts[0] > 0 ? null : NotPublished);
    }

    /// <summary>Asks each replica of a partition (vnode) which of the given records it is missing, and sends those records.</summary>
    public Task<ReplicationResult> RepairAsync(int vnode, RecordRoute route, IReadOnlyList<string> ids, CancellationToken cancellationToken) =>
        ReplicateAsync(
            vnode,
            route,
            async peer =>
            {
                if (await replicaClient.FindMissingAsync(peer, vnode, ids, cancellationToken).ConfigureAwait(false) is not { } missing)
                {
                    return Unreachable;
                }

                return missing.Count == 0
                    ? null
                    : await replicaClient.PutAsync(peer, services.Store.Find(null, [.. missing]), cancellationToken).ConfigureAwait(false);
            },
            cancellationToken
        );

    private async Task<ReplicationResult> ReplicateAsync(int vnode, RecordRoute route, Func<PeerId, Task<Refusal?>> put, CancellationToken cancellationToken)
    {
        var (preferenceList, requiredCount) = GetReplicationTargets(vnode, route);
        var results = Channel.CreateUnbounded<(PeerId Peer, Refusal? Refusal)>();
        var (next, running, replicaCount, trustedCount, failed) = (0, 0, 0, 0, false);
        Refusal? refused = null;
        while (true)
        {
            while (next < preferenceList.Count && running + replicaCount < requiredCount)
            {
                running++;
                _ = RunAsync(preferenceList[next++]);
            }

            if (running == 0)
            {
                return CreateResult(!failed && replicaCount == requiredCount);
            }

            var hasQuorum = replicaCount >= MemoryLimits.WriteQuorum;
            var nextResult = results.Reader.ReadAsync(cancellationToken).AsTask();
            if (
                hasQuorum
                && await Task.WhenAny(nextResult, Task.Delay(LastReplicaTimeout, services.Time, cancellationToken)).ConfigureAwait(false) != nextResult
            )
            {
                return CreateResult(isComplete: false);
            }

            var (replica, refusal) = await nextResult.ConfigureAwait(false);
            trustedCount += refusal is null && services.IsTrusted(replica) ? 1 : 0;
            (running, replicaCount, failed) = (running - 1, replicaCount + (refusal is null ? 1 : 0), failed || refusal is not null);
            refused = refusal is { Code: not ErrorCodes.PeerUnreachable } ? refusal : refused;
        }

        ReplicationResult CreateResult(bool isComplete) =>
            new(trustedCount, replicaCount - trustedCount, isComplete, trustedCount < requiredCount ? refused : null);

        async Task RunAsync(PeerId peer)
        {
            Refusal? refusal = Unreachable;
            try
            {
                refusal = await put(peer).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                // This peer is stopping.
            }
            finally
            {
                results.Writer.TryWrite((peer, refusal));
            }
        }
    }
}
