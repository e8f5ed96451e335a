using System.Collections.Immutable;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>A cached capability record, with the time it was received and the discovery tier that first found it.</summary>
internal sealed record CachedCapabilities(PeerCapabilities Record, string Tier, DateTimeOffset ReceivedAt, long Used);

/// <summary>
/// An immutable LRU cache of other peers' capability records. A higher sequence number replaces a lower one. When the cache is full, the least recently used
/// peer is evicted.
/// </summary>
internal sealed record CapabilityCache(int Capacity)
{
    private ImmutableDictionary<PeerId, CachedCapabilities> _peers = ImmutableDictionary<PeerId, CachedCapabilities>.Empty;

    // Identities are free to create, so eviction must not require a full scan.
    private ImmutableSortedDictionary<long, PeerId> _byUse = ImmutableSortedDictionary<long, PeerId>.Empty;
    private long _clock;

    /// <summary>The number of cached peers.</summary>
    public int Count => _peers.Count;

    /// <summary>All cached records.</summary>
    public IEnumerable<CachedCapabilities> All => _peers.Values;

    /// <summary>Returns a peer's cached record, or null if there is none.</summary>
    public CachedCapabilities? Find(PeerId peer) => _peers.GetValueOrDefault(peer);

    /// <summary>
    /// Returns a cache that includes a verified record. A lower sequence number is ignored, and an equal one only refreshes the receive time.
    /// </summary>
    public CapabilityCache Offer(PeerCapabilities record, string tier, DateTimeOffset now)
    {
        var known = Find(record.Peer);
        if (known is not null && record.Sequence < known.Record.Sequence)
        {
            return this;
        }

        var cache = known is null && Count >= Capacity ? Forget(_byUse.First().Value) : this;
        return cache.Used(new CachedCapabilities(record, known?.Tier ?? tier, now, _clock + 1), known);
    }

    /// <summary>Returns a cache in which the peer is marked as most recently used.</summary>
    public CapabilityCache Touch(PeerId peer) => Find(peer) is { } known ? Used(known with { Used = _clock + 1 }, known) : this;

    /// <summary>Returns a cache without the peer's record. Used when the record turns out to be wrong.</summary>
    public CapabilityCache Forget(PeerId peer) =>
        Find(peer) is { } known ? this with { _peers = _peers.Remove(peer), _byUse = _byUse.Remove(known.Used) } : this;

    /// <summary>Returns a cache without the records that have not been refreshed since <paramref name="oldest"/>.</summary>
    public CapabilityCache Expire(DateTimeOffset oldest) =>
        _peers.Where(p => p.Value.ReceivedAt < oldest).Select(p => p.Key).Aggregate(this, (cache, peer) => cache.Forget(peer));

    private CapabilityCache Used(CachedCapabilities now, CachedCapabilities? before) =>
        this with
        {
            _peers = _peers.SetItem(now.Record.Peer, now),
            _byUse = (before is null ? _byUse : _byUse.Remove(before.Used)).Add(now.Used, now.Record.Peer),
            _clock = now.Used,
        };
}

/// <summary>
/// The thread-safe capability cache that a peer's components share. Signals waiters whenever a record arrives, and invokes <paramref name="heard"/> for each
/// record that is newer than the cached record.
/// </summary>
internal sealed class CapabilityStore(TimeProvider time, Action<PeerCapabilities>? heard = null)
{
    private const int Capacity = 4096;
    private readonly Lock _gate = new();
    private CapabilityCache _cache = new(Capacity);
    private TaskCompletionSource _news = new(TaskCreationOptions.RunContinuationsAsynchronously);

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
                return _news.Task;
            }
        }
    }

    /// <summary>Stores a verified record.</summary>
    public void Offer(PeerCapabilities record, string tier)
    {
        TaskCompletionSource news;
        bool isNew;
        lock (_gate)
        {
            var known = _cache.Find(record.Peer)?.Record;
            isNew = !(known?.Sequence >= record.Sequence);

            // Reuse the cached peer id, which has already computed its base58 string.
            record = known is null ? record : record with { Peer = known.Peer };
            _cache = _cache.Offer(record, tier, time.GetUtcNow());
            (news, _news) = (_news, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        }

        if (isNew)
        {
            heard?.Invoke(record);
        }

        news.SetResult();
    }

    /// <summary>Removes a record that turned out to be wrong, so that the next lookup fetches a new record.</summary>
    public void Forget(PeerId peer)
    {
        lock (_gate)
        {
            _cache = _cache.Forget(peer);
        }
    }

    /// <summary>Returns a peer's record and marks it as recently used, or returns null if it is not cached.</summary>
    public CachedCapabilities? Use(PeerId peer)
    {
        lock (_gate)
        {
            _cache = _cache.Touch(peer);
            return _cache.Find(peer);
        }
    }
}
