using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>
/// A read or write of the index. The operation is piggybacked on the requests of a Kademlia lookup. This type does no I/O and is not thread-safe.
/// </summary>
internal abstract class IndexOperation
{
    // One peer with results could withhold some or return stale ones, so a read waits for a second.
    protected const int HitsPerRead = 2;
    protected const int MaxReadsInFlight = 24;

    private readonly IndexNode _node;

    protected IndexOperation(IndexNode node, string method, IEnumerable<IndexKey> keys, int quorum, int hitsToFinish, int maxInFlight)
    {
        _node = node;
        Method = method;
        Lookup = new IndexLookup(node.Routing.Self, quorum, hitsToFinish, maxInFlight);

        // A table with less than one full bucket usually lists the whole network. Otherwise, the peers near this one show how dense the network is.
        var home = new IndexKey(node.Routing.Self.DhtPosition);
        var nearby = node.GetClosest(home, IndexNode.BucketSize);
        var nearDistance = nearby.Count < IndexNode.BucketSize ? ulong.MaxValue : nearby[IndexLimits.Quorum].DistanceTo(home);
        foreach (var key in keys.Distinct())
        {
            var seeds = node.GetClosest(key, IndexNode.BucketSize);
            var responsive = seeds.FindAll(seed => !node.Routing.IsUnresponsive(seed.Peer));
            Lookup.AddKey(key, responsive.Count > 0 ? responsive : seeds, nearDistance);
        }
    }

    /// <summary>The RPC method of each step.</summary>
    public string Method { get; }

    public IndexLookup Lookup { get; }

    /// <summary>Called after each response has been processed.</summary>
    public Action? OnProgress { get; set; }

    /// <summary>Returns the request for a step.</summary>
    public virtual IndexRequest CreateRequest(IndexStep step) => new() { Keys = { step.Keys.Select(key => key.Value) } };

    /// <summary>Processes an untrusted response.</summary>
    public void OnReply(IndexStep step, IndexReply reply, DateTimeOffset now)
    {
        var closer = reply.Closer.Take(IndexLimits.Replicas * step.Keys.Count).Select(peer => _node.Routing.Decode(peer, step.Peer)).OfType<IndexContact>();
        Lookup.OnResponse(step, [.. closer.Where(contact => !_node.Routing.IsUnresponsive(contact.Peer))], Collect(step, reply, now));
        OnProgress?.Invoke();
    }

    /// <summary>Collects the results in a response, and returns the keys that had results.</summary>
    protected virtual IReadOnlyCollection<IndexKey> Collect(IndexStep step, IndexReply reply, DateTimeOffset now) =>
        [.. step.Keys.Intersect(reply.Found.Take(IndexLimits.MaxKeys).Select(key => new IndexKey(key)))];
}

/// <summary>Finds the index peers that are closest to a key.</summary>
internal sealed class FindOperation(IndexNode node, IndexKey key, int count)
    : IndexOperation(node, RpcMethods.IndexFind, [key], count, hitsToFinish: int.MaxValue, MaxReadsInFlight);

/// <summary>Reads the records under some keys.</summary>
internal sealed class GetOperation : IndexOperation
{
    // ByteString hashes every byte, which is slow for large records.
    private static readonly EqualityComparer<ByteString> EnvelopeComparer = EqualityComparer<ByteString>.Create(
        (a, b) => a!.Span.SequenceEqual(b!.Span),
        bytes => bytes.Length
    );

    private readonly IndexNode _node;
    private readonly IndexQuery _query;
    private readonly HashSet<ulong> _known;
    private readonly HashSet<ByteString> _received = new(EnvelopeComparer);
    private readonly List<IndexEntry> _entries;

    public GetOperation(IndexNode node, IndexQuery query, DateTimeOffset now)
        : base(node, RpcMethods.IndexGet, query.Keys, IndexLimits.Quorum, HitsPerRead, MaxReadsInFlight)
    {
        _node = node;
        _query = query;
        _known = [.. query.KnownIds.Select(IndexEntry.ShortenId)];
        _entries = node.Read([.. query.Keys.Distinct()], _known, query.MaxBytes, now);
    }

    /// <summary>The newest version of each record that was found, highest priority first.</summary>
    public IEnumerable<IndexEntry> Entries =>
        _entries
            .GroupBy(entry => entry.Identity)
            .Select(versions => versions.MaxBy(entry => entry.Envelope.Time)!)
            .OrderByDescending(entry => entry.Placement.Priority)
            .ThenByDescending(entry => entry.Envelope.Time);

