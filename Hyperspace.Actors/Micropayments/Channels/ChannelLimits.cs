namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The limits on payment channels. The limits prevent one party from exhausting the other's resources or blocking it indefinitely.</summary>
internal static class ChannelLimits
{
    /// <summary>
    /// The maximum number of channels, counted separately for outgoing and incoming channels. The limit exists because each channel adds an entry to a journal
    /// that is replayed in full at startup.
    /// </summary>
    public const int MaxChannels = 10_000;

    /// <summary>
    /// The maximum number of open channels per payer. A payer needs one per currency, and temporarily more while channels with a used-up deposit are closing.
    /// </summary>
    public const int MaxChannelsPerPayer = 16;

    /// <summary>The maximum length of a request ID, in characters.</summary>
    public const int MaxRequestIdLength = 128;

    /// <summary>The maximum length of a payment memo, in characters.</summary>
    public const int MaxMemoLength = 256;

    /// <summary>The maximum number of payments per channel that can queue behind in-flight vouchers. Further payments fail with RATE_LIMITED.</summary>
    public const int MaxWaiting = 4096;

    /// <summary>
    /// The maximum number of unpaid requests that a payer can cancel (void) between two vouchers. The limit exists because each voided request adds an event to
    /// the payee's journal.
    /// </summary>
    public const int MaxVoidedPerVoucher = 1000;

    /// <summary>
    /// The maximum number of refunds that a payer can get within <see cref="RefundWindow"/>. A refund counts toward this limit only if the payer's total
    /// refunds exceed its total spending on served calls.
    /// </summary>
    public const int RefundsPerWindow = 20;

    /// <summary>The time window for <see cref="RefundsPerWindow"/>.</summary>
    public static readonly TimeSpan RefundWindow = TimeSpan.FromDays(1);

    /// <summary>
    /// The maximum number of pending refunds per payee that the channel actor keeps asking about, even after a restart. For any further refunds, only the
    /// session that paid asks the payee.
    /// </summary>
    public const int MaxAwaitedRefunds = 256;

    /// <summary>
    /// The maximum number of recently paid calls whose status the payer checks after a restart. These calls may still have been running when the payer stopped.
    /// </summary>
    public const int MaxLastPaid = 16;

    /// <summary>The maximum number of calls that a payer asks about in one request when it reconciles its records with the payee's.</summary>
    public const int MaxRequestsQueried = 128;

    /// <summary>The maximum number of channels that a payee lists in one response when a payer reconciles its records.</summary>
    public const int MaxChannelsReported = 64;

    /// <summary>The maximum number of streams per channel that can wait for vouchers. Further streams fail with RATE_LIMITED.</summary>
    public const int MaxWaitingStreams = 256;

    /// <summary>The minimum number of writes between snapshots.</summary>
    public const int SnapshotEvery = 500;

    /// <summary>The delay before a close request is retried when the closing transaction is not yet final on chain.</summary>
    public static readonly TimeSpan CloseRetryDelay = TimeSpan.FromSeconds(15);

    /// <summary>The timeout for chain queries.</summary>
    public static readonly TimeSpan ChainTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The timeout for requests between channel actors.</summary>
    public static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(10);
}

/// <summary>The timeouts and retry delays that a payer uses.</summary>
internal sealed record PayerTimeouts
{
    /// <summary>The maximum time that a payment can wait in the queue before it is rejected.</summary>
    public TimeSpan QueueTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The time to wait for a stream to end before querying the payee. This value is longer than the maximum stream duration.</summary>
    public TimeSpan StreamTimeout { get; init; } = TimeSpan.FromMinutes(11);

    /// <summary>The time to wait for a sent voucher to be accepted or rejected before asking the payee for its status.</summary>
    public TimeSpan InFlightTimeout { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>The timeout for channel.open and channel.status calls.</summary>
    public TimeSpan CallTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The delay before the first retry of a request to the payee. The delay doubles with each retry, up to <see cref="MaxBackoff"/>.</summary>
    public TimeSpan MinBackoff { get; init; } = TimeSpan.FromMilliseconds(250);

    /// <summary>The maximum delay between retries of a request to the payee.</summary>
    public TimeSpan MaxBackoff { get; init; } = TimeSpan.FromSeconds(30);
}
