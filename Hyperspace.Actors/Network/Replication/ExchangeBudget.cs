using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Replication;

/// <summary>A token bucket of bytes or requests that starts full and refills in one day. This type is not thread-safe.</summary>
internal sealed class ExchangeBudget(double perDay)
{
    private readonly TokenBucket _bucket = new(perDay, TimeSpan.FromDays(1));

    /// <summary>Returns the estimated overhead of one index read or publication, in bytes. The records themselves are not included.</summary>
    public static int GetRequestBytes(ISwitch network) =>
        network.ConnectedPeers.Count < ExchangeLimits.SmallNetworkPeers ? ExchangeLimits.SmallNetworkRequestBytes : ExchangeLimits.RequestBytes;

    /// <summary>Returns <see cref="ExchangeLimits.InitialBackoff"/> after a number of doublings, up to a maximum.</summary>
    public static TimeSpan GetBackoff(int doublings, TimeSpan max) => ExponentialBackoff.GetDelay(ExchangeLimits.InitialBackoff, doublings, max);

    /// <summary>
    /// Returns whether the budget allows a request. Repeated requests can use only half of the budget, because the other half is reserved for first
    /// requests.
    /// </summary>
    public bool Allows(bool isRepeat, DateTimeOffset now) => _bucket.GetUsage(now) < (isRepeat ? 0.5 : 1);

    /// <summary>Returns whether the remaining budget covers an amount.</summary>
    public bool Covers(long amount, DateTimeOffset now) => _bucket.Covers(amount, now);

    /// <summary>Charges an amount, even beyond the budget. A negative value is a refund.</summary>
    public void Spend(long amount, DateTimeOffset now) => _bucket.Spend(amount, now);
}
