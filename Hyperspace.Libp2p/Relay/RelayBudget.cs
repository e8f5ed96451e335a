using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// Tracks and throttles the bytes that a relay forwards for strangers per UTC day. A circuit is charged to the network of the peer that opened it. An
/// attacker therefore cannot use up another peer's share by dialing that peer, or get a larger share by creating peer ids. The caller supplies the time.
/// This type is not thread-safe.
/// </summary>
/// <param name="bytesPerDay">The daily budget, in bytes.</param>
/// <param name="total">The bytes of all networks, which can outlive the process.</param>
internal sealed class RelayBudget(long bytesPerDay, DailyBytes total)
{
    private const int MaxAccounts = 8192;
    private const int IPv6SiteBytes = 6;
    private static readonly TimeSpan Burst = TimeSpan.FromSeconds(1);

    private readonly Dictionary<IPAddress, Account> _accounts = [];
    private readonly TokenBucket _totalRate = new(RelayServiceLimits.BytesPerSecond * Burst.TotalSeconds, Burst);
    private DateTime _day;

    private long Share => bytesPerDay / RelayServiceLimits.BudgetShares;

    private long DataShare => Share - (Share / 10);

    // The data that is in flight when a share ends is sent again, and must not use up the reserve.
    private long Reserve => Math.Clamp(2 * SwitchLimits.MaxCircuitWindow, Share / 10, 2 * Share);

    /// <summary>Returns whether nothing more is forwarded for anyone today.</summary>
    public bool IsSpent(DateTimeOffset now) => total.Get(now) >= bytesPerDay;

    /// <summary>
    /// Returns whether a circuit may run without a limit. At least the last 10% of the budget and of each network's share is a reserve for control
    /// messages, so that peers can still meet and be refunded.
    /// </summary>
    public bool AllowsUnlimited(IPAddress source, DateTimeOffset now) => GetAllowance(source, now).Bytes > 0;

    /// <summary>Returns the bytes that a source can spend before it reaches a reserve.</summary>
    public RelayAllowance GetAllowance(IPAddress source, DateTimeOffset now)
    {
        if (Find(source, now) is not { } account)
        {
            return new(Bytes: 0, Share: 0);
        }

        var own = Math.Max(0, DataShare - account.Spent);
        var shared = Math.Max(0, bytesPerDay - Math.Max(bytesPerDay / 10, Reserve) - total.Get(now));
        return own < shared ? new(own, Share) : new(shared, Share: 0);
    }

    /// <summary>
    /// Charges bytes to the budget. Returns how long to wait before forwarding them, or null if they exceed the budget or the source's share. The source then
    /// gets nothing more today.
    /// </summary>
    public TimeSpan? Charge(IPAddress source, long bytes, DateTimeOffset now)
    {
        if (Find(source, now) is not { } account)
        {
            return null;
        }

        _accounts[GetSite(source)] = account;
        account.Spent += bytes;
        if (account.Spent > DataShare + Reserve || !total.Spend(bytes, bytesPerDay, now))
        {
            return null;
        }

        account.Rate.Spend(bytes, now);
        _totalRate.Spend(bytes, now);
        var usage = Math.Max(account.Rate.GetUsage(now), _totalRate.GetUsage(now));
        return Math.Max(0, usage - 1) * Burst;
    }

    private Account? Find(IPAddress source, DateTimeOffset now)
    {
        if (now.UtcDateTime.Date != _day)
        {
            _day = now.UtcDateTime.Date;
            _accounts.Clear();
        }

        return _accounts.GetValueOrDefault(GetSite(source)) ?? (_accounts.Count < MaxAccounts ? new Account() : null);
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

    private sealed class Account
    {
        public TokenBucket Rate { get; } = new(RelayServiceLimits.BytesPerSecondPerIp * Burst.TotalSeconds, Burst);

        public long Spent { get; set; }
    }
}
