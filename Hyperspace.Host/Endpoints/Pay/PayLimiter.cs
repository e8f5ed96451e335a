using System.Net;
using System.Threading.RateLimiting;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Host.Endpoints.Pay;

/// <summary>Limits the request rate per IP address and the total number of concurrent requests. Requests over a limit are rejected, not queued.</summary>
/// <param name="perSecond">The requests per second allowed for each IP address (each /64 for IPv6). The burst size is ten times this value.</param>
/// <param name="atOnce">The maximum number of concurrent requests from all addresses.</param>
internal sealed class PayLimiter(int perSecond, int atOnce) : IAsyncDisposable
{
    private readonly ConcurrencyLimiter _all = new(new ConcurrencyLimiterOptions { PermitLimit = atOnce, QueueLimit = 0 });

    private readonly PartitionedRateLimiter<IPAddress> _each = PartitionedRateLimiter.Create<IPAddress, object>(address =>
        RateLimitPartition.GetTokenBucketLimiter<object>(IpGroup.Of(address), _ => new TokenBucketRateLimiterOptions
        {
            TokenLimit = 10 * perSecond,
            TokensPerPeriod = perSecond,
            ReplenishmentPeriod = TimeSpan.FromSeconds(1),
            QueueLimit = 0,
        })
    );

    /// <summary>Tries to admit a request. An acquired lease holds a concurrency slot until it is disposed.</summary>
    public RateLimitLease Admit(IPAddress? from)
    {
        var each = _each.AttemptAcquire(from ?? IPAddress.None);
        return each.IsAcquired ? _all.AttemptAcquire() : each;
    }

    public async ValueTask DisposeAsync()
    {
        await _each.DisposeAsync();
        await _all.DisposeAsync();
    }
}
