namespace Hyperspace.Libp2p;

/// <summary>
/// A rate limiter with one token bucket per key. The burst size equals the per-minute rate. When the maximum number of keys is reached, buckets that have fully
/// refilled are evicted to make room. If no bucket can be evicted, requests for new keys are rejected. This type is not thread-safe.
/// </summary>
/// <param name="perMinute">The maximum number of requests per key per minute.</param>
/// <param name="maxKeys">The maximum number of keys to track.</param>
public sealed class KeyedRateLimiter<TKey>(int perMinute, int maxKeys)
    where TKey : notnull
{
    private readonly Dictionary<TKey, (double Tokens, DateTimeOffset At)> _buckets = [];

    /// <summary>The number of tracked keys.</summary>
    public int Count => _buckets.Count;

    /// <summary>Takes one token for the key. Returns false if the request exceeds the limit.</summary>
    public bool TryTake(TKey key, DateTimeOffset now)
    {
        if (!_buckets.TryGetValue(key, out var bucket))
        {
            if (_buckets.Count >= maxKeys)
            {
                EvictFullBuckets(now);
            }

            if (_buckets.Count >= maxKeys)
            {
                return false;
            }

            bucket = (perMinute, now);
        }

        var tokens = GetAvailableTokens(bucket, now);
        _buckets[key] = (tokens < 1 ? tokens : tokens - 1, now);
        return tokens >= 1;
    }

    private double GetAvailableTokens((double Tokens, DateTimeOffset At) bucket, DateTimeOffset now) =>
        Math.Min(perMinute, bucket.Tokens + Math.Max(0, (now - bucket.At).TotalMinutes) * perMinute);

    private void EvictFullBuckets(DateTimeOffset now)
    {
        foreach (var (key, bucket) in _buckets)
        {
            if (GetAvailableTokens(bucket, now) >= perMinute)
            {
                _buckets.Remove(key);
            }
        }
    }
}