    public override IndexRequest CreateRequest(IndexStep step)
    {
        var request = base.CreateRequest(step);
        request.MaxBytes = (uint)GetBudget(step);

        // Records that this peer stores or has already received are not needed again.
        var held = _entries.Where(entry => step.Keys.Contains(entry.Placement.Key)).Select(entry => entry.Id);
        request.Known.Add(_known.Union(held).Take(IndexLimits.MaxKnownIds));
        return request;
    }

    protected override IReadOnlyCollection<IndexKey> Collect(IndexStep step, IndexReply reply, DateTimeOffset now)
    {
        var budget = GetBudget(step);
        foreach (var bytes in reply.Envelopes)
        {
            budget -= bytes.Length;
            if (budget < 0)
            {
                break;
            }

            if (!_received.Add(bytes))
            {
                continue;
            }

            if (_node.Open(bytes, now) is not { IsTermList: false } entry)
            {
                return [];
            }

            if (!step.Keys.Contains(entry.Placement.Key))
            {
                // The record may belong to another key of this read, whose index peers must still be able to deliver it.
                _received.Remove(bytes);
                return [];
            }

            if (!_known.Contains(entry.Id))
            {
                _entries.Add(entry);
            }
        }

        // A claim to have records counts only if the caller has some, so that two liars cannot end a read with nothing.
        return [.. base.Collect(step, reply, now).Where(key => _known.Count > 0 || _entries.Exists(entry => entry.Placement.Key == key))];
    }

    private long GetBudget(IndexStep step) => Math.Min((long)_query.MaxBytes * step.Keys.Count / _query.Keys.Count, IndexLimits.MaxReplyBytes);
}

/// <summary>Reads the postings of the given terms. Requests contain only the terms' prefixes, and do not depend on the postings received so far.</summary>
internal sealed class SearchOperation : IndexOperation
{
    private readonly HashSet<IndexKey> _terms;
    private readonly HashSet<TermPosting> _postings;

    // Postings are unsigned, so they never end a search early.
    public SearchOperation(IndexNode node, IReadOnlyList<IndexKey> terms, DateTimeOffset now)
        : base(node, RpcMethods.IndexSearch, terms.Select(term => term.Prefix).Order(), IndexLimits.Quorum, hitsToFinish: int.MaxValue, MaxReadsInFlight)
    {
        _terms = [.. terms];
        _postings = [.. terms.SelectMany(term => node.Store.Search(term.Prefix, now)).Where(posting => _terms.Contains(posting.Term))];
    }

    public IReadOnlyCollection<TermPosting> Postings => _postings;

    protected override IReadOnlyCollection<IndexKey> Collect(IndexStep step, IndexReply reply, DateTimeOffset now)
    {
        foreach (var posting in reply.Postings.Take(IndexLimits.MaxPostingsPerPrefix * step.Keys.Count))
        {
            var term = new IndexKey((uint)(posting >> 32));
            if (_terms.Contains(term))
            {
                _postings.Add(new TermPosting(term, new((uint)posting)));
            }
        }

        return [];
    }
}

/// <summary>Writes records to the index peers that are responsible for them. Positions in the same shard are batched into shared requests.</summary>
internal sealed class PutOperation(IndexNode node, IReadOnlyList<IndexEntry> entries)
    : IndexOperation(node, RpcMethods.IndexPut, entries.SelectMany(entry => entry.Positions), IndexLimits.Quorum, hitsToFinish: int.MaxValue, MaxWritesInFlight)
{
    // Few enough for a laptop's connection limit.
    private const int MaxWritesInFlight = 8;

    public IReadOnlyList<IndexEntry> Entries => entries;

    /// <summary>Returns the number of peers that accepted a record. If the record has several positions, returns the lowest count.</summary>
    public int CountReplicas(IndexEntry entry) => entry.Positions.Min(Lookup.GetHits);

    public override IndexRequest CreateRequest(IndexStep step)
    {
        var request = base.CreateRequest(step);
        var keys = step.Keys.ToHashSet();
        request.Envelopes.Add(entries.Where(entry => entry.Positions.Any(keys.Contains)).Select(e => UnsafeByteOperations.UnsafeWrap(e.Envelope.Bytes)));
        return request;
    }
}
