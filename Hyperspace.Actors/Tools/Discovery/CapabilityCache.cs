using System.Collections.Immutable;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>A cached record of another peer's public capabilities.</summary>
internal sealed record CachedCapabilities(PeerCapabilities Record, DateTimeOffset ReceivedAt, long LastUsed);

/// <summary>
/// An immutable LRU cache of other peers' capability records. A peer's record is replaced when one with a higher sequence number arrives. When the cache is
/// full, the least recently used record of a stranger is evicted. A stranger's record never evicts a trusted peer's record.
/// </summary>
internal sealed record CapabilityCache(int Capacity, Func<PeerId, bool> IsTrusted)
{
    private ImmutableDictionary<PeerId, CachedCapabilities> _peers = ImmutableDictionary<PeerId, CachedCapabilities>.Empty;

    // Identities are free to create, so eviction must not require a full scan.
    private ImmutableSortedDictionary<long, PeerId> _byLastUse = ImmutableSortedDictionary<long, PeerId>.Empty;
    private long _clock;

    /// <summary>The number of cached peers.</summary>
    public int Count => _peers.Count;

    /// <summary>All cached records.</summary>
    public IEnumerable<CachedCapabilities> All => _peers.Values;

    /// <summary>Returns a peer's cached record, or null if there is none.</summary>
    public CachedCapabilities? Find(PeerId peer) => _peers.GetValueOrDefault(peer);

    /// <summary>
    /// Returns a cache that includes the given verified record. The record is ignored if the cached record has a higher sequence number. If the same record
    /// is already cached, the later of the two expiry times is kept.
    /// </summary>
    public CapabilityCache AddOrUpdate(PeerCapabilities record, DateTimeOffset now)
    {
        var known = Find(record.Peer);
        if (known is not null && record.Sequence < known.Record.Sequence)
        {
            return this;
        }

        if (known?.Record.Id == record.Id && known.Record.LiveUntil > record.LiveUntil)
        {
            record = known.Record;
        }

        var cache = MarkUsed(new CachedCapabilities(record, now, _clock + 1), known);
        if (cache.Count <= Capacity)
        {
            return cache;
        }

        var oldestStranger = cache._byLastUse.Values.FirstOrDefault(peer => !IsTrusted(peer));
        return cache.Remove(oldestStranger ?? _byLastUse.First().Value);
    }

    /// <summary>Returns a cache in which the peer is marked as most recently used.</summary>
    public CapabilityCache Touch(PeerId peer) => Find(peer) is { } known ? MarkUsed(known with { LastUsed = _clock + 1 }, known) : this;

    /// <summary>Returns a copy of the cache without the given peer's record. Used when the record turns out to be wrong.</summary>
    public CapabilityCache Remove(PeerId peer) =>
        Find(peer) is { } known ? this with { _peers = _peers.Remove(peer), _byLastUse = _byLastUse.Remove(known.LastUsed) } : this;

    /// <summary>Returns a cache without the records that have not been refreshed since <paramref name="oldest"/>.</summary>
    public CapabilityCache Expire(DateTimeOffset oldest) =>
        _peers.Where(p => p.Value.ReceivedAt < oldest).Select(p => p.Key).Aggregate(this, (cache, peer) => cache.Remove(peer));

    private CapabilityCache MarkUsed(CachedCapabilities entry, CachedCapabilities? replaced)
    {
        var peer = entry.Record.Peer;
        var others = replaced is null ? _byLastUse : _byLastUse.Remove(replaced.LastUsed);
        return this with { _peers = _peers.SetItem(peer, entry), _byLastUse = others.Add(entry.LastUsed, peer), _clock = entry.LastUsed };
    }
}
