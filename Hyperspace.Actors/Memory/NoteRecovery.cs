using Akka.Actor;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// Fetches this peer's own records from its replicas. This happens on request after data loss, and automatically after startup, because a data directory
/// restored from a backup or disk snapshot lacks the later notes and deletions. The memory actor compares and stores the records. This type is thread-safe.
/// </summary>
internal sealed class NoteRecovery(MemoryServices services, IActorRef actor, bool hadRecordsAtStart, CancellationToken stopping)
{
    private const int MaxCatchUps = 1024;

    // A slow stranger must not hold up the repair of replicas.
    private static readonly TimeSpan MaxCatchUpWait = TimeSpan.FromSeconds(30);

    // Many strangers come and go over the years. Asking a peer again costs only a request.
    private readonly BoundedDictionary<PeerId, Task> _catchUps = new(MaxCatchUps);

    /// <summary>Retrieves this peer's own records from its neighbors, the peers that are closest to its key, and the ring that it last published.</summary>
    public async Task<IReadOnlyList<MemoryRecord>> FetchAuthoredRecordsAsync()
    {
        await Task.WhenAll(
                services.Ring.LookUpAsync(TimeSpan.Zero, stopping),
                services.Rings.RefreshAsync([RingRecords.GetKey(services.LocalPeerId)], stopping)
            )
            .ConfigureAwait(false);
        var peers = services
            .Ring.GetPossibleReplicas(services.Ring.Placement)
            .Concat(services.Ring.Closest)
            .Concat(services.Rings.Find(services.LocalPeerId)?.Members ?? []);
        var reads = peers
            .Distinct()
            .Where(services.Ring.IsUsable)
            .Select(peer => services.Replicas.GetAuthoredRecordsAsync(peer, services.LocalPeerId, stopping));
        return [.. (await Task.WhenAll(reads).ConfigureAwait(false)).SelectMany(records => records).DistinctBy(record => record.Id)];
    }

    /// <summary>Fetches this peer's own records that are missing locally from the given peers. Each peer is queried once after startup.</summary>
    public Task CatchUpAsync(IEnumerable<PeerId> peers)
    {
        lock (_catchUps)
        {
            // An empty store may be a lost one, so members are always asked.
            var due = peers.Distinct().Where(peer => services.Ring.IsUsable(peer) && (hadRecordsAtStart || services.IsTrusted(peer))).ToList();
            foreach (var peer in due.Where(peer => _catchUps.GetValueOrDefault(peer) is null or { IsCompleted: true, IsCompletedSuccessfully: false }))
            {
                _catchUps[peer] = Task.Run(() => CatchUpAsync(peer));
                _catchUps[peer].LogFailure(services.Log, "fetch a replica's notes");
            }

            // A failed attempt is repeated before the next repair.
            return Task.WhenAll(due.Select(peer => _catchUps.GetValueOrDefault(peer) ?? Task.CompletedTask))
                .WaitAsync(MaxCatchUpWait, services.Time)
                .ContinueWith(_ => { }, TaskScheduler.Default);
        }
    }

    // A replica without records has nothing to fetch.
    public static bool Differ(IReadOnlyList<RecordInfo> own, VnodeDigest replica) =>
        (replica.Published != 0 && replica.Published != RecordInfo.GetFingerprint(own.Where(record => record.Route == RecordRoute.Ring)))
        || (replica.Unpublished != 0 && replica.Unpublished != RecordInfo.GetFingerprint(own.Where(record => record.Route != RecordRoute.Ring)));

    private async Task CatchUpAsync(PeerId peer)
    {
        var digests = await services.Replicas.GetDigestsAsync(peer, services.LocalPeerId, stopping).ConfigureAwait(false)
            ?? throw new OperationCanceledException("The peer did not return its digests.");
        var vnodes = await actor.AskAsync<List<int>>(new CompareDigests(digests), MemoryServices.Timeout, stopping).ConfigureAwait(false);
        if (vnodes.Count > 0)
        {
            var (records, hasFailed) = await services.Replicas.ReadAuthoredAsync(peer, services.LocalPeerId, vnodes, stopping).ConfigureAwait(false);
            if (hasFailed || await actor.AskAsync<object>(new Fetched(records, 0), MemoryServices.Timeout, stopping).ConfigureAwait(false) is Refusal)
            {
                throw new OperationCanceledException("The peer's records were not fetched or not stored.");
            }
        }
    }

    /// <summary>Asks the actor for the vnodes in which a replica's records differ from the local records.</summary>
    public sealed record CompareDigests(IReadOnlyDictionary<int, VnodeDigest> Digests);

    /// <summary>Asks the actor to store records. <paramref name="Before"/> is the number of notes before the restore.</summary>
    public sealed record Fetched(IReadOnlyList<MemoryRecord> Records, int Before);
}
