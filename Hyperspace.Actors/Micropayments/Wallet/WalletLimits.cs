namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>The limits on token transfers and debt payments.</summary>
internal static class WalletLimits
{
    /// <summary>Maximum number of transfers that are pending or that a creditor has not acknowledged. Each is retried until it finishes.</summary>
    public const int MaxUnfinishedTransfers = 256;

    /// <summary>Number of transfers that are retained. The oldest finished transfer is dropped first.</summary>
    public const int MaxRetainedTransfers = 1000;

    /// <summary>Maximum number of payment notices that are verified for one debtor in a minute. Each notice costs requests to the chain's node.</summary>
    public const int MaxNoticesPerMinute = 20;

    /// <summary>Maximum number of payment notices that are verified for all strangers together in a minute. A debtor repeats a refused notice.</summary>
    public const int MaxStrangerNoticesPerMinute = 120;

    /// <summary>Time after which a transfer that has not reached the chain fails.</summary>
    public static readonly TimeSpan TransferLifetime = TimeSpan.FromMinutes(10);

    /// <summary>Time for which a debtor can pay to a quoted address, even if the creditor has replaced that address.</summary>
    public static readonly TimeSpan QuoteLifetime = TimeSpan.FromDays(1);
}
