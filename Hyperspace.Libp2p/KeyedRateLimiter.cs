namespace Hyperspace.Libp2p;

/// <summary>
/// A rate limiter with one token bucket per key. The burst size equals the limit. When the maximum number of keys is reached, buckets that have fully
/// refilled are evicted to make room. If no bucket can be evicted, requests for new keys are rejected. This type is not thread-safe.
/// </summary>
/// <param name="limit">The number of requests per key and period.</param>
/// <param name="maxKeys">The maximum number of keys to track.</param>
/// <param name="period">The period, or null for one minute.</param>
public sealed class KeyedRateLimiter<TKey>(int limit, int maxKeys, TimeSpan? period = null)
    where TKey : notnull
{
    private readonly Dictionary<TKey, TokenBucket> _buckets = [];

    /// <summary>The number of tracked keys.</summary>
    public int Count => _buckets.Count;

    /// <summary>Takes one token for the key. Returns false if the request exceeds the limit.</summary>
    public bool TryTake(TKey key, DateTimeOffset now)
    {
        if (!_buckets.TryGetValue(key, out var bucket) && (Count < maxKeys || TryEvictFullBuckets(now)))
        {
            _buckets.Add(key, bucket = new(limit, period ?? TimeSpan.FromMinutes(1)));
        }

        return bucket?.TryTake(now) ?? false;
    }

    private bool TryEvictFullBuckets(DateTimeOffset now)
    {
        foreach (var (key, _) in _buckets.Where(entry => entry.Value.GetUsage(now) == 0))
        {
            _buckets.Remove(key);
        }

        return Count < maxKeys;
    }
}
