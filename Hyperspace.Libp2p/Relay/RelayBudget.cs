using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// Tracks and throttles the bytes that a relay forwards for strangers per UTC day. A circuit is charged to the network of the peer that opened it. An
/// attacker therefore cannot use up another peer's share by dialing that peer, or get a larger share by creating peer ids. The caller supplies the time.
/// This type is not thread-safe.
/// </summary>
/// <param name="bytesPerDay">The daily budget, in bytes.</param>
internal sealed class RelayBudget(long bytesPerDay)
{
    private const int MaxAccounts = 8192;
    private const int IPv6SiteBytes = 6;
    private static readonly TimeSpan Burst = TimeSpan.FromSeconds(1);

    private readonly Dictionary<IPAddress, Account> _accounts = [];
    private readonly Account _total = new(RelayServiceLimits.BytesPerSecond);
    private DateTime _day;

    private long Share => bytesPerDay / RelayServiceLimits.BudgetShares;

    /// <summary>
    /// Returns whether a new circuit may run without a limit. The last 10% of the budget and of each network's share is reserved, so that open circuits can
    /// finish their transfers.
    /// </summary>
    public bool CanOpen(IPAddress source, DateTimeOffset now) =>
        Find(source, now) is { } account && account.Spent < Share - (Share / 10) && _total.Spent < bytesPerDay - (bytesPerDay / 10);

    /// <summary>
    /// Charges bytes to the budget. Returns how long to wait before forwarding them, or null if they exceed the budget or the source's share.
    /// </summary>
    public TimeSpan? Charge(IPAddress source, int bytes, DateTimeOffset now)
    {
        if (Find(source, now) is not { } account || account.Spent + bytes > Share || _total.Spent + bytes > bytesPerDay)
        {
            return null;
        }

        _accounts[GetSite(source)] = account;
        account.Spent += bytes;
        _total.Spent += bytes;
        var own = account.Pace(bytes, now);
        var shared = Pace(bytes, now);
        return own > shared ? own : shared;
    }

    /// <summary>Returns how long to wait before forwarding bytes that count toward the total rate but are not charged.</summary>
    public TimeSpan Pace(int bytes, DateTimeOffset now) => _total.Pace(bytes, now);

    private Account? Find(IPAddress source, DateTimeOffset now)
    {
        if (now.UtcDateTime.Date != _day)
        {
            _day = now.UtcDateTime.Date;
            _accounts.Clear();
            _total.Spent = 0;
        }

        return _accounts.GetValueOrDefault(GetSite(source)) ?? (_accounts.Count < MaxAccounts ? new Account(RelayServiceLimits.BytesPerSecondPerIp) : null);
    }

    // One subscriber often has a whole IPv6 /48.
    private static IPAddress GetSite(IPAddress ip)
    {
        if (ip.AddressFamily != AddressFamily.InterNetworkV6)
        {
            return ip;
        }

        var bytes = ip.GetAddressBytes();
        bytes.AsSpan(IPv6SiteBytes).Clear();
        return new IPAddress(bytes);
    }

    private sealed class Account(int bytesPerSecond)
    {
        private readonly TokenBucket _rate = new(bytesPerSecond * Burst.TotalSeconds, Burst);

        public long Spent { get; set; }

        public TimeSpan Pace(int bytes, DateTimeOffset now)
        {
            _rate.Spend(bytes, now);
            return Math.Max(0, _rate.GetUsage(now) - 1) * Burst;
        }
    }
}
