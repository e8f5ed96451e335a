using System.Collections.Immutable;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>A routing table entry.</summary>
/// <param name="Peer">The peer.</param>
/// <param name="Group">The address block at which the peer was last seen, or null if the peer is exempt from IP diversity limits.</param>
/// <param name="LastSeen">The time at which the peer was last known to be alive.</param>
/// <param name="LastUseful">The time at which the peer last returned closer peers to a query.</param>
/// <param name="Failures">The number of consecutive requests to which the peer did not respond.</param>
internal sealed record RoutingEntry(PeerId Peer, AddressBlock? Group, DateTimeOffset LastSeen, DateTimeOffset LastUseful, int Failures)
{
    /// <summary>The peer's position in the key space.</summary>
    public DhtKey Key => DhtKey.From(Peer);
}

/// <summary>The result of marking a peer as seen in the routing table.</summary>
/// <param name="Table">The updated table.</param>
/// <param name="IsPresent">
/// True if the peer is in the table. False if it went to the replacement cache of a full bucket, or if its IP group is at the limit.
/// </param>
/// <param name="Questionable">
/// The least recently seen peer of a full bucket, or null. The caller should ping this peer and remove it if it does not respond.
/// </param>
internal readonly record struct SeenResult(RoutingTable Table, bool IsPresent, RoutingEntry? Questionable);

/// <summary>The limits of a routing table.</summary>
internal sealed record RoutingTableLimits
{
    /// <summary>The maximum number of peers per bucket (k).</summary>
    public int BucketSize { get; init; } = 20;

    /// <summary>The number of consecutive failed requests after which a peer is removed.</summary>
    public int MaxFailures { get; init; } = 3;

    /// <summary>The maximum number of peers from one IP address block in the table. Peers waiting in the buckets' replacement caches also count.</summary>
    public int MaxPerIpGroup { get; init; } = 3;

    /// <summary>The maximum number of peers from one IP address block in one bucket. Peers waiting in the bucket's replacement cache also count.</summary>
    public int MaxPerIpGroupPerBucket { get; init; } = 2;
}

/// <summary>
/// An immutable Kademlia routing table. Bucket i holds up to k peers whose keys share exactly i leading bits with this peer's key. A peer stays in its bucket
/// as long as it responds, because long-lived peers tend to stay online (Maymounkov, Mazières 2002, section 2.2). If a bucket is full, new peers wait in its
/// replacement cache. When a peer is removed, the newest waiting peer takes its place.
/// </summary>
internal sealed class RoutingTable
{
    private static readonly Bucket Empty = new([], []);
    private readonly DhtKey _self;
    private readonly RoutingTableLimits _limits;

    // The array extends only to the deepest bucket used so far.
    private readonly ImmutableArray<Bucket> _buckets;

    /// <summary>Creates an empty table for the peer whose key is <paramref name="self"/>.</summary>
    public RoutingTable(DhtKey self, RoutingTableLimits limits)
        : this(self, limits, [], 0) { }

    private RoutingTable(DhtKey self, RoutingTableLimits limits, ImmutableArray<Bucket> buckets, int count)
    {
        _self = self;
        _limits = limits;
        _buckets = buckets;
        Count = count;
    }

    /// <summary>The number of peers in the table, excluding the replacement caches.</summary>
    public int Count { get; }

    /// <summary>All entries in the table, from the farthest bucket to the closest.</summary>
    public IEnumerable<RoutingEntry> Entries => _buckets.SelectMany(b => b.Live);

    /// <summary>
    /// The indexes of the non-empty buckets, in ascending order. A bucket's index is the number of leading bits that its keys share with this peer's key.
    /// </summary>
    public IEnumerable<int> OccupiedBuckets => Enumerable.Range(0, _buckets.Length).Where(i => _buckets[i].Live.Length > 0);

    /// <summary>Returns whether the peer is in the table.</summary>
    public bool Contains(PeerId peer) => Find(peer).Index >= 0;

    /// <summary>Records that a DHT server peer is alive, adding it to the table if possible.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="group">The address block at which the peer was seen, or null.</param>
    /// <param name="now">The current time.</param>
    public SeenResult MarkSeen(PeerId peer, AddressBlock? group, DateTimeOffset now)
    {
        var (at, index) = Find(peer);
        if (at == DhtKey.Bits)
        {
            return new SeenResult(this, IsPresent: false, Questionable: null);
        }

        var (live, replacements) = BucketAt(at);
        if (index >= 0)
        {
            if (live[index].Group == group)
            {
                var refreshed = live.SetItem(index, live[index] with { LastSeen = now, Failures = 0 });
                return new SeenResult(WithBucket(at, new Bucket(refreshed, replacements)), IsPresent: true, Questionable: null);
            }

            // The peer's address block changed, so apply the IP group limits again.
            return Remove(peer).MarkSeen(peer, group, now);
        }

        var entry = new RoutingEntry(peer, group, LastSeen: now, LastUseful: default, Failures: 0);
        var others = replacements.RemoveAll(e => e.Peer == peer);
        if (!IsWithinIpGroupLimits(group, new Bucket(live, others), at))
        {
            return new SeenResult(WithBucket(at, new Bucket(live, others)), IsPresent: false, Questionable: null);
        }

        if (live.Length < _limits.BucketSize)
        {
            return new SeenResult(WithBucket(at, new Bucket(live.Add(entry), others)), IsPresent: true, Questionable: null);
        }

        others = others.Length < _limits.BucketSize ? others : others.RemoveAt(0);
        return new SeenResult(WithBucket(at, new Bucket(live, others.Add(entry))), IsPresent: false, Questionable: live.MinBy(e => e.LastSeen));
    }

