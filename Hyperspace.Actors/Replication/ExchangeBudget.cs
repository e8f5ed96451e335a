using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Replication;

/// <summary>A token bucket that holds one day's bytes. Half of it is reserved for the first request about a subject. This type is not thread-safe.</summary>
internal sealed class ExchangeBudget(double bytesPerDay)
{
    private double _spent;
    private DateTimeOffset _spentAt;

    /// <summary>Returns the estimated cost of an index read or publication without its records, in bytes.</summary>
    public static int GetRequestBytes(ISwitch network) =>
        network.ConnectedPeers.Count < ExchangeLimits.SmallNetworkPeers ? ExchangeLimits.SmallNetworkRequestBytes : ExchangeLimits.RequestBytes;

    /// <summary>Returns whether any bytes are left. A repeated request cannot use the reserved half.</summary>
    public bool Allows(bool isRepeat, DateTimeOffset now) => GetSpent(now) < (isRepeat ? bytesPerDay / 2 : bytesPerDay);

    /// <summary>Charges bytes, even beyond the budget. A negative value is a refund.</summary>
    public void Spend(long bytes, DateTimeOffset now) => (_spent, _spentAt) = (Math.Max(0, GetSpent(now) + bytes), now);

    private double GetSpent(DateTimeOffset now) => Math.Max(0, _spent - (Math.Max(0, (now - _spentAt).TotalDays) * bytesPerDay));
}
