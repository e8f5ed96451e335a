using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Quotas;

/// <summary>The leased totals of the daily quotas on one UTC day. Each change is persisted as a whole state. This type is immutable and does no I/O.</summary>
internal sealed record QuotaState(
    int Day,
    ulong SpendingMicro = 0,
    ulong StrangerCreditMicro = 0,
    ulong StrangerCalls = 0,
    ulong StrangerJournalBytes = 0,
    ulong RelayGas = 0
)
{
    /// <summary>The journal format of the state (<c>quotas_journal.proto</c>).</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<QuotaState, Journal.QuotaTotals>("quota-totals:1")
            .Map<RefundAllowance, Journal.RefundAllowanceUsed>("refund-allowance:1")
            .Map<QuotaSnapshot, Journal.QuotasSnapshot>("quotas-snapshot:1");

    /// <summary>Returns the UTC day of a time, in days since the Unix epoch.</summary>
    public static int GetDay(DateTimeOffset time) => (int)(time.ToUnixTimeSeconds() / TimeSpan.SecondsPerDay);

    /// <summary>Returns the time at which a day ends.</summary>
    public static DateTimeOffset GetEnd(int day) => DateTimeOffset.UnixEpoch.AddDays(day + 1);

    /// <summary>Returns the leased total of a quota.</summary>
    public ulong GetUsed(QuotaKind kind) =>
        kind switch
        {
            QuotaKind.Spending => SpendingMicro,
            QuotaKind.StrangerCredit => StrangerCreditMicro,
            QuotaKind.StrangerJournal => StrangerJournalBytes,
            QuotaKind.RelayGas => RelayGas,
            _ => StrangerCalls,
        };

    /// <summary>Returns the state as of the given time. The totals reset when a new day starts, but not when the clock is set back.</summary>
    public QuotaState At(DateTimeOffset now)
    {
        var today = GetDay(now);
        return today > Day ? new QuotaState(today) : this with { Day = today };
    }

    /// <summary>Returns the state after a lease, and the lease. The total never exceeds <paramref name="limit"/>.</summary>
    public (QuotaState State, QuotaLease Lease) Decide(QuotaCommands.Lease lease, ulong limit)
    {
        var used = GetUsed(lease.Kind);
        var remaining = limit - Math.Min(used, limit);
        var units = remaining < lease.MinUnits ? 0 : Math.Min(lease.MaxUnits, remaining);
        return (WithUsed(lease.Kind, used + units), new QuotaLease(Day, units, used + units));
    }

    /// <summary>Returns the state after a correction. A lease from an earlier day has expired, so returning it changes nothing.</summary>
    public QuotaState Decide(QuotaCommands.Adjust adjust)
    {
        if (adjust.Day is { } leaseDay && leaseDay != Day)
        {
            return this;
        }

        var adjusted = (Int128)GetUsed(adjust.Kind) + adjust.Units;
        return WithUsed(adjust.Kind, (ulong)Int128.Max(adjusted, 0));
    }

    private QuotaState WithUsed(QuotaKind kind, ulong used) =>
        kind switch
        {
            QuotaKind.Spending => this with { SpendingMicro = used },
            QuotaKind.StrangerCredit => this with { StrangerCreditMicro = used },
            QuotaKind.StrangerJournal => this with { StrangerJournalBytes = used },
            QuotaKind.RelayGas => this with { RelayGas = used },
            _ => this with { StrangerCalls = used },
        };
}
