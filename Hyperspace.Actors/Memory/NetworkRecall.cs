using System.Collections.Concurrent;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// Searches the public notes of the network. The query is sent to the storage neighbors, which in a small network have every note. In parallel, the index
/// is searched for authors whose notes contain the terms, and those authors' rings are queried too. The results are merged as if they came from one index.
/// Only trusted peers receive the query's terms and filters; see <see cref="PrefixSearch"/>.
/// </summary>
/// <param name="services">The shared memory services.</param>
internal sealed class NetworkRecall(MemoryServices services)
{
    private const int MaxSources = 4096;
    private const double LastNeighborRoundTrips = 1.2;

    private static readonly TimeSpan MinNeighborWait = TimeSpan.FromMilliseconds(250);
    private static readonly Dictionary<string, ReadOnlyMemory<byte>> NoRecords = [];

    // A note's id does not name its author, so the peer that returned the note is remembered.
    private ConcurrentDictionary<string, PeerId> Sources { get; init; } = new(StringComparer.Ordinal);

    private ProjectScope Scope { get; init; } = ProjectScope.Unrestricted;

    /// <summary>Returns a search that treats the members of the circles outside a scope as strangers.</summary>
    public NetworkRecall In(ProjectScope scope) => new(services) { Sources = Sources, Scope = scope };

    /// <summary>The search result from one peer.</summary>
    /// <param name="Peer">The peer.</param>
    /// <param name="Request">The original request, before its terms were reduced to hash prefixes for a stranger.</param>
    /// <param name="Hits">The peer's candidates and document counts.</param>
    /// <param name="Records">
    /// The unverified envelopes of the candidates. Envelopes are omitted for candidates that were not expected to rank among the best.
    /// </param>
    private sealed record PeerResult(PeerId Peer, MemoryRecallRequest Request, RecallResult Hits, IReadOnlyDictionary<string, ReadOnlyMemory<byte>> Records);

    /// <summary>The merged result of a network search.</summary>
    /// <param name="Ranked">The local and remote notes, best first.</param>
    /// <param name="Items">The document counts over all searched notes.</param>
    /// <param name="Records">The verified records of the remote notes.</param>
    public sealed record Result(
        IReadOnlyList<(Candidate Candidate, double Score)> Ranked,
        DocumentCounts Items,
        IReadOnlyDictionary<string, ItemRecord> Records
    );

