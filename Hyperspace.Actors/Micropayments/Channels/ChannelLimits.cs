using Hyperspace.Actors.Micropayments.Chain;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The limits on payment channels. The limits prevent one party from exhausting the other's resources or blocking it indefinitely.</summary>
internal static class ChannelLimits
{
    /// <summary>The maximum number of streams of tools and models that this peer serves concurrently.</summary>
    public const int MaxStreams = 256;

    /// <summary>The time that a stream waits for its next voucher. The tool is paused during the wait.</summary>
    public static readonly TimeSpan VoucherTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The maximum number of payees, and of open incoming funded channels. Strangers can open one only while fewer than half are in use. Their credit
    /// channels are limited per day instead, by <see cref="StrangerJournalBytes"/>.
    /// </summary>
    public const int MaxChannels = 10_000;

    /// <summary>
    /// The maximum number of open channels per payer. A payer normally needs one per currency. It briefly needs more when a channel's deposit is used up,
    /// because the old channel takes time to close.
    /// </summary>
    public const int MaxChannelsPerPayer = 16;

    /// <summary>
    /// The limit on one stranger's deposits plus debt, as a multiple of the daily credit allowance. Deposits do not reserve any of the allowance. They are
    /// limited because they become fully usable if the stranger is trusted later.
    /// </summary>
    public const int StrangerDebtDays = 10;

    /// <summary>The lower bound of the limit that <see cref="StrangerDebtDays"/> defines, in micro-units.</summary>
    public const ulong MinStrangerDebtMicro = 10_000_000;

    /// <summary>
    /// The daily limit on the journal bytes of all strangers' events that pay nothing: openings, top-ups, refunds and voided requests. Payments do not count.
    /// The limit is multiplied by the daily credit allowance in whole USDC, if that allowance exceeds 1 USDC.
    /// </summary>
    public const ulong StrangerJournalBytes = 2_000_000;

    /// <summary>The maximum length of a request ID, in characters.</summary>
    public const int MaxRequestIdLength = 128;

    /// <summary>The maximum length of a payment memo, in characters.</summary>
    public const int MaxMemoLength = 256;

    /// <summary>
    /// The maximum number of payments per channel that can wait for earlier vouchers to be confirmed. Further payments fail with RATE_LIMITED.
    /// </summary>
    public const int MaxWaiting = 4096;

    /// <summary>
    /// The maximum number of unpaid requests that a payer can void (mark as never to be paid) between one voucher and the next. The limit exists because each
    /// voided request adds an event to the payee's journal.
    /// </summary>
    public const int MaxVoidedPerVoucher = 1000;

    /// <summary>
    /// The number of results that a buyer can claim as lost per <see cref="RefundWindow"/>. Beyond that, the result is sent instead of a refund.
    /// </summary>
    public const int RefundsPerWindow = 20;

    /// <summary>The maximum number of stored refund allowances. The least used is forgotten, so new identities take nothing from another buyer.</summary>
    public const int MaxRefundAllowances = 2048;

    /// <summary>The time that a payer allows for the download of a result that replaces a refund.</summary>
    public static readonly TimeSpan LostResultTimeout = TimeSpan.FromMinutes(5);

    /// <summary>The smallest part of a refund that a claim of a lost result counts as.</summary>
    public const double MinRefundWeight = 0.125;

    /// <summary>The amount from which a claim of a lost result counts as a whole refund, in micro-units. A smaller claim counts in proportion.</summary>
    public const ulong FullClaimMicro = 50_000;

    /// <summary>The ratio of a stranger's spending from a deposit to the refunds that it can claim. Beyond that, it gets the stored result.</summary>
    public const ulong SpendingPerEarnedClaim = 10;

    /// <summary>The maximum number of results that a payee remembers as never sent.</summary>
    public const int MaxUnsentResults = 10_000;

    /// <summary>The time after a start at which a payer looks for calls that its last stop interrupted.</summary>
    public static readonly TimeSpan LostCallCheckDelay = TimeSpan.FromSeconds(10);

    /// <summary>The maximum number of lost calls, and of sessions that may have calls in flight, that a payer tracks for one payee.</summary>
    public const int MaxLostCalls = 2048;

    /// <summary>The maximum number of a broken stream's tokens that are refunded as lost in transit. The payee cannot verify the loss.</summary>
    public const int MaxRefundedTokens = 512;

    /// <summary>The time window for <see cref="RefundsPerWindow"/>.</summary>
    public static readonly TimeSpan RefundWindow = Quotas.RefundAllowance.Window;

    /// <summary>
    /// The maximum number of pending refunds that the payer's channel actor tracks for one payee. The actor polls the payee for these refunds, even after a
    /// restart. Any further refund is tracked only by the session that paid for the call.
    /// </summary>
    public const int MaxAwaitedRefunds = 256;

    /// <summary>The maximum number of consecutive times that a payer postpones closing a channel because a refund query failed.</summary>
    public const int MaxPostponedCloses = 8;

    /// <summary>
    /// The maximum number of recently paid calls that the payer asks the payee about after a restart. The payer asks because these calls may still have been
    /// running when it stopped.
    /// </summary>
    public const int MaxLastPaid = 16;

    /// <summary>The number of requests that a payee retains beyond the retention period, so that a returning payer can still query its last calls.</summary>
    public const int MinRetainedRequests = 256;

    /// <summary>The maximum number of calls that a payer can ask about in one request, when it checks its payment records against the payee's.</summary>
    public const int MaxRequestsQueried = 128;

