using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>An author's ring, as the author signed it.</summary>
/// <param name="Author">The author.</param>
/// <param name="Ring">The ring.</param>
/// <param name="Signed">The time of the ring record, by the author's clock.</param>
/// <param name="Received">The time at which the record was last received, by the local clock.</param>
internal sealed record AuthorRing(PeerId Author, PlacementRing Ring, HybridTime Signed, DateTimeOffset Received)
{
    /// <summary>The index key of the ring record.</summary>
    public IndexKey Key { get; } = RingRecords.GetKey(Author);
}

/// <summary>Fetches and caches the rings of other authors. This type is thread-safe.</summary>
/// <param name="index">The index that stores the ring records.</param>
/// <param name="time">The time source.</param>
/// <param name="maxAge">The time for which a ring is used without being fetched again.</param>
internal sealed class RingCache(IIndex index, TimeProvider time, TimeSpan maxAge)
{
    private const int MaxBytesPerKey = 4096;

    private readonly Lock _gate = new();
    private readonly BoundedDictionary<PeerId, AuthorRing> _rings = new(MemoryLimits.MaxCachedRings);

    /// <summary>Stores the ring in a verified envelope, unless a newer one is known. Other envelopes are ignored.</summary>
    public void Add(SignedEnvelope record)
    {
        if (RingRecords.ReadMembers(record) is not { } members)
        {
            return;
        }

        lock (_gate)
        {
            if (_rings.TryGetValue(record.Author, out var known) && known.Signed.CompareTo(record.Time) > 0)
            {
                return;
            }

            _rings.SetNewest(record.Author, new AuthorRing(record.Author, new PlacementRing(members), record.Time, time.GetUtcNow()));
        }
    }

    /// <summary>Returns an author's cached ring regardless of its age, or null if there is none.</summary>
    public PlacementRing? Find(PeerId author)
    {
        lock (_gate)
        {
            return _rings.GetValueOrDefault(author)?.Ring;
        }
    }

    /// <summary>Returns the cached rings under a key. Several authors can have the same key.</summary>
    public IReadOnlyList<AuthorRing> Find(IndexKey key)
    {
        lock (_gate)
        {
            return [.. _rings.Values.Where(ring => ring.Key == key)];
        }
    }

    /// <summary>Fetches the ring records for the given keys, skipping the keys that have a recent ring in the cache.</summary>
    public async Task RefreshAsync(IEnumerable<IndexKey> keys, CancellationToken cancellationToken)
    {
        var stale = keys.Distinct().Where(key => !Find(key).Any(ring => (time.GetUtcNow() - ring.Received).Duration() < maxAge)).ToList();
        if (stale.Count > 0)
        {
            var found = await index.GetAsync(new IndexQuery(stale, stale.Count * MaxBytesPerKey), cancellationToken).ConfigureAwait(false);
            found.Items.ToList().ForEach(Add);
        }
    }
}
