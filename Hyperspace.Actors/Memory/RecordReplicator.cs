using System.Threading.Channels;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>Sends the note records that this peer wrote to the peers that store copies of them.</summary>
/// <param name="services">The shared memory services.</param>
/// <param name="replicaClient">The client for calling replica peers.</param>
internal sealed class RecordReplicator(MemoryServices services, ReplicaClient replicaClient)
{
    private static readonly Refusal Unreachable = new(ErrorCodes.PeerUnreachable, "The replica peer did not respond.");

    // Once two replicas have the records, wait only this long for the third. Replica repair delivers the records later.
    private static readonly TimeSpan LastReplicaTimeout = TimeSpan.FromSeconds(1);

    /// <summary>The result of replicating records.</summary>
    /// <param name="ReplicaCount">The number of other peers that have the records on disk.</param>
    /// <param name="IsComplete">Whether every intended replica has the records.</param>
    /// <param name="Refusal">The refusal from a reachable replica that rejected the records, or null if no replica rejected them.</param>
    public sealed record ReplicationResult(int ReplicaCount, bool IsComplete, Refusal? Refusal);

    /// <summary>
    /// Returns the other peers that can store the records of a partition (vnode). Also returns how many of them must receive a copy. The partition's regular
    /// replicas are listed first, followed by fallback peers.
    /// </summary>
    public (IReadOnlyList<PeerId> Line, int Wanted) GetReplicationTargets(int vnode)
    {
        var preferenceList = services.Current.Value.Ring.PreferenceList(vnode);
        var others = preferenceList.Where(peer => peer != services.LocalPeerId).ToList();
        return (
            others,
            Math.Min(
                others.Count,
                preferenceList.Take(MemoryLimits.ReplicationFactor).Contains(services.LocalPeerId)
                    ? MemoryLimits.ReplicationFactor - 1
                    : MemoryLimits.ReplicationFactor
            )
        );
    }

    /// <summary>Writes records to the replicas of a partition (vnode). For each replica that fails, the next fallback peer is used.</summary>
    public Task<ReplicationResult> PutAsync(int vnode, IReadOnlyList<SignedEnvelope> records, CancellationToken cancellationToken) =>
        ReplicateAsync(vnode, peer => replicaClient.PutAsync(peer, records, cancellationToken), cancellationToken);

    /// <summary>Asks each replica of a partition (vnode) which of the given records it is missing, and sends those records.</summary>
    public Task<ReplicationResult> RepairAsync(int vnode, IReadOnlyList<string> ids, CancellationToken cancellationToken) =>
        ReplicateAsync(
            vnode,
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

    private async Task<ReplicationResult> ReplicateAsync(int vnode, Func<PeerId, Task<Refusal?>> put, CancellationToken cancellationToken)
    {
        var (preferenceList, requiredCount) = GetReplicationTargets(vnode);
        var results = Channel.CreateUnbounded<Refusal?>();
        var (next, running, replicaCount, failed) = (0, 0, 0, false);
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
                return new ReplicationResult(replicaCount, !failed && replicaCount == requiredCount, refused);
            }

            var hasQuorum = replicaCount >= MemoryLimits.WriteQuorum;
            var nextResult = results.Reader.ReadAsync(cancellationToken).AsTask();
            if (
                hasQuorum
                && await Task.WhenAny(nextResult, Task.Delay(LastReplicaTimeout, services.Time, cancellationToken)).ConfigureAwait(false) != nextResult
            )
            {
                return new ReplicationResult(replicaCount, false, refused);
            }

            var refusal = await nextResult.ConfigureAwait(false);
            (running, replicaCount, failed) = (running - 1, replicaCount + (refusal is null ? 1 : 0), failed || refusal is not null);
            refused = refusal is { Code: not ErrorCodes.PeerUnreachable } ? refusal : refused;
        }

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
                results.Writer.TryWrite(refusal);
            }
        }
    }
}