    /// <summary>The maximum number of channels that a payee lists in one response, when a payer checks its payment records against the payee's.</summary>
    public const int MaxChannelsReported = 64;

    /// <summary>The number of channels that one query states. A payer states its latest channels when a payee connects, and all for doctor.</summary>
    public const int MaxStatements = 16;

    /// <summary>The minimum time between two automatic reconciliations with a payee behind a public relay.</summary>
    public static readonly TimeSpan RelayedReconciliationInterval = TimeSpan.FromHours(1);

    /// <summary>The maximum number of channels that one transaction claims. Public facilitators reject larger batches.</summary>
    public const int MaxClaimsPerTransaction = 25;

    /// <summary>The maximum size of a request to relay a transaction, in bytes.</summary>
    public const int MaxRelayBytes = 16 * 1024;

    /// <summary>The minimum amount that a transaction must move for this peer to pay its gas on behalf of another peer, in micro-units.</summary>
    public const ulong MinRelayedMicro = ChainStatus.MinDepositMicro;

    /// <summary>The daily gas budget for relayed and unprofitable transactions, shared by all strangers. The budget covers about 30 transactions.</summary>
    public const ulong RelayGasPerDay = 5_000_000;

    /// <summary>The maximum fee per gas at which this peer accepts a transaction to relay, in wei.</summary>
    public const ulong MaxRelayFeePerGasWei = 5_000_000_000;

    /// <summary>The maximum number of relay requests per minute from all strangers together. Each request causes several requests to the RPC node.</summary>
    public const int MaxRelayRequestsPerMinute = 30;

    /// <summary>
    /// The validity period of a deposit's authorization. If the deposit cannot reach the chain, payments to the payee fail until this period ends.
    /// </summary>
    public static readonly TimeSpan DepositLifetime = TimeSpan.FromMinutes(5);

    /// <summary>The number of calls that a first deposit covers. It is small, because a seller that vanishes locks the deposit for days.</summary>
    public const ulong CallsPerDeposit = 20;

    /// <summary>The number of a stream's vouchers that a first deposit covers. Half of them must last until a top-up is final.</summary>
    public const ulong VouchersPerDeposit = 100;

    /// <summary>The number of sellers whose full deposits add up to the daily limit, unless --deposit-per-seller is set.</summary>
    public const ulong SellersPerDailyLimit = 5;

    /// <summary>The unspent balance after a deposit, as a multiple of the channel's earlier and waiting payments.</summary>
    public const ulong DepositGrowth = 8;

    /// <summary>The time after a failed deposit during which a payer uses credit instead.</summary>
    public static readonly TimeSpan DepositBackoff = TimeSpan.FromMinutes(30);

    /// <summary>The minimum interval between checks of whether the wallet can cover a deposit, while this peer is paying on credit.</summary>
    public static readonly TimeSpan BalanceCheckInterval = TimeSpan.FromSeconds(5);

    /// <summary>The minimum interval between checks for a usable escrow, while this peer is paying on credit.</summary>
    public static readonly TimeSpan OfferCheckInterval = TimeSpan.FromMinutes(1);

    /// <summary>The maximum time that a payee has to acknowledge a deposit or to close a channel before the payer reclaims the deposit.</summary>
    public static readonly TimeSpan MaxPayeeTimeout = TimeSpan.FromHours(1);

    /// <summary>The minimum number of writes between snapshots.</summary>
    public const int SnapshotEvery = 500;

    /// <summary>The delay before a close request is retried when the closing transaction is not yet final on chain.</summary>
    public static readonly TimeSpan CloseRetryDelay = TimeSpan.FromSeconds(15);

    /// <summary>The maximum delay between a payee's attempts to send a closing transaction.</summary>
    public static readonly TimeSpan MaxCloseRetryDelay = TimeSpan.FromMinutes(5);

    /// <summary>The delay before a failed transfer to the payout address is retried.</summary>
    public static readonly TimeSpan PayoutRetryDelay = TimeSpan.FromHours(1);

    /// <summary>The age at which a payee claims earnings of any amount.</summary>
    public static readonly TimeSpan MaxUnclaimedAge = TimeSpan.FromDays(1);

    /// <summary>The interval at which a payee persists the time of its last escrow read, if nothing else changed.</summary>
    public static readonly TimeSpan ObservationInterval = TimeSpan.FromHours(6);

    /// <summary>The maximum time that a query for payment terms waits for an escrow to be verified, so that a slow chain does not block credit.</summary>
    public static readonly TimeSpan OfferTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The time after a channel's notice at which the ledger reads the journal, so that one notice covers many writes.</summary>
    public static readonly TimeSpan LedgerDelay = TimeSpan.FromSeconds(5);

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

    /// <summary>
    /// The time that the payer waits for a stream to end before it asks the payee about the payment. This value is longer than the maximum stream duration.
    /// </summary>
    public TimeSpan StreamTimeout { get; init; } = TimeSpan.FromMinutes(61);

    /// <summary>
    /// The time that the payer waits for a sent voucher to be accepted or rejected. After that, the payer asks the payee for the voucher's status.
    /// </summary>
    public TimeSpan InFlightTimeout { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>The timeout for channel.open and channel.status calls.</summary>
    public TimeSpan CallTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The delay before the first retry of a request to the payee. The delay doubles with each retry, up to <see cref="MaxBackoff"/>.</summary>
    public TimeSpan MinBackoff { get; init; } = TimeSpan.FromMilliseconds(250);

    /// <summary>The maximum delay between retries of a request to the payee.</summary>
    public TimeSpan MaxBackoff { get; init; } = TimeSpan.FromSeconds(30);
}
