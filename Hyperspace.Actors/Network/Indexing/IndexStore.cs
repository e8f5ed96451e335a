using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>
/// The records that an index peer holds in memory. When the limit for a key or a kind is reached, a record is evicted from the sender with the largest
/// share. A flood from one address block therefore displaces only that block's records. This type is not thread-safe.
/// </summary>
internal sealed class IndexStore
{
    // Bounds the cost of a write, because each check scans the term lists of a prefix.
    private const int MaxCheckedTerms = 8;

    // A full store frees one of this many equal parts.
    private const int StoreParts = 16;

    private readonly Dictionary<ulong, Stored> _byId = [];
    private readonly Dictionary<(string, PeerId, IndexKey, string), Stored> _byIdentity = [];
    private readonly Dictionary<IndexKey, List<Stored>> _byKey = [];
    private readonly List<Stored> _termLists = [];

    // Filled on first use, because most prefixes of a term list belong to other shards.
    private readonly Dictionary<IndexKey, List<Stored>> _termListsByPrefix = [];
    private readonly Dictionary<IndexKind, long> _bytes = new(ReferenceEqualityComparer.Instance);
    private ulong _arrivals;

    public int Count => _byId.Count;

    /// <summary>The size of all envelopes, in bytes.</summary>
    public long Bytes => _bytes.Values.Sum();

    public IndexEntry? Find(ulong id) => _byId.GetValueOrDefault(id)?.Entry;

    /// <summary>Adds a record. Returns false if the record is known, has been replaced, or ranks too low for the remaining capacity.</summary>
    /// <param name="entry">The record.</param>
    /// <param name="source">The address block or peer whose share the record counts toward.</param>
    /// <param name="isInShard">Returns whether this peer is responsible for a prefix.</param>
    public bool Add(IndexEntry entry, object source, Func<IndexKey, bool> isInShard)
    {
        var previous = _byIdentity.GetValueOrDefault(entry.Identity);
        if (_byId.ContainsKey(entry.Id) || previous?.Entry.Envelope.Time.CompareTo(entry.Envelope.Time) >= 0)
        {
            return false;
        }

        if (previous is not null)
        {
            Remove(previous);
        }

        _arrivals++;
        var stored = new Stored(entry, source, _arrivals);
        _byId[entry.Id] = stored;
        _byIdentity[entry.Identity] = stored;
        _bytes[entry.Kind] = _bytes.GetValueOrDefault(entry.Kind) + entry.Envelope.Bytes.Length;
        var list = entry.IsTermList ? _termLists : GetOrAddList(entry.Placement.Key);
        list.Add(stored);
        UpdatePrefixes(stored, static (lists, added) => lists.Add(added));
        if (list.Count > entry.Kind.MaxRecordsPerKey)
        {
            EnforceKeyLimit(stored, list, isInShard);
        }

        if (_bytes[entry.Kind] > entry.Kind.MaxStoreBytes)
        {
            FreeSpace(entry);
        }

        return _byId.ContainsKey(entry.Id);
    }

    /// <summary>
    /// Returns the unexpired records under a key, by descending priority and then newest first. Authors take turns, so that a few cannot fill a read.
    /// </summary>
    public IEnumerable<IndexEntry> Get(IndexKey key, DateTimeOffset now) =>
        (_byKey.GetValueOrDefault(key) ?? [])
            .Select(stored => stored.Entry)
            .Where(entry => entry.ExpiresAt > now)
            .OrderByDescending(entry => entry.Placement.Priority)
            .ThenByDescending(entry => entry.Envelope.Time)
            .GroupBy(entry => entry.Envelope.Author)
            .SelectMany(ofAuthor => ofAuthor.Index())
            .OrderBy(turn => turn.Index)
            .Select(turn => turn.Item);

    /// <summary>Returns the postings under a prefix. Postings are taken from the terms round-robin, so a common term cannot crowd out a rare one.</summary>
    public IEnumerable<TermPosting> Search(IndexKey prefix, DateTimeOffset now)
    {
        var postings = new List<(int Turn, TermPosting TermPosting)>();
        var counts = new Dictionary<IndexKey, int>();
        foreach (var stored in GetTermLists(prefix).Where(stored => stored.Entry.ExpiresAt > now))
        {
            foreach (var term in stored.Entry.GetTerms(prefix))
            {
                var turn = counts.GetValueOrDefault(term) + 1;
                counts[term] = turn;
                postings.Add((turn, new TermPosting(term, stored.Entry.Placement.Key)));
            }
        }

        return postings.OrderBy(item => item.Turn).Take(IndexLimits.MaxPostingsPerPrefix).Select(item => item.TermPosting);
    }

    /// <summary>
    /// Returns the records that arrived after a cursor, in order of arrival. Each record comes with the cursor from which to resume after it.
    /// </summary>
    public IEnumerable<(IndexEntry Entry, ulong Cursor)> GetAfter(ulong cursor) =>
        _byId.Values.Where(stored => stored.Arrival > cursor).OrderBy(stored => stored.Arrival).Select(stored => (stored.Entry, stored.Arrival));

