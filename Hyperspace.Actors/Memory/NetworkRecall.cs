using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// Searches the notes of the whole network. The query is sent to enough replicas to cover every partition (vnode), and their results are merged as if they came
/// from one index. Only trusted peers receive the query's terms and filters; see <see cref="PrefixSearch"/>.
/// </summary>
/// <param name="services">The shared memory services.</param>
/// <param name="replicaClient">The client for calling replica peers.</param>
internal sealed class NetworkRecall(MemoryServices services, ReplicaClient replicaClient)
{
    // The first round, plus two rounds that query other replicas in place of those that failed.
    private const int MaxRounds = 3;

    /// <summary>The search result from one peer.</summary>
    /// <param name="Query">The query that was sent to the peer.</param>
    /// <param name="Hits">The peer's candidates and document counts.</param>
    /// <param name="Records">
    /// The unverified envelopes of the candidates. Envelopes are omitted for candidates that were not expected to rank among the best.
    /// </param>
    private sealed record PeerResult(ReplicaQuery Query, RecallResult Hits, IReadOnlyDictionary<string, ReadOnlyMemory<byte>> Records);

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
    /// <param name="searchLocal">Searches the local notes that the ring does not have, and this peer's shared notes. Called before the first await.</param>
    /// <param name="cancellationToken">A token that cancels the search.</param>
    public async Task<Result> QueryAsync(
        IReadOnlyList<uint> terms,
        NoteFilter filter,
        int limit,
        Func<(RecallResult Private, RecallResult Shared)> searchLocal,
        CancellationToken cancellationToken
    )
    {
        var baseRequest = new MemoryRecallRequest
        {
            Terms = { terms },
            Limit = (uint)limit,
            Session = filter.Session,
            Tags = { filter.Tags },
            SinceMs = filter.SinceMs,
            UntilMs = filter.UntilMs,
        };

        // Each replica returns twice as many candidates as needed, because the global counts can change the order.
        var wanted = (limit + 1) / 2;
        (RecallResult Private, RecallResult Shared)? local = null;
        var peerResults = new List<PeerResult>();
        var legacyReplies = GetLegacyQueries().Select(query => (Query: query, Reply: QueryAsync(query, baseRequest, wanted, cancellationToken))).ToList();
        var plan = new RecallPlan(services.Current.Value);
        for (var round = 0; round < MaxRounds && plan.Next() is { Count: > 0 } next; round++)
        {
            var pending = next.Select(query => (Query: query, Reply: QueryAsync(query, baseRequest, GetEnclosedRecordCount(query, wanted), cancellationToken)))
                .ToList();
            local ??= searchLocal();
            foreach (var (query, replyTask) in pending)
            {
                if (await replyTask.ConfigureAwait(false) is { } reply && Read(query, reply, terms.Count, requireAllRecords: false) is { } peerResult)
                {
                    plan.MarkCompleted(query);
                    peerResults.Add(peerResult);
                }
                else
                {
                    plan.MarkFailed(query.Peer);
                }
            }
        }

        local ??= searchLocal();
        foreach (var (query, replyTask) in legacyReplies)
        {
            if (await replyTask.ConfigureAwait(false) is { } reply && Read(query, reply, terms.Count, requireAllRecords: false) is { } peerResult)
            {
                peerResults.Add(peerResult);
            }
        }

        return await RankAsync(peerResults, local.Value.Private, local.Value.Shared, baseRequest, wanted, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the queries for legacy shared notes. These notes stay on trusted peers even if strangers have taken over their vnodes.</summary>
    private IEnumerable<ReplicaQuery> GetLegacyQueries() =>
        services.Current.Value.Ring.Members.All(member => services.IsTrusted(member.Peer))
            ? []
            : services
                .Current.GetTrustedRing(services.Directory)
                .Members.Select(member => member.Peer)
                .Intersect(services.Network.ConnectedPeers)
                .Take(MemoryLimits.PreferenceListLength)
                .Append(services.LocalPeerId)
                .Select(peer => new ReplicaQuery(peer, [], [.. Enumerable.Range(0, MemoryLimits.VnodeCount)], []));

    /// <summary>
    /// Returns the number of notes whose full content a replica should include in its search reply. The method estimates how many of the best overall results
    /// are on that replica. It then doubles the estimate and adds a small margin.
    /// </summary>
    private static int GetEnclosedRecordCount(ReplicaQuery query, int wanted)
    {
        var searched = query.Vnodes.Count + query.Uncounted.Count - query.Searched.Count;
        return Math.Min(wanted, 2 + (2 * wanted * searched / MemoryLimits.VnodeCount));
    }

    /// <summary>
    /// Ranks all notes that a search found. If a peer returns a record that fails verification, all results from that peer are discarded. This prevents forged
    /// notes from displacing real ones.
    /// </summary>
    private async Task<Result> RankAsync(
        List<PeerResult> peerResults,
        RecallResult privateResult,
        RecallResult sharedResult,
        MemoryRecallRequest baseRequest,
        int limit,
        CancellationToken cancellationToken
    )
    {
        var terms = baseRequest.Terms.Count;
        var local = privateResult.Candidates.Concat(sharedResult.Candidates).Select(candidate => candidate.Id).ToHashSet(StringComparer.Ordinal);
        var verified = new Dictionary<string, ItemRecord>(StringComparer.Ordinal);
        while (true)
        {
            // This peer's shared notes are counted by their replicas, but are also searched locally in case no replica has them yet.
            var shared = peerResults.Exists(peerResult => peerResult.Hits.Items.Count > 0) ? sharedResult.WithoutCounts(terms) : sharedResult;
            var merged = RecallResult.Merge([.. peerResults.Select(peerResult => peerResult.Hits), privateResult, shared], terms);
            var ranked = merged.Rank(limit);
            var unverified = ranked.Select(found => found.Candidate.Id).Where(id => !local.Contains(id) && !verified.ContainsKey(id)).ToList();
            var unsent = unverified.Where(id => !peerResults.Exists(peerResult => peerResult.Records.ContainsKey(id)));
            var incomplete = unsent
                .Select(id => peerResults.Find(peerResult => peerResult.Hits.Candidates.Any(candidate => candidate.Id == id))!)
                .ToHashSet<PeerResult>(ReferenceEqualityComparer.Instance);
            if (incomplete.Count > 0)
            {
                // Query concurrently, because a stalled peer uses its entire timeout.
                var completeResults = await Task.WhenAll(incomplete.Select(peerResult => QueryWithAllRecordsAsync(peerResult, baseRequest, cancellationToken)))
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

            peerResults.RemoveAll(peerResult => peerResult.Query.Peer == invalidPeer);
        }

        // Returns null if the record is valid, or otherwise the peer that sent it.
        PeerId? Verify(string id)
        {
            var source = peerResults.Find(peerResult => peerResult.Records.ContainsKey(id))!;
            if (Open(source, id) is not ItemRecord { Item.Open: not null } item || item.Id != id)
            {
                return source.Query.Peer;
            }

            verified[id] = item;
            return null;
        }
    }

    /// <summary>
    /// Parses a record from a peer's search results. Records from this peer's own replica were verified when they were stored, and are not verified again.
    /// </summary>
    private MemoryRecord? Open(PeerResult source, string id) =>
        source.Query.Peer != services.LocalPeerId ? MemoryRecord.Open(source.Records[id], out _)
        : SignedEnvelope.OpenStored(source.Records[id], id) is { } stored ? MemoryRecord.Read(stored, out _)
        : null;

    /// <summary>
    /// Repeats a query and asks the replica to include the full note for every hit. This is needed when the first reply did not include all of the notes that
    /// turned out to rank highest. Returns null if the replica still omits any note. If the replica does not respond, the notes from its first reply are used.
    /// </summary>
    private async Task<PeerResult?> QueryWithAllRecordsAsync(PeerResult peerResult, MemoryRecallRequest baseRequest, CancellationToken cancellationToken) =>
        await QueryAsync(peerResult.Query, baseRequest, records: 0, cancellationToken).ConfigureAwait(false) is { } reply
            ? Read(peerResult.Query, reply, baseRequest.Terms.Count, requireAllRecords: true)
            : peerResult with
            {
                Hits = peerResult.Hits with { Candidates = [.. peerResult.Hits.Candidates.Where(candidate => peerResult.Records.ContainsKey(candidate.Id))] },
            };

    private static PeerResult? Read(ReplicaQuery query, MemoryRecallReply reply, int terms, bool requireAllRecords)
    {
        if (RecallWire.Read(reply.Items, terms) is not { } items || RecallWire.Read(reply.Scopes, terms) is not { } scopes)
        {
            return null;
        }

        var (candidates, records) = (
            new Dictionary<string, Candidate>(StringComparer.Ordinal),
            new Dictionary<string, ReadOnlyMemory<byte>>(StringComparer.Ordinal)
        );
        foreach (var received in reply.Candidates.Take(MemoryLimits.MaxResults * 2))
        {
            if (received.Envelope.IsEmpty && requireAllRecords)
            {
                return null;
            }

            if (RecallWire.Read(received, terms) is { } candidate && candidates.TryAdd(candidate.Id, candidate) && !received.Envelope.IsEmpty)
            {
                records.Add(candidate.Id, received.Envelope.Memory);
            }
        }

        return new PeerResult(query, new RecallResult(items, scopes, [.. candidates.Values]), records);
    }

    private Task<MemoryRecallReply?> QueryAsync(ReplicaQuery query, MemoryRecallRequest baseRequest, int records, CancellationToken cancellationToken)
    {
        var request = baseRequest.Clone();
        request.Vnodes.AddRange(query.Vnodes.Select(vnode => (uint)vnode));
        request.Uncounted.AddRange(query.Uncounted.Select(vnode => (uint)vnode));
        request.Searched.AddRange(query.Searched);
        request.Enclosed = (uint)records;
        return query.Peer == services.LocalPeerId
                ? Task.Run<MemoryRecallReply?>(() => services.LocalReplicas.Search(request, isTrusted: true, cancellationToken), cancellationToken)
            : services.IsTrusted(query.Peer) ? replicaClient.RecallAsync(query.Peer, request, cancellationToken)
            : QueryStrangerAsync(query.Peer, request, cancellationToken);
    }

    private async Task<MemoryRecallReply?> QueryStrangerAsync(PeerId peer, MemoryRecallRequest request, CancellationToken cancellationToken) =>
        await replicaClient.RecallAsync(peer, PrefixSearch.CreateRequest(request), cancellationToken).ConfigureAwait(false) is { } reply
            ? PrefixSearch.Search(request, reply, services.Tokenizer, services.Time.GetUtcNow())
            : null;
}