    /// <summary>Records that a peer gave a useful response, meaning one that listed peers closer to the target.</summary>
    public RoutingTable MarkUseful(PeerId peer, DateTimeOffset now)
    {
        var (at, index) = Find(peer);
        if (index < 0)
        {
            return this;
        }

        var (live, replacements) = _buckets[at];
        return WithBucket(at, new Bucket(live.SetItem(index, live[index] with { LastUseful = now }), replacements));
    }

    /// <summary>
    /// Records that a peer did not respond. After too many consecutive failures, the peer is removed, and the newest peer in the bucket's replacement cache
    /// takes its place.
    /// </summary>
    public RoutingTable MarkFailed(PeerId peer)
    {
        var (at, index) = Find(peer);
        if (index < 0)
        {
            return this;
        }

        var (live, replacements) = _buckets[at];
        var entry = live[index] with { Failures = live[index].Failures + 1 };
        return entry.Failures < _limits.MaxFailures ? WithBucket(at, new Bucket(live.SetItem(index, entry), replacements)) : Remove(peer);
    }

    /// <summary>Returns a table without the peer. The newest peer in the bucket's replacement cache takes its place.</summary>
    public RoutingTable Remove(PeerId peer)
    {
        var (at, index) = Find(peer);
        if (at >= _buckets.Length)
        {
            return this;
        }

        var (live, replacements) = _buckets[at];
        if (index < 0)
        {
            return WithBucket(at, new Bucket(live, replacements.RemoveAll(e => e.Peer == peer)));
        }

        live = live.RemoveAt(index);
        return replacements.IsEmpty
            ? WithBucket(at, new Bucket(live, replacements))
            : WithBucket(at, new Bucket(live.Add(replacements[^1]), replacements.RemoveAt(replacements.Length - 1)));
    }

    /// <summary>Returns the peers closest to <paramref name="target"/>, closest first.</summary>
    public IReadOnlyList<PeerId> GetClosest(DhtKey target, int count)
    {
        // The target's bucket and all deeper buckets are closer than any shallower bucket. Shallower buckets follow in descending order.
        var at = Math.Min(_self.CommonPrefixLength(target), DhtKey.Bits - 1);
        var found = new List<(DhtKey Distance, PeerId Peer)>();
        Add(at);
        if (found.Count < count)
        {
            for (var i = at + 1; i < _buckets.Length; i++)
            {
                Add(i);
            }
        }

        for (var i = Math.Min(at, _buckets.Length) - 1; i >= 0 && found.Count < count; i--)
        {
            Add(i);
        }

        found.Sort(static (a, b) => a.Distance.CompareTo(b.Distance));
        return [.. found.Take(count).Select(f => f.Peer)];

        void Add(int bucket)
        {
            foreach (var entry in BucketAt(bucket).Live)
            {
                found.Add((entry.Key.DistanceTo(target), entry.Peer));
            }
        }
    }

    private static int CountInGroup(AddressBlock group, Bucket bucket) =>
        bucket.Live.Count(e => e.Group == group) + bucket.Replacements.Count(e => e.Group == group);

    private bool IsWithinIpGroupLimits(AddressBlock? group, Bucket bucket, int at)
    {
        if (group is not { } g)
        {
            return true;
        }

        var inBucket = CountInGroup(g, bucket);
        return inBucket < _limits.MaxPerIpGroupPerBucket && inBucket + _buckets.Where((_, i) => i != at).Sum(b => CountInGroup(g, b)) < _limits.MaxPerIpGroup;
    }

    private Bucket BucketAt(int at) => at < _buckets.Length ? _buckets[at] : Empty;

    private (int At, int Index) Find(PeerId peer)
    {
        var at = _self.CommonPrefixLength(DhtKey.From(peer));
        return (at, at < _buckets.Length ? _buckets[at].Live.FindIndex(e => e.Peer == peer) : -1);
    }

    private RoutingTable WithBucket(int at, Bucket bucket)
    {
        var added = bucket.Live.Length - BucketAt(at).Live.Length;
        var buckets = at < _buckets.Length ? _buckets : _buckets.AddRange(Enumerable.Repeat(Empty, at + 1 - _buckets.Length));
        return new(_self, _limits, buckets.SetItem(at, bucket), Count + added);
    }

    private readonly record struct Bucket(ImmutableArray<RoutingEntry> Live, ImmutableArray<RoutingEntry> Replacements);
}

/// <summary>Adds a predicate search to <see cref="ImmutableArray{T}"/>.</summary>
internal static class ImmutableArraySearch
{
    public static int FindIndex<T>(this ImmutableArray<T> items, Func<T, bool> match)
    {
        for (var i = 0; i < items.Length; i++)
        {
            if (match(items[i]))
            {
                return i;
            }
        }

        return -1;
    }
}