    /// <summary>Searches the network and the local notes, and returns the merged result.</summary>
    /// <param name="terms">The query's terms.</param>
    /// <param name="filter">The filter that notes must match.</param>
    /// <param name="limit">The maximum number of candidates per peer. Half as many are returned after merging.</param>
    /// <param name="searchLocal">
    /// Searches the local notes. Returns one result for private and circle notes, and one for the shared notes that this peer wrote. Called before the
    /// first await.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the search.</param>
    public async Task<Result> QueryAsync(
        IReadOnlyList<uint> terms,
        NoteFilter filter,
        int limit,
        Func<(RecallResult Private, RecallResult Shared)> searchLocal,
        CancellationToken cancellationToken
    )
    {
        // Each replica returns twice as many candidates as needed, because the global counts can change the order.
        var wanted = (limit + 1) / 2;
        var request = new MemoryRecallRequest
        {
            Terms = { terms },
            Limit = (uint)limit,
            Enclosed = (uint)wanted,
            Session = filter.Session,
            Tags = { filter.Tags },
            SinceMs = filter.SinceMs,
            UntilMs = filter.UntilMs,
        };

        // Trusted peers skip the vnodes whose content this peer has searched itself.
        var remoteRequest = request.Clone();
        foreach (var (vnode, records) in services.LocalReplicas.GetVnodes().Where(vnode => vnode.Records.SavedFingerprint != 0))
        {
            remoteRequest.Uncounted.Add((uint)vnode);
            remoteRequest.Searched.Add(records.SavedFingerprint);
        }

        var neighbors = terms.Count == 0 ? [] : services.Ring.GetNeighbors();
        var fromNeighbors = QueryNeighborsAsync(neighbors, remoteRequest, cancellationToken);
        var fromSelf = QueryPeerAsync(services.LocalPeerId, request, cancellationToken);
        var fromRings =
            terms.Count == 0 ? Task.FromResult<IEnumerable<PeerResult>>([]) : QueryRingsAsync(neighbors, fromSelf, fromNeighbors, request, cancellationToken);
        var local = searchLocal();
        List<PeerResult> peerResults = [];
        if (await fromSelf.ConfigureAwait(false) is { } own)
        {
            peerResults.Add(own);
        }

        peerResults.AddRange(await fromNeighbors.ConfigureAwait(false));
        peerResults.AddRange(await fromRings.ConfigureAwait(false));
        return await RankAsync(peerResults, local.Private, local.Shared, terms.Count, wanted, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Fetches a note from this peer's replica, from the peer that returned it in a search, or from a neighbor. Returns null if none has it.</summary>
    public async Task<ItemRecord?> FindAsync(int vnode, string id, CancellationToken cancellationToken)
    {
        if (services.Store.Find(vnode, [id]) is [var held])
        {
            return MemoryRecord.Read(held, out _) as ItemRecord;
        }

        List<PeerId> source = Sources.TryGetValue(id, out var known) && services.Ring.IsUsable(known) ? [known] : [];
        List<PeerId> peers = [.. source.Union(services.Ring.GetNeighbors())];
        var reads = new HedgedRequests<ItemRecord?>(services, peers, FetchAsync, note => note is not null);
        await reads.RunAsync(source.Count == 0 ? peers.Count : 1, 1, waitUntilLate: false, cancellationToken).ConfigureAwait(false);
        return reads.Results.Select(read => read.Result).FirstOrDefault(note => note is not null);

        async Task<ItemRecord?> FetchAsync(PeerId peer)
        {
            if (await services.Replicas.FindAsync(peer, vnode, id, cancellationToken).ConfigureAwait(false) is not { } bytes)
            {
                return null;
            }

            return MemoryRecord.Open(bytes, out _) is ItemRecord found && found.Id == id ? found : null;
        }
    }

    /// <summary>
    /// Looks up the authors that use the terms in the index, and queries their rings. A ring is skipped if the queried neighbors already cover it.
    /// </summary>
    private async Task<IEnumerable<PeerResult>> QueryRingsAsync(
        IReadOnlyList<PeerId> neighbors,
        Task<PeerResult?> fromSelf,
        Task<IReadOnlyList<PeerResult>> fromNeighbors,
        MemoryRecallRequest request,
        CancellationToken cancellationToken
    )
    {
        // The lookup estimates the size of the network for later searches.
        services.Ring.LookUpAsync(services.Options.CheckInterval, cancellationToken).LogFailure(services.Log, "look up the ring");
        IndexKey[] terms = [.. request.Terms.Take(MemoryLimits.MaxPrefixes).Select(RingRecords.GetTermKey)];
        var postings = await services.Index.SearchAsync(terms, onProgress: null, cancellationToken).ConfigureAwait(false);
        var keys = RankAuthors(postings.Items, RingRecords.GetKey(services.LocalPeerId));
        var refresh = services.Rings.RefreshAsync(keys, cancellationToken);
        if (!refresh.IsCompleted && keys.Where(key => services.Rings.Find(key).Count == 0).ToList() is { Count: > 0 } unknown)
        {
            // In a small network, the neighbors have just returned these authors' notes, and the ring records are not worth another round trip.
            var direct = (await fromNeighbors.ConfigureAwait(false)).Append(await fromSelf.ConfigureAwait(false));
            var found = direct.SelectMany(result => result?.Records ?? NoRecords).Select(record => SignedEnvelope.OpenStored(record.Value, record.Key));
            if (services.Ring.IsLargeNetwork || unknown.Except(found.OfType<SignedEnvelope>().Select(note => RingRecords.GetKey(note.Author))).Any())
            {
                await refresh.ConfigureAwait(false);
            }
        }

        var rings = keys.SelectMany(services.Rings.Find).Take(MemoryLimits.MaxQueriedAuthors);
        return (await Task.WhenAll(rings.Select(QueryRingAsync)).ConfigureAwait(false)).SelectMany(results => results);

        // Every vnode has three replicas, so all members but two include a replica of each vnode.
        async Task<IEnumerable<PeerResult>> QueryRingAsync(AuthorRing ring)
        {
            var others = ring.Ring.Members.Except([.. neighbors, services.LocalPeerId]).ToList();
            var covered = ring.Ring.Members.Count - others.Count;
            var wanted = Math.Max(1, ring.Ring.Members.Count - (ReplicationLimits.ReplicationFactor - 1)) - covered;
            var ringRequest = request.Clone();
            ringRequest.Author = ring.Author.ToString();
            List<PeerId> peers = [.. others.Where(services.Ring.IsUsable).OrderBy(services.Network.GetHedgeDelay)];
            var reads = new HedgedRequests<PeerResult?>(services, peers, peer => QueryPeerAsync(peer, ringRequest, cancellationToken), hit => hit is not null);
            await reads.RunAsync(wanted, wanted, waitUntilLate: false, cancellationToken).ConfigureAwait(false);
            return reads.Results.Select(read => read.Result).OfType<PeerResult>();
        }
    }

    /// <summary>Returns the keys of the authors with the most matching terms. Terms that few authors use have more weight.</summary>
    private static List<IndexKey> RankAuthors(IReadOnlyList<TermPosting> postings, IndexKey self)
    {
        var authorsPerTerm = postings.CountBy(posting => posting.Term).ToDictionary();
        return
        [
            .. postings
                .Where(posting => posting.Key != self)
                .GroupBy(posting => posting.Key)
                .OrderByDescending(author => author.Sum(posting => 1.0 / authorsPerTerm[posting.Term]))
                .Take(MemoryLimits.MaxQueriedAuthors)
                .Select(author => author.Key),
        ];
    }

    /// <summary>
    /// Queries all neighbors. At least two must respond, but the last neighbor is awaited only briefly. Its response is not essential, because every
    /// acknowledged note is stored on two peers besides its author.
    /// </summary>
    private async Task<IReadOnlyList<PeerResult>> QueryNeighborsAsync(IReadOnlyList<PeerId> peers, MemoryRecallRequest request, CancellationToken token)
    {
        var reads = new HedgedRequests<PeerResult?>(services, peers, peer => QueryPeerAsync(peer, request, token), result => result is not null)
        {
            GetDelay = GetNeighborWait,
        };
        var required = Math.Max(ReplicationLimits.WriteQuorum, peers.Count - (ReplicationLimits.WriteQuorum - 1));
        await reads.RunAsync(peers.Count, required, waitUntilLate: true, token).ConfigureAwait(false);
        return [.. reads.Results.Select(read => read.Result).OfType<PeerResult>()];
    }

    private TimeSpan GetNeighborWait(PeerId peer)
    {
        var wait = services.Network.EstimateRoundTrip(peer) * LastNeighborRoundTrips;
        return wait > MinNeighborWait ? wait : MinNeighborWait;
    }

    /// <summary>
    /// Ranks all notes that a search found. If a peer returns a record that fails verification, all results from that peer are discarded. This prevents forged
    /// notes from displacing real ones.
    /// </summary>
    private async Task<Result> RankAsync(
        List<PeerResult> peerResults,
        RecallResult privateResult,
        RecallResult sharedResult,
        int terms,
        int limit,
        CancellationToken cancellationToken
    )
    {
        var local = privateResult.Candidates.Concat(sharedResult.Candidates).Select(candidate => candidate.Id).ToHashSet(StringComparer.Ordinal);
        var verified = new Dictionary<string, ItemRecord>(StringComparer.Ordinal);
        while (true)
        {
            // This peer's shared notes are counted by their replicas, but are also searched locally in case no replica has them yet.
            var shared = peerResults.Exists(peerResult => peerResult.Hits.Items.Count > 0) ? sharedResult.WithoutCounts(terms) : sharedResult;
            var hits = peerResults.ToLookup(peerResult => peerResult.Peer == services.LocalPeerId, peerResult => peerResult.Hits);
            var remote = RecallResult.Merge([.. hits[false]], terms);
            remote = remote with { Items = CountOnce(remote.Items), Scopes = CountOnce(remote.Scopes) };
            var merged = RecallResult.Merge([.. hits[true], remote, privateResult, shared], terms);
            var ranked = merged.Rank(limit);
            var unverified = ranked.Select(found => found.Candidate.Id).Where(id => !local.Contains(id) && !verified.ContainsKey(id)).ToList();
            var unsent = unverified.Where(id => !peerResults.Exists(peerResult => peerResult.Records.ContainsKey(id)));
            var incomplete = unsent
                .Select(id => peerResults.Find(peerResult => peerResult.Hits.Candidates.Any(candidate => candidate.Id == id))!)
                .ToHashSet<PeerResult>(ReferenceEqualityComparer.Instance);
            if (incomplete.Count > 0)
            {
                // Query concurrently, because a stalled peer uses its entire timeout.
                var completeResults = await Task.WhenAll(incomplete.Select(peerResult => QueryWithAllRecordsAsync(peerResult, cancellationToken)))
                    .ConfigureAwait(false);
                peerResults.RemoveAll(incomplete.Contains);
                peerResults.AddRange(completeResults.OfType<PeerResult>());
                continue;
            }

            var invalidPeer = unverified.Select(Verify).FirstOrDefault(peer => peer is not null);
            if (invalidPeer is null)
            {
                return new Result(ranked, merged.Items, verified);
            }

            peerResults.RemoveAll(peerResult => peerResult.Peer == invalidPeer);
        }

        // Returns null if the record is valid, or otherwise the peer that sent it.
        PeerId? Verify(string id)
        {
            var source = peerResults.Find(peerResult => peerResult.Records.ContainsKey(id))!;
            if (Open(source, id) is not ItemRecord { Item.Open: not null } item || item.Id != id)
            {
                return source.Peer;
            }

            if (Sources.Count >= MaxSources)
            {
                Sources.Clear();
            }

            verified[id] = item;
            Sources[id] = source.Peer;
            return null;
        }
    }

    /// <summary>Divides document counts by the replication factor, because each note was counted once per replica.</summary>
    private static DocumentCounts CountOnce(DocumentCounts counts)
    {
        static long Divide(long count) => (count + ReplicationLimits.ReplicationFactor - 1) / ReplicationLimits.ReplicationFactor;
        return new DocumentCounts(Divide(counts.Count), Divide(counts.Length), Array.ConvertAll(counts.DocumentFrequencies, Divide));
    }

    /// <summary>
    /// Parses a record from a peer's search results. Records from this peer's own replica were verified when they were stored, and are not verified again.
    /// </summary>
    private MemoryRecord? Open(PeerResult source, string id)
    {
        if (source.Peer != services.LocalPeerId)
        {
            return MemoryRecord.Open(source.Records[id], out _);
        }

        if (SignedEnvelope.OpenStored(source.Records[id], id) is { } stored)
        {
            return MemoryRecord.Read(stored, out _);
        }

        return null;
    }

    /// <summary>
    /// Repeats a query and asks the replica to include the full note for every hit. This is needed when the first reply did not include all of the notes that
    /// turned out to rank highest. Returns null if the replica still omits any note. If the replica does not respond, the notes from its first reply are used.
    /// </summary>
    private async Task<PeerResult?> QueryWithAllRecordsAsync(PeerResult peerResult, CancellationToken cancellationToken)
    {
        var request = peerResult.Request.Clone();
        request.Enclosed = 0;
        if (await SendAsync(peerResult.Peer, request, cancellationToken).ConfigureAwait(false) is { } reply)
        {
            return Read(peerResult.Peer, request, reply);
        }

        var enclosed = peerResult.Hits.Candidates.Where(candidate => peerResult.Records.ContainsKey(candidate.Id));
        return peerResult with { Hits = peerResult.Hits with { Candidates = [.. enclosed] } };
    }

    private async Task<PeerResult?> QueryPeerAsync(PeerId peer, MemoryRecallRequest request, CancellationToken cancellationToken) =>
        await SendAsync(peer, request, cancellationToken).ConfigureAwait(false) is { } reply ? Read(peer, request, reply) : null;

    private static PeerResult? Read(PeerId peer, MemoryRecallRequest request, MemoryRecallReply reply)
    {
        var terms = request.Terms.Count;
        if (RecallWire.Read(reply.Items, terms) is not { } items || RecallWire.Read(reply.Scopes, terms) is not { } scopes)
        {
            return null;
        }

        var candidates = new Dictionary<string, Candidate>(StringComparer.Ordinal);
        var records = new Dictionary<string, ReadOnlyMemory<byte>>(StringComparer.Ordinal);
        foreach (var received in reply.Candidates.Take(MemoryLimits.MaxResults * 2))
        {
            if (received.Envelope.IsEmpty && request.Enclosed == 0)
            {
                return null;
            }

            if (RecallWire.Read(received, terms) is { } candidate && candidates.TryAdd(candidate.Id, candidate) && !received.Envelope.IsEmpty)
            {
                records.Add(candidate.Id, received.Envelope.Memory);
            }
        }

        return new PeerResult(peer, request, new RecallResult(items, scopes, [.. candidates.Values]), records);
    }

    private Task<MemoryRecallReply?> SendAsync(PeerId peer, MemoryRecallRequest request, CancellationToken cancellationToken)
    {
        if (peer == services.LocalPeerId)
        {
            return Task.Run<MemoryRecallReply?>(() => services.LocalReplicas.Search(request, isTrusted: true, cancellationToken), cancellationToken);
        }

        if (services.Directory.In(Scope).IsTrusted(peer.ToString()))
        {
            return services.Replicas.RecallAsync(peer, request, cancellationToken);
        }

        return QueryStrangerAsync(peer, request, cancellationToken);
    }

    private async Task<MemoryRecallReply?> QueryStrangerAsync(PeerId peer, MemoryRecallRequest request, CancellationToken cancellationToken) =>
        await services.Replicas.RecallAsync(peer, PrefixSearch.CreateRequest(request), cancellationToken).ConfigureAwait(false) is { } reply
            ? PrefixSearch.Search(request, reply, services.Time.GetUtcNow())
            : null;
}
