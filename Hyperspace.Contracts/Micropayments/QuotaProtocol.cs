namespace Hyperspace.Contracts.Micropayments;

/// <summary>A limit that applies to the whole peer and resets at midnight UTC.</summary>
public enum QuotaKind
{
    /// <summary>The amount that this peer pays, in micro-units.</summary>
    Spending,

    /// <summary>The total that strangers pay this peer on credit, in micro-units.</summary>
    StrangerCredit,

    /// <summary>The total number of free calls that strangers make to this peer.</summary>
    StrangerCalls,

    /// <summary>The estimated total number of bytes that strangers' credit channels add to the payments journal without paying.</summary>
    StrangerJournal,

    /// <summary>The estimated total gas of the escrow transactions that this peer relays for strangers.</summary>
    RelayGas,
}

/// <summary>Commands for the daily quotas. No command changes a limit: limits are set only at startup.</summary>
public static class QuotaCommands
{
    /// <summary>Gets today's usage. Replies with <see cref="QuotaUsage"/> or a <see cref="Refusal"/>.</summary>
    public sealed record Get;

    /// <summary>Leases part of today's quota to a process. Replies with <see cref="QuotaLease"/> after the lease is persisted, or with a refusal.</summary>
    /// <param name="Kind">The quota.</param>
    /// <param name="MinUnits">The minimum size of the lease. Nothing is leased if less remains.</param>
    /// <param name="MaxUnits">The preferred size of the lease.</param>
    public sealed record Lease(QuotaKind Kind, ulong MinUnits, ulong MaxUnits);

    /// <summary>Corrects the usage, regardless of the limit. No reply is sent.</summary>
    /// <param name="Kind">The quota.</param>
    /// <param name="Units">The change in usage, which is negative for a refund or the unused part of a lease.</param>
    /// <param name="Day">The day on which the returned lease was granted, or null to correct the current day.</param>
    public sealed record Adjust(QuotaKind Kind, long Units, int? Day);
}

/// <summary>The part of a daily quota that a process may use without asking again.</summary>
/// <param name="Day">The UTC day of the lease, in days since the Unix epoch.</param>
/// <param name="Units">The size of the lease, or zero if too little of the quota remains.</param>
/// <param name="UsedUnits">The total of all leases on that day.</param>
public sealed record QuotaLease(int Day, ulong Units, ulong UsedUnits);

/// <summary>The usage and limit of one daily quota, in the unit of its <see cref="QuotaKind"/>.</summary>
public sealed record QuotaView(ulong Used, ulong Limit);

/// <summary>Today's usage of the daily quotas.</summary>
/// <param name="Spending">The usage of <see cref="QuotaKind.Spending"/>.</param>
/// <param name="StrangerCredit">The usage of <see cref="QuotaKind.StrangerCredit"/>.</param>
/// <param name="StrangerCalls">The usage of <see cref="QuotaKind.StrangerCalls"/>.</param>
/// <param name="ResetsAt">The next midnight UTC.</param>
public sealed record QuotaUsage(QuotaView Spending, QuotaView StrangerCredit, QuotaView StrangerCalls, DateTimeOffset ResetsAt);
