using System.Collections.Immutable;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// A cached record of another peer's capabilities. The entry also stores when the record was received and which source (such as the DHT or gossip) first
/// provided it.
/// </summary>
internal sealed record CachedCapabilities(PeerCapabilities Record, string Tier, DateTimeOffset ReceivedAt, long LastUsed);

/// <summary>
/// An immutable LRU cache of other peers' capability records. A peer's record is replaced when one with a higher sequence number arrives. When the cache is
/// full, the least recently used record is evicted.
/// </summary>
internal sealed record CapabilityCache(int Capacity)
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
    /// Returns a cache that includes the given verified record. The record is ignored if its sequence number is lower than that of the cached record. If the
    /// numbers are equal, only the receive time is updated.
    /// </summary>
    public CapabilityCache AddOrUpdate(PeerCapabilities record, string tier, DateTimeOffset now)
    {
        var known = Find(record.Peer);
        if (known is not null && record.Sequence < known.Record.Sequence)
        {
            return this;
        }

        var cache = known is null && Count >= Capacity ? Remove(_byLastUse.First().Value) : this;
        return cache.MarkUsed(new CachedCapabilities(record, known?.Tier ?? tier, now, _clock + 1), known);
    }

    /// <summary>Returns a cache in which the peer is marked as most recently used.</summary>
    public CapabilityCache Touch(PeerId peer) => Find(peer) is { } known ? MarkUsed(known with { LastUsed = _clock + 1 }, known) : this;

    /// <summary>Returns a copy of the cache without the given peer's record. Used when the record turns out to be wrong.</summary>
    public CapabilityCache Remove(PeerId peer) =>
        Find(peer) is { } known ? this with { _peers = _peers.Remove(peer), _byLastUse = _byLastUse.Remove(known.LastUsed) } : this;

    /// <summary>Returns a cache without the records that have not been refreshed since <paramref name="oldest"/>.</summary>
    public CapabilityCache Expire(DateTimeOffset oldest) =>
        _peers.Where(p => p.Value.ReceivedAt < oldest).Select(p => p.Key).Aggregate(this, (cache, peer) => cache.Remove(peer));

    private CapabilityCache MarkUsed(CachedCapabilities now, CachedCapabilities? before) =>
        this with
        {
            _peers = _peers.SetItem(now.Record.Peer, now),
            _byLastUse = (before is null ? _byLastUse : _byLastUse.Remove(before.LastUsed)).Add(now.LastUsed, now.Record.Peer),
            _clock = now.LastUsed,
        };
}

/// <summary>
/// The thread-safe cache of other peers' capability records, shared by all components of this peer. Components can wait for the next record to arrive. The
/// cache invokes <paramref name="onNewRecord"/> for each record that is newer than the cached record.
/// </summary>
internal sealed class CapabilityStore(TimeProvider time, Action<PeerCapabilities>? onNewRecord = null)
{
    private const int Capacity = 4096;
    private readonly Lock _gate = new();
    private CapabilityCache _cache = new(Capacity);
    private TaskCompletionSource _nextChange = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>A snapshot of the cache without expired records.</summary>
    public CapabilityCache Current
    {
        get
        {
            lock (_gate)
            {
                return _cache = _cache.Expire(time.GetUtcNow() - CapabilityRecords.Lifetime);
            }
        }
    }

    /// <summary>A task that completes when the next record arrives.</summary>
    public Task NextChange
    {
        get
        {
            lock (_gate)
            {
                return _nextChange.Task;
            }
        }
    }

    /// <summary>Stores a verified record.</summary>
    public void AddOrUpdate(PeerCapabilities record, string tier)
    {
        TaskCompletionSource changeSignal;
        bool isNew;
        lock (_gate)
        {
            var known = _cache.Find(record.Peer)?.Record;
            isNew = !(known?.Sequence >= record.Sequence);

            // Reuse the cached peer id, which has already computed its base58 string.
            record = known is null ? record : record with { Peer = known.Peer };
            _cache = _cache.AddOrUpdate(record, tier, time.GetUtcNow());
            (changeSignal, _nextChange) = (_nextChange, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        }

        if (isNew)
        {
            onNewRecord?.Invoke(record);
        }

        changeSignal.SetResult();
    }

    /// <summary>Removes a peer's cached capability record that proved wrong, so that the next lookup fetches a new one.</summary>
    public void Remove(PeerId peer)
    {
        lock (_gate)
        {
            _cache = _cache.Remove(peer);
        }
    }

    /// <summary>Returns a peer's record and marks it as recently used, or returns null if it is not cached.</summary>
    public CachedCapabilities? GetAndTouch(PeerId peer)
    {
        lock (_gate)
        {
            _cache = _cache.Touch(peer);
            return _cache.Find(peer);
        }
    }
}
