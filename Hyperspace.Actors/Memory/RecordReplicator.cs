using System.Threading.Channels;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>Replicates this peer's own records to the replica peers of their vnodes.</summary>
/// <param name="services">The shared memory services.</param>
/// <param name="calls">The client for calling replica peers.</param>
internal sealed class RecordReplicator(MemoryServices services, HolderCalls calls)
{
    private static readonly Refusal Unreachable = new(ErrorCodes.PeerUnreachable, "The replica peer did not respond.");

    // Once two replicas have the records, wait only this long for the third. Replica repair delivers the records later.
    private static readonly TimeSpan MaxWaitForLast = TimeSpan.FromSeconds(1);

    /// <summary>The result of replicating records.</summary>
    /// <param name="Copies">The number of other peers that have the records on disk.</param>
    /// <param name="IsComplete">Whether every intended replica has the records.</param>
    /// <param name="Refusal">The refusal from a reachable replica that rejected the records, or null if no replica rejected them.</param>
    public sealed record ReplicationResult(int Copies, bool IsComplete, Refusal? Refusal);

    /// <summary>
    /// Returns a vnode's preference list without this peer, and the number of remote replicas that are required. The list has the replicas first, followed by
    /// their fallbacks.
    /// </summary>
    public (IReadOnlyList<PeerId> Line, int Wanted) Holders(int vnode)
    {
        var line = services.Current.Value.Ring.LineOf(vnode);
        var others = line.Where(peer => peer != services.Self).ToList();
        return (others, Math.Min(others.Count, line.Take(MemoryLimits.Copies).Contains(services.Self) ? MemoryLimits.Copies - 1 : MemoryLimits.Copies));
    }

    /// <summary>Writes records to a vnode's replicas. For each replica that fails, the next peer in the preference list is used.</summary>
    public Task<ReplicationResult> PutAsync(int vnode, IReadOnlyList<SignedEnvelope> records, CancellationToken cancellationToken) =>
        ReplicateAsync(vnode, peer => calls.PutAsync(peer, records, cancellationToken), cancellationToken);

    /// <summary>Sends a vnode's replicas whichever of the given records they are missing.</summary>
    public Task<ReplicationResult> CompleteAsync(int vnode, IReadOnlyList<string> ids, CancellationToken cancellationToken) =>
        ReplicateAsync(
            vnode,
            async peer =>
            {
                if (await calls.MissingAsync(peer, vnode, ids, cancellationToken).ConfigureAwait(false) is not { } missing)
                {
                    return Unreachable;
                }

                return missing.Count == 0 ? null : await calls.PutAsync(peer, services.Store.Find(null, [.. missing]), cancellationToken).ConfigureAwait(false);
            },
            cancellationToken
        );

    private async Task<ReplicationResult> ReplicateAsync(int vnode, Func<PeerId, Task<Refusal?>> put, CancellationToken cancellationToken)
    {
        var (line, wanted) = Holders(vnode);
        var ended = Channel.CreateUnbounded<Refusal?>();
        var (next, running, copies, failed) = (0, 0, 0, false);
        Refusal? refused = null;
        while (true)
        {
            while (next < line.Count && running + copies < wanted)
            {
                running++;
                _ = RunAsync(line[next++]);
            }

            if (running == 0)
            {
                return new ReplicationResult(copies, !failed && copies == wanted, refused);
            }

            var isEnough = copies >= MemoryLimits.Acknowledgements;
            var one = ended.Reader.ReadAsync(cancellationToken).AsTask();
            if (isEnough && await Task.WhenAny(one, Task.Delay(MaxWaitForLast, services.Time, cancellationToken)).ConfigureAwait(false) != one)
            {
                return new ReplicationResult(copies, false, refused);
            }

            var refusal = await one.ConfigureAwait(false);
            (running, copies, failed) = (running - 1, copies + (refusal is null ? 1 : 0), failed || refusal is not null);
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
                ended.Writer.TryWrite(refusal);
            }
        }
    }
}
