using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>Sends a query to replicas that together cover all vnodes, and merges their results as if they came from one index.</summary>
/// <param name="services">The shared memory services.</param>
/// <param name="calls">The client for calling replica peers.</param>
internal sealed class NetworkRecall(MemoryServices services, HolderCalls calls)
{
    // The first round, plus two rounds that query other replicas in place of those that failed.
    private const int MaxRounds = 3;

    /// <summary>The search result from one peer.</summary>
    /// <param name="Query">The query that was sent to the peer.</param>
    /// <param name="Answer">The peer's candidates and document counts.</param>
    /// <param name="Records">
    /// The unverified envelopes of the candidates. Envelopes are omitted for candidates that were not expected to rank among the best.
    /// </param>
    private sealed record PeerAnswer(HolderQuery Query, RecallAnswer Answer, IReadOnlyDictionary<string, ReadOnlyMemory<byte>> Records);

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
    /// <param name="searchOwn">Searches this peer's private and shared notes. Called before the first await.</param>
    /// <param name="cancellationToken">A token that cancels the search.</param>
    public async Task<Result> AskAsync(
        IReadOnlyList<uint> terms,
        NoteFilter filter,
        int limit,
        Func<(RecallAnswer Private, RecallAnswer Shared)> searchOwn,
        CancellationToken cancellationToken
    )
    {
        var question = new MemoryRecallRequest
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
        (RecallAnswer Private, RecallAnswer Shared)? own = null;
        var answers = new List<PeerAnswer>();
        var plan = new RecallPlan(services.Current.Value);
        for (var round = 0; round < MaxRounds && plan.Next() is { Count: > 0 } next; round++)
        {
            var asked = next.Select(query => (Query: query, Reply: AskAsync(query, question, RecordsOf(query, wanted), cancellationToken))).ToList();
            own ??= searchOwn();
            foreach (var (query, asking) in asked)
            {
                if (await asking.ConfigureAwait(false) is { } reply && Read(query, reply, terms.Count, isWhole: false) is { } answer)
                {
                    plan.Answered(query);
                    answers.Add(answer);
                }
                else
                {
                    plan.Failed(query.Peer);
                }
            }
        }

        own ??= searchOwn();
        return await RankAsync(answers, own.Value.Private, own.Value.Shared, question, wanted, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the number of full records that a replica should enclose: twice its expected share of the top results, plus a small margin.</summary>
    private static int RecordsOf(HolderQuery query, int wanted)
    {
        var searched = query.Vnodes.Count + query.Uncounted.Count - query.Searched.Count;
        return Math.Min(wanted, 2 + (2 * wanted * searched / MemoryLimits.Vnodes));
    }

    /// <summary>
    /// Ranks all candidates. If a peer returns a record that fails verification, all of its results are discarded, because forged notes would displace real
    /// notes.
    /// </summary>
    private async Task<Result> RankAsync(
        List<PeerAnswer> answers,
        RecallAnswer ofPrivate,
        RecallAnswer ofShared,
        MemoryRecallRequest question,
        int limit,
        CancellationToken cancellationToken
    )
    {
        var terms = question.Terms.Count;
        var own = ofPrivate.Candidates.Concat(ofShared.Candidates).Select(candidate => candidate.Id).ToHashSet(StringComparer.Ordinal);
        var verified = new Dictionary<string, ItemRecord>(StringComparer.Ordinal);
        while (true)
        {
            // This peer's shared notes are counted by their replicas, but are also searched locally in case no replica has them yet.
            var shared = answers.Exists(answer => answer.Answer.Items.Count > 0) ? ofShared.WithoutCounts(terms) : ofShared;
            var merged = RecallAnswer.Merge([.. answers.Select(answer => answer.Answer), ofPrivate, shared], terms);
            var ranked = merged.Rank(limit);
            var others = ranked.Select(found => found.Candidate.Id).Where(id => !own.Contains(id) && !verified.ContainsKey(id)).ToList();
            var unsent = others.Where(id => !answers.Exists(answer => answer.Records.ContainsKey(id)));
            var incomplete = unsent
                .Select(id => answers.Find(answer => answer.Answer.Candidates.Any(candidate => candidate.Id == id))!)
                .ToHashSet<PeerAnswer>(ReferenceEqualityComparer.Instance);
            if (incomplete.Count > 0)
            {
                // Query concurrently, because a stalled peer uses its entire timeout.
                var whole = await Task.WhenAll(incomplete.Select(answer => AskWholeAsync(answer, question, cancellationToken))).ConfigureAwait(false);
                answers.RemoveAll(incomplete.Contains);
                answers.AddRange(whole.OfType<PeerAnswer>());
                continue;
            }

            var liar = others.Select(Verify).FirstOrDefault(peer => peer is not null);
            if (liar is null)
            {
                return new Result(ranked, merged.Items, verified);
            }

            answers.RemoveAll(answer => answer.Query.Peer == liar);
        }

        // Returns null if the record is valid, or otherwise the peer that sent it.
        PeerId? Verify(string id)
        {
            var given = answers.Find(answer => answer.Records.ContainsKey(id))!;
            if (Open(given, id) is not ItemRecord { Item.Open: not null } item || item.Id != id)
            {
                return given.Query.Peer;
            }

            verified[id] = item;
            return null;
        }
    }

    /// <summary>Parses a record from a peer's result. Records from the local replica were verified on arrival and are not verified again.</summary>
    private MemoryRecord? Open(PeerAnswer given, string id) =>
        given.Query.Peer != services.Self ? MemoryRecord.Open(given.Records[id], out _)
        : SignedEnvelope.OpenStored(given.Records[id], id) is { } stored ? MemoryRecord.Read(stored, out _)
        : null;

    /// <summary>
    /// Queries a replica again for all records, because more of its candidates ranked among the best than expected. Returns null if the replica withholds
    /// records. If the replica does not respond, the records that it already sent are used.
    /// </summary>
    private async Task<PeerAnswer?> AskWholeAsync(PeerAnswer answer, MemoryRecallRequest question, CancellationToken cancellationToken) =>
        await AskAsync(answer.Query, question, records: 0, cancellationToken).ConfigureAwait(false) is { } reply
            ? Read(answer.Query, reply, question.Terms.Count, isWhole: true)
            : answer with
            {
                Answer = answer.Answer with { Candidates = [.. answer.Answer.Candidates.Where(candidate => answer.Records.ContainsKey(candidate.Id))] },
            };

    private static PeerAnswer? Read(HolderQuery query, MemoryRecallReply reply, int terms, bool isWhole)
    {
        if (RecallWire.Read(reply.Items, terms) is not { } items || RecallWire.Read(reply.Scopes, terms) is not { } scopes)
        {
            return null;
        }

        var (candidates, records) = (
            new Dictionary<string, Candidate>(StringComparer.Ordinal),
            new Dictionary<string, ReadOnlyMemory<byte>>(StringComparer.Ordinal)
        );
        foreach (var received in reply.Candidates.Take(MemoryLimits.MaxFound * 2))
        {
            if (received.Envelope.IsEmpty && isWhole)
            {
                return null;
            }

            if (RecallWire.Read(received, terms) is { } candidate && candidates.TryAdd(candidate.Id, candidate) && !received.Envelope.IsEmpty)
            {
                records.Add(candidate.Id, received.Envelope.Memory);
            }
        }

        return new PeerAnswer(query, new RecallAnswer(items, scopes, [.. candidates.Values]), records);
    }

    private Task<MemoryRecallReply?> AskAsync(HolderQuery query, MemoryRecallRequest question, int records, CancellationToken cancellationToken)
    {
        var request = question.Clone();
        request.Vnodes.AddRange(query.Vnodes.Select(vnode => (uint)vnode));
        request.Uncounted.AddRange(query.Uncounted.Select(vnode => (uint)vnode));
        request.Searched.AddRange(query.Searched);
        request.Enclosed = (uint)records;
        return query.Peer == services.Self
            ? Task.Run<MemoryRecallReply?>(() => services.Held.Search(request, cancellationToken), cancellationToken)
            : calls.RecallAsync(query.Peer, request, cancellationToken);
    }
}