    public void RemoveExpired(DateTimeOffset now)
    {
        foreach (var expired in _byId.Values.Where(stored => stored.Entry.ExpiresAt <= now).ToList())
        {
            Remove(expired);
        }
    }

    /// <summary>Removes a record if it is stored.</summary>
    public void Remove(ulong id)
    {
        if (_byId.TryGetValue(id, out var stored))
        {
            Remove(stored);
        }
    }

    private List<Stored> GetOrAddList(IndexKey key)
    {
        if (!_byKey.TryGetValue(key, out var list))
        {
            list = [];
            _byKey[key] = list;
        }

        return list;
    }

    private List<Stored> GetTermLists(IndexKey prefix)
    {
        if (!_termListsByPrefix.TryGetValue(prefix, out var lists))
        {
            lists = _termLists.FindAll(stored => !stored.Entry.GetTerms(prefix).IsEmpty);
            _termListsByPrefix[prefix] = lists;
        }

        return lists;
    }

    private void UpdatePrefixes(Stored stored, Action<List<Stored>, Stored> update)
    {
        foreach (var prefix in stored.Entry.IsTermList ? stored.Entry.Positions : [])
        {
            if (_termListsByPrefix.TryGetValue(prefix, out var lists))
            {
                update(lists, stored);
            }
        }
    }

    // Scans the whole store, and therefore frees enough space for many further records.
    private void FreeSpace(IndexEntry added)
    {
        var shares = new PriorityQueue<Queue<Stored>, long>();
        foreach (var share in _byId.Values.Where(stored => stored.IsKind(added)).GroupBy(stored => stored.Source))
        {
            shares.Enqueue(new Queue<Stored>(share.OrderBy(stored => stored.Arrival)), -share.Sum(stored => (long)stored.Size));
        }

        // The queue returns the lowest rank first, so a share's rank is its negated size.
        var targetBytes = added.Kind.MaxStoreBytes / StoreParts * (StoreParts - 1);
        while (_bytes[added.Kind] > targetBytes && shares.TryDequeue(out var largest, out var rank))
        {
            var oldest = largest.Dequeue();
            Remove(oldest);
            shares.Enqueue(largest, rank + oldest.Size);
        }
    }

    private void EnforceKeyLimit(Stored added, List<Stored> list, Func<IndexKey, bool> isInShard)
    {
        var entry = added.Entry;
        var limit = added.Entry.Kind.MaxRecordsPerKey;
        if (!entry.IsTermList)
        {
            EvictOver(limit, [.. list.Where(other => other.IsKind(entry))], _ => true);
            return;
        }

        // A term list is worth its space if one of its terms in this shard is not yet common.
        var terms = entry.Terms.Where(term => isInShard(term.Prefix)).Take(MaxCheckedTerms).ToList();
        if (terms.Count > 0 && terms.TrueForAll(term => GetRivals(term).Count > limit))
        {
            // An earlier list may be the only one with some other term, so it is evicted only if its sender wrote several.
            EvictOver(limit, GetRivals(terms[0]), share => HasSeveralFromWriter(share) || share.Contains(added));
        }

        List<Stored> GetRivals(IndexKey term) => GetTermLists(term.Prefix).FindAll(other => other.IsKind(entry) && other.Entry.HasTerm(term));

        static bool HasSeveralFromWriter(IEnumerable<Stored> share) => share.Count() > 1 && share.First().Source is not SyncSource;
    }

    private void EvictOver(int limit, List<Stored> rivals, Func<IEnumerable<Stored>, bool> isEvictable)
    {
        if (rivals.Count > limit)
        {
            // Senders come before authors, because an identity costs nothing. A sync brings many authors under one sender.
            var ofLargestSenders = GetLargestShares(rivals.GroupBy(stored => stored.Source).Where(share => isEvictable(share)));
            var candidates = GetLargestShares(ofLargestSenders.GroupBy(stored => stored.Entry.Envelope.Author));
            Remove(candidates.OrderBy(stored => stored.Entry.Placement.Priority).ThenByDescending(stored => stored.Arrival).First());
        }

        static IEnumerable<Stored> GetLargestShares(IEnumerable<IEnumerable<Stored>> shares) =>
            shares.GroupBy(share => share.Count()).MaxBy(ofSize => ofSize.Key)!.SelectMany(share => share);
    }

    private void Remove(Stored stored)
    {
        var entry = stored.Entry;
        _byId.Remove(entry.Id);
        _byIdentity.Remove(entry.Identity);
        _bytes[entry.Kind] -= stored.Size;
        var list = entry.IsTermList ? _termLists : _byKey[entry.Placement.Key];
        list.Remove(stored);
        UpdatePrefixes(stored, static (lists, removed) => lists.Remove(removed));
        if (list.Count == 0 && !entry.IsTermList)
        {
            _byKey.Remove(entry.Placement.Key);
        }
    }

    private sealed class Stored(IndexEntry entry, object source, ulong arrival)
    {
        public IndexEntry Entry => entry;

        public object Source => source;

        public ulong Arrival => arrival;

        public int Size => entry.Envelope.Bytes.Length;

        public bool IsKind(IndexEntry other) => ReferenceEquals(entry.Kind, other.Kind);
    }
}
