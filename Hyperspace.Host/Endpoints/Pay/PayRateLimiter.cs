using System.Net;
using System.Threading.RateLimiting;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Host.Endpoints.Pay;

/// <summary>Limits the request rate per IP address and the total number of concurrent requests. Requests over a limit are rejected, not queued.</summary>
/// <param name="requestsPerSecond">The requests per second allowed for each IP address (each /64 for IPv6). The burst size is ten times this value.</param>
/// <param name="maxConcurrentRequests">The maximum number of concurrent requests from all addresses.</param>
internal sealed class PayRateLimiter(int requestsPerSecond, int maxConcurrentRequests) : IAsyncDisposable
{
    private readonly ConcurrencyLimiter _concurrencyLimiter = new(new ConcurrencyLimiterOptions { PermitLimit = maxConcurrentRequests, QueueLimit = 0 });

    private readonly PartitionedRateLimiter<IPAddress> _addressLimiter = PartitionedRateLimiter.Create<IPAddress, object>(address =>
        RateLimitPartition.GetTokenBucketLimiter<object>(IpGroup.From(address), _ => new TokenBucketRateLimiterOptions
        {
            TokenLimit = 10 * requestsPerSecond,
            TokensPerPeriod = requestsPerSecond,
            ReplenishmentPeriod = TimeSpan.FromSeconds(1),
            QueueLimit = 0,
        })
    );

    /// <summary>Tries to admit a request. An admitted request counts toward the concurrency limit until the returned lease is disposed.</summary>
    public RateLimitLease AttemptAcquire(IPAddress? from)
    {
        var addressLease = _addressLimiter.AttemptAcquire(from ?? IPAddress.None);
        return addressLease.IsAcquired ? _concurrencyLimiter.AttemptAcquire() : addressLease;
    }

    /// <summary>Tries to admit a request that a follower has already counted against its address's rate.</summary>
    public RateLimitLease AttemptAcquireForwarded() => _concurrencyLimiter.AttemptAcquire();

    public async ValueTask DisposeAsync()
    {
        await _addressLimiter.DisposeAsync();
        await _concurrencyLimiter.DisposeAsync();
    }
}
