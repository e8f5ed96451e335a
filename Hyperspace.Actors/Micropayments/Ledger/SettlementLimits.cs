namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>The limits on publishing, delivering and fetching settlements.</summary>
internal static class SettlementLimits
{
    /// <summary>The number of this peer's latest public settlement records that are delivered again after a restart.</summary>
    public const int MaxRecentRecords = 16;

    /// <summary>
    /// The number of an author's rounds that its ledger peers store. A round's slot is its start time in seconds modulo this number, which is prime so that
    /// the rounds spread over all slots.
    /// </summary>
    public const int IndexSlots = 17;

    /// <summary>The maximum number of counterparties with undelivered settlements. The counterparty that has waited longest is dropped first.</summary>
    public const int MaxPendingCounterparties = 4096;

    /// <summary>The maximum number of undelivered settlements for one counterparty. The oldest is dropped first.</summary>
    public const int MaxPendingPerCounterparty = 16;

    /// <summary>The maximum number of concurrent deliveries.</summary>
    public const int MaxConcurrentRequests = 8;

    /// <summary>The maximum number of settlements that are accepted from one stranger in a minute.</summary>
    public const int MaxReceivedPerMinute = 32;

    /// <summary>The maximum number of strangers whose settlements are accepted in a minute.</summary>
    public const int MaxSendersPerMinute = 1024;

    /// <summary>The maximum number of counterparties whose missing settlements are fetched in a minute.</summary>
    public const int MaxFetchedPerMinute = 8;

    /// <summary>The timeout of one delivery, or of a read from ledger peers.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(10);
}
