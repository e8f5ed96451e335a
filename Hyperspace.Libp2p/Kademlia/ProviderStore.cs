using Hyperspace.Libp2p.ContentRouting;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// Stores provider records. The store limits the number of keys, the providers per key and the keys per provider. When there are too many keys, those farthest
/// from this peer's key are evicted. When one key or one provider has too many records, its oldest record is evicted. The caller supplies the time. This type
/// is not thread-safe.
/// </summary>
internal sealed class ProviderStore(DhtKey self, int maxKeys, int maxProvidersPerKey, int maxKeysPerProvider, TimeSpan timeToLive)
{
    private readonly Dictionary<DhtKey, Dictionary<PeerId, Entry>> _byKey = [];
    private readonly SortedSet<DhtKey> _byDistance = [];
    private readonly Dictionary<PeerId, Dictionary<DhtKey, DateTimeOffset>> _keysByProvider = [];

    /// <summary>The number of keys that have providers.</summary>
    public int Count => _byKey.Count;

    /// <summary>Adds or refreshes a provider record.</summary>
    public void Add(ReadOnlySpan<byte> key, PeerAddresses provider, DateTimeOffset now)
    {
        var distance = DhtKey.From(key).DistanceTo(self);
        _byDistance.Add(distance);
        var providers = GetOrAdd(_byKey, distance);
        providers[provider.Peer] = new Entry(provider, now);
        var keys = GetOrAdd(_keysByProvider, provider.Peer);
        keys[distance] = now;
        if (keys.Count > maxKeysPerProvider)
        {
            Remove(keys.MinBy(k => k.Value).Key, provider.Peer);
        }

        if (providers.Count > maxProvidersPerKey)
        {
            Remove(distance, providers.MinBy(p => p.Value.AddedAt).Key);
        }

        while (_byKey.Count > maxKeys)
        {
            var farthest = _byDistance.Max;
            foreach (var peer in _byKey[farthest].Keys.ToList())
            {
                Remove(farthest, peer);
            }
        }
    }

    /// <summary>Returns the unexpired providers of a key, newest first.</summary>
    public IReadOnlyList<PeerAddresses> Get(ReadOnlySpan<byte> key, DateTimeOffset now)
    {
        if (!_byKey.TryGetValue(DhtKey.From(key).DistanceTo(self), out var providers))
        {
            return [];
        }

        var unexpired = providers.Values.Where(entry => now - entry.AddedAt < timeToLive);
        return [.. unexpired.OrderByDescending(entry => entry.AddedAt).Select(entry => entry.Provider)];
    }

    /// <summary>Removes expired provider records.</summary>
    public void Expire(DateTimeOffset now)
    {
        var expired =
            from key in _byKey
            from provider in key.Value
            where now - provider.Value.AddedAt >= timeToLive
            select (Distance: key.Key, Peer: provider.Key);
        foreach (var (distance, peer) in expired.ToList())
        {
            Remove(distance, peer);
        }
    }

    private static Dictionary<TInner, TValue> GetOrAdd<TKey, TInner, TValue>(Dictionary<TKey, Dictionary<TInner, TValue>> outer, TKey key)
        where TKey : notnull
        where TInner : notnull
    {
        if (!outer.TryGetValue(key, out var inner))
        {
            inner = [];
            outer[key] = inner;
        }

        return inner;
    }

    private void Remove(DhtKey distance, PeerId provider)
    {
        var providers = _byKey.GetValueOrDefault(distance);
        providers?.Remove(provider);
        if (providers is { Count: 0 })
        {
            _byKey.Remove(distance);
            _byDistance.Remove(distance);
        }

        var keys = _keysByProvider.GetValueOrDefault(provider);
        keys?.Remove(distance);
        if (keys is { Count: 0 })
        {
            _keysByProvider.Remove(provider);
        }
    }

    private readonly record struct Entry(PeerAddresses Provider, DateTimeOffset AddedAt);
}
