using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>A message for the payee's side of a channel. The channel ID is <c>0x</c> followed by 64 lowercase hex digits.</summary>
public interface IPayeeChannelMessage
{
    /// <summary>The channel ID.</summary>
    ChannelId ChannelId { get; }
}

/// <summary>
/// Commands for the payee's side of a channel. A payer that is a peer is identified by its peer ID. A payer that pays over HTTP is identified by its wallet
/// address, written as <c>eip155:{chainId}:{0x…}</c> in lowercase.
/// </summary>
public static class PayeeChannelCommands
{
    /// <summary>
    /// Opens a channel at a payer's request. Checks that the payer's wallet address belongs to the requesting peer, and that the channel ID and terms are
    /// valid. Also checks that the deposit is held in escrow or fits within the payer's credit limit. Replies with <see cref="PayeeChannelView"/> or a
    /// <see cref="Refusal"/>. Repeating the command with the same terms has no further effect.
    /// </summary>
    /// <param name="ChannelId">The channel ID.</param>
    /// <param name="PayerPeerId">The ID of the payer that requests the channel.</param>
    /// <param name="Terms">The terms from which the channel ID is derived.</param>
    /// <param name="PayerBinding">Proof that the payer address in the terms belongs to the requesting peer.</param>
    /// <param name="RequiresEscrow">Whether the escrow must hold the deposit. If false, the channel may be backed by credit.</param>
    public sealed record Open(ChannelId ChannelId, PayerId PayerPeerId, ChannelTerms Terms, IdentityBinding PayerBinding, bool RequiresEscrow = false)
        : IPayeeChannelMessage
    {
        /// <summary>
        /// Whether to reject the channel if the payer has ever had another channel in the same currency. A payer that is unaware of its earlier channel was
        /// restored from a backup, and must reconcile its channels first.
        /// </summary>
        public bool MustBeFirst { get; init; }

        /// <summary>Whether the payer is about to fund the channel, and asks for credit until the deposit is final.</summary>
        public bool IsDepositPending { get; init; }
    }

    /// <summary>
    /// Starts accepting payments on a channel that a payer has already created in the escrow contract of a configured chain. The channel must pay this peer's
    /// wallet and use the token that is configured for that chain. The channel must not be finalized or have a pending close request. The payer ID is
    /// <c>eip155:{chainId}:{0x…}</c>. This command is idempotent and has the same replies as the <see cref="Open"/> command.
    /// </summary>
    public sealed record OpenOnChain(ChannelId ChannelId, ulong ChainId, ChannelDomain Domain) : IPayeeChannelMessage;

    /// <summary>
    /// Starts accepting payments on an x402 client's <c>batch-settlement</c> channel, or updates the deposit of a known channel. This command always
    /// queries the chain. The payer ID is <c>eip155:{chainId}:{0x…}</c>. This command is idempotent and has the same replies as the <see cref="Open"/>
    /// command.
    /// </summary>
    /// <param name="ChannelId">The channel ID.</param>
    /// <param name="Terms">The client's channel configuration. The deposit and currency are ignored.</param>
    /// <param name="Voucher">Any voucher for the channel, as proof that the client controls the channel. The voucher is not accepted as a payment.</param>
    public sealed record OpenBatch(ChannelId ChannelId, ChannelTerms Terms, Voucher Voucher) : IPayeeChannelMessage;

    /// <summary>
    /// Verifies the voucher for a request, and deducts the request's price from the channel's unspent balance. The voucher and the deduction are persisted
    /// before the reply is sent. If the balance already covers the price, the voucher does not need to add any funds. Replies with
    /// <see cref="VoucherAccepted"/> or <see cref="VoucherRefused"/>.
    /// </summary>
    public sealed record Accept(ChannelId ChannelId, PayerId PayerPeerId, string RequestId, Voucher Voucher, Amount Price, string? Memo = null)
        : IPayeeChannelMessage
    {
        /// <summary>
        /// Whether the payment is for a single tool call. If so, the call's outcome is reported later with a <see cref="Delivered"/> or <see cref="Refund"/>
        /// command.
        /// </summary>
        public bool IsForToolRun { get; init; }

        /// <summary>The process that will run the tool and its deadline, or null if the peer is not a cluster.</summary>
        public CallLease? Run { get; init; }

        /// <summary>The tool that the voucher pays for, or null if the payment is not for a tool.</summary>
        public string? Tool { get; init; }

        /// <summary>The end of a call that ran before its payment, or null. It is persisted atomically with the payment.</summary>
        public Delivered? Served { get; init; }
    }

    /// <summary>
    /// Persists that a request is about to run before its payment. Replies with <see cref="PayeeChannelView"/>, or with a <see cref="Refusal"/> if the
    /// request was started before. If that earlier run is still unpaid, it can then never be paid.
    /// </summary>
    public sealed record StartUnpaid(ChannelId ChannelId, string RequestId) : IPayeeChannelMessage;

    /// <summary>
    /// Verifies a voucher that is not tied to a request, and adds the new funds to the channel's balance. If the voucher's cumulative amount does not exceed
    /// the total already accepted, the voucher is acknowledged but has no effect. The replies are the same as for the <see cref="Accept"/> command.
    /// </summary>
    public sealed record AddToBalance(ChannelId ChannelId, PayerId PayerId, Voucher Voucher) : IPayeeChannelMessage
    {
        /// <summary>
        /// The cost of the first token if the voucher starts a stream, in micro-units. A stranger's voucher is refused if the daily credit allowance does not
        /// cover this amount.
        /// </summary>
        public ulong FirstChargeMicro { get; init; }
    }

    /// <summary>
    /// Adds the payments and refunds that the payer has recorded and this peer has lost. The amount spent never decreases. This command is idempotent.
    /// Replies with <see cref="PayeeChannelView"/>, which is unchanged if the statement is not accepted, or with a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="ChannelId">The channel ID.</param>
    /// <param name="PayerId">The payer's ID.</param>
    /// <param name="Spent">The payer's voucher for the amount that it has spent.</param>
    /// <param name="CallRefundsMicro">The total of the refunds that the payer has received, in micro-units.</param>
    public sealed record Reconcile(ChannelId ChannelId, PayerId PayerId, Voucher Spent, ulong CallRefundsMicro) : IPayeeChannelMessage;

    /// <summary>
    /// Refunds the price of a failed tool call to the channel's balance, and persists the refund before the reply. A payer's total refunds cannot exceed the
    /// total that it has paid for successful calls, plus a small daily allowance. This limit prevents a payer from getting free work by provoking failures.
    /// This command is idempotent. Replies with <see cref="CallRefunded"/>, or with a <see cref="Refusal"/> if the price is not refunded.
    /// </summary>
    /// <param name="ChannelId">The channel ID.</param>
    /// <param name="PayerId">The payer's ID.</param>
    /// <param name="RequestId">The ID of the request, which must not have been marked as delivered.</param>
    /// <param name="Amount">The amount paid for the request, or the part of it that a broken stream lost.</param>
    /// <param name="Record">The signed envelope with a <see cref="CallRefund"/> to send to the payer. Empty if the payer receives no record.</param>
    public sealed record Refund(ChannelId ChannelId, PayerId PayerId, string RequestId, Amount Amount, byte[] Record) : IPayeeChannelMessage
    {
        /// <summary>The tool that failed, or null if unknown.</summary>
        public string? Tool { get; init; }

        /// <summary>The result of the call, including the signed record of its refund. Null if the result was lost.</summary>
        public PaidOutcome? Outcome { get; init; }

        /// <summary>
        /// Whether the payer reported that it lost contact and never used the result. If true, the call is refunded even if it was
        /// served, but only within the daily allowance.
        /// </summary>
        public bool IsAbandoned { get; init; }

        /// <summary>
        /// Whether the payer canceled the call, or left before its result was sent. If true, the refund neither uses the daily credit allowance for strangers
        /// nor restores it, because the tool may have done its work.
        /// </summary>
        public bool IsCanceled { get; init; }

        /// <summary>Whether the payee can send the call's whole result instead of this refund.</summary>
        public bool HasResult { get; init; }
    }

    /// <summary>
    /// Records that a paid request has ended, either because it was served or because its tool failed. Replies with <see cref="PayeeChannelView"/>.
    /// </summary>
    public sealed record Delivered(ChannelId ChannelId, string RequestId) : IPayeeChannelMessage
    {
        /// <summary>The result of the call, or null if there is no result to store.</summary>
        public PaidOutcome? Outcome { get; init; }

        /// <summary>Whether the reply must wait until the delivery is persisted.</summary>
        public bool AwaitsCommit { get; init; }
    }

    /// <summary>
    /// Makes the payment status of a request final, and persists that status. If the request is unpaid, any voucher that arrives for it later is rejected. The
    /// payer can therefore rely on the status even if its voucher is still in transit. If the request is a stream, no further tokens are charged. The replies
    /// are the same as for the <see cref="Get"/> command.
    /// </summary>
    public sealed record Resolve(ChannelId ChannelId, PayerId PayerPeerId, string RequestId) : IPayeeChannelMessage;

    /// <summary>
    /// Increases the channel's deposit. For an on-chain channel, the new deposit is the amount held in the escrow. For a channel backed by credit, the new
    /// deposit is <paramref name="DepositMicro"/>, subject to the credit limit. This command is idempotent. Replies with <see cref="PayeeChannelView"/> or a
    /// <see cref="Refusal"/>.
    /// </summary>
    /// <param name="ChannelId">The channel ID.</param>
    /// <param name="PayerId">The ID of the payer that requests the top-up.</param>
    /// <param name="DepositMicro">The new total deposit, in micro-units.</param>
    public sealed record TopUp(ChannelId ChannelId, PayerId PayerId, ulong DepositMicro) : IPayeeChannelMessage;

    /// <summary>
    /// Closes the channel and stops accepting vouchers. The payee receives the amount of the final voucher, and the payer receives the rest of the deposit.
    /// The final voucher must not be lower than the amount spent or the amount already settled. This command is idempotent. Replies with
    /// <see cref="PayeeChannelView"/> once the change is persisted, or with <see cref="VoucherRefused"/>. An on-chain channel stays in the
    /// <see cref="ChannelPhase.Closing"/> phase until the escrow pays out. For a <c>batch-settlement</c> channel, the payee receives exactly the amount
    /// spent. If the payer is an x402 client, the channel then returns to <see cref="ChannelPhase.Open"/>, so that the client can fund it again.
    /// </summary>
    /// <param name="ChannelId">The channel ID.</param>
    /// <param name="PayerId">The ID of the requester, which is either the channel's payer or this peer.</param>
    /// <param name="FinalVoucher">The final voucher, or null to settle the amount accepted so far. Only this peer may pass null.</param>
    public sealed record Close(ChannelId ChannelId, PayerId PayerId, Voucher? FinalVoucher) : IPayeeChannelMessage
    {
        /// <summary>The total of the refunds for failed calls, according to the payer, in micro-units. Null if the payer did not report a total.</summary>
        public ulong? CallRefundsMicro { get; init; }

        /// <summary>The maximum amount to refund from an x402 client's channel, in micro-units. Null to refund the whole unspent deposit.</summary>
        public ulong? RefundMicro { get; init; }
    }

    /// <summary>
    /// Waits until the current attempt to close the channel in the escrow ends, for up to about a minute. Replies with <see cref="PayeeChannelView"/>. The
    /// phase is still <see cref="ChannelPhase.Closing"/> if the attempt did not succeed, in which case it is retried in the background.
    /// </summary>
    public sealed record AwaitClose(ChannelId ChannelId) : IPayeeChannelMessage;

    /// <summary>
    /// Reads the channel's escrow state and persists any changes: top-ups, settlements, a close request from the payer, or finalization. Replies with
    /// <see cref="PayeeChannelView"/> or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record Refresh(ChannelId ChannelId) : IPayeeChannelMessage;

    /// <summary>
    /// Gets the highest voucher that this peer can claim on chain. Replies with <see cref="HighestVoucher"/>, or with a CHANNEL_NOT_FOUND
    /// <see cref="Refusal"/>.
    /// </summary>
    public sealed record GetHighestVoucher(ChannelId ChannelId) : IPayeeChannelMessage;

    /// <summary>Gets the state of the channel. Replies with <see cref="PayeeChannelView"/>, or with a CHANNEL_NOT_FOUND <see cref="Refusal"/>.</summary>
    /// <param name="ChannelId">The channel ID.</param>
    /// <param name="RequestId">The ID of a request whose payment status to include, if any.</param>
    public sealed record Get(ChannelId ChannelId, string? RequestId) : IPayeeChannelMessage;
}

/// <summary>The EIP-712 domain name of a channel's vouchers. The domain version is always "1".</summary>
public enum ChannelDomain
{
    /// <summary>The EIP-712 domain name <c>EVM Payment Channel</c>, as defined by the draft-evm-session specification.</summary>
    Native,

    /// <summary>The EIP-712 domain name <c>Tempo Stream Channel</c>, which the mppx library uses for <c>sessionLegacy</c> channels.</summary>
    Legacy,

    /// <summary>The EIP-712 domain name <c>x402 Batch Settlement</c>, as defined by the x402 <c>batch-settlement</c> scheme.</summary>
    Batch,
}

/// <summary>The lifecycle phase of a channel.</summary>
public enum ChannelPhase
{
    /// <summary>The channel accepts vouchers.</summary>
    Open,

    /// <summary>The channel no longer accepts vouchers. The final amount is fixed but not yet settled.</summary>
    Closing,

    /// <summary>The channel is settled, and the rest of the deposit has been refunded.</summary>
    Closed,

    /// <summary>The deposit was used up, and the payer switched to a new channel. Closing this channel refunds any remainder.</summary>
    Replaced,
}

/// <summary>Confirms that the payee accepted a voucher.</summary>
/// <param name="ChannelId">The channel ID.</param>
/// <param name="RequestId">The ID of the request that the voucher pays for.</param>
/// <param name="Accepted">The highest accepted cumulative amount.</param>
/// <param name="Spent">The part of the accepted amount that has been spent on requests.</param>
/// <param name="IsDuplicate">
/// Whether nothing was charged, because the same request was already accepted or the voucher did not exceed the accepted amount.
/// </param>
/// <param name="WasDelivered">Whether the request was already served.</param>
public sealed record VoucherAccepted(ChannelId ChannelId, string RequestId, Amount Accepted, Amount Spent, bool IsDuplicate, bool WasDelivered) : IVoucherReply
{
    /// <summary>
    /// Whether the request was paid before the channel's actor last restarted, or through another process. The tool may already have run, so it must not be
    /// started again. If the tool is still running, it can continue.
    /// </summary>
    public bool WasPaidBeforeRecovery { get; init; }

    /// <summary>Whether another process of the cluster is still running the request.</summary>
    public bool IsRunningElsewhere { get; init; }
}

/// <summary>A cluster process's claim to run a paid call. The claim is persisted with the voucher, so the channel can move while the call runs.</summary>
/// <param name="Process">The ID of the process that runs the call. The call is lost if that process leaves the cluster.</param>
/// <param name="Deadline">The time after which the call is lost if no outcome has been reported.</param>
public sealed record CallLease(long Process, DateTimeOffset Deadline);

/// <summary>Confirms that the price of a failed request was refunded.</summary>
/// <param name="ChannelId">The channel ID.</param>
/// <param name="RequestId">The ID of the failed request.</param>
/// <param name="Amount">The amount returned to the balance.</param>
/// <param name="Record">The signed refund record that was persisted.</param>
public sealed record CallRefunded(ChannelId ChannelId, string RequestId, Amount Amount, byte[] Record);

/// <summary>Reports that the payee rejected a voucher. The channel is unchanged.</summary>
/// <param name="ChannelId">The channel ID.</param>
/// <param name="Code">A code from <see cref="ErrorCodes"/>.</param>
/// <param name="Message">A message that describes the failure and how to resolve it.</param>
/// <param name="Channel">The current state of the channel. Set only if the sender is the channel's payer.</param>
/// <param name="Required">The required cumulative amount, if the voucher was insufficient.</param>
public sealed record VoucherRefused(ChannelId ChannelId, string Code, string Message, PayeeChannelView? Channel, Amount? Required = null) : IVoucherReply;

/// <summary>A snapshot of the payee's side of a channel.</summary>
public sealed record PayeeChannelView(
    ChannelId ChannelId,
    PayerId PayerPeerId,
    bool Open,
    Amount Deposit,
    Amount Accepted,
    Amount Spent,
    long Vouchers,
    bool RequestPaid,
    Amount RequestCost
) : IPayeeChannelReply
{
    /// <summary>The lifecycle phase of the channel.</summary>
    public ChannelPhase Phase { get; init; }

    /// <summary>Whether the deposit is held in an on-chain escrow. If false, the channel is backed by credit.</summary>
    public bool OnChain { get; init; }

    /// <summary>The EIP-155 chain ID in the vouchers' signing domain.</summary>
    public ulong ChainId { get; init; }

    /// <summary>
    /// The time at which the payer asked the escrow contract to close the channel, in Unix seconds. The value is 0 if the payer has not asked.
    /// </summary>
    public ulong CloseRequestedAt { get; init; }

    /// <summary>The amount settled so far. The value is final once the channel is closed.</summary>
    public Amount Settled { get; init; }

    /// <summary>The amount returned to the payer (the deposit minus the settled amount). Set when the channel is closed.</summary>
    public Amount Refunded { get; init; }

    /// <summary>The amount that the payer has spent and that this peer has not yet claimed from the escrow.</summary>
    public Amount Unclaimed { get; init; }

    /// <summary>The hash (<c>0x…</c>) of the latest transaction that paid out earnings or refunded the deposit, or null if it is unknown.</summary>
    public string? TransactionHash { get; init; }

    /// <summary>The total refunded for failed calls. This amount is excluded from the spent amount.</summary>
    public Amount CallRefunds { get; init; }

    /// <summary>The signed refund for the request whose ID was given in the query, or null if that request was not refunded.</summary>
    public byte[]? RequestRefund { get; init; }

    /// <summary>The maximum refund for the queried stream's lost output, in micro-units. The value is 0 for other requests.</summary>
    public ulong RequestMaxRefundMicro { get; init; }

    /// <summary>Whether the tool call that the query asked about is still running. If so, the call can still fail.</summary>
    public bool RequestRunning { get; init; }

    /// <summary>The cluster process that accepted the payment for the queried call, or null.</summary>
    public long? RequestProcess { get; init; }

    /// <summary>Whether the result of the queried request was lost. A result is lost if this peer's process exits while the tool is running.</summary>
    public bool RequestLost { get; init; }

    /// <summary>Whether the queried request is a tool call that the channel could still refund.</summary>
    public bool RequestClaimable { get; init; }
}

/// <summary>The highest voucher of a channel, which determines the amount that the payee can settle.</summary>
/// <param name="ChannelId">The channel ID.</param>
/// <param name="Terms">The channel's terms. The salt is missing if the channel was opened from on-chain state.</param>
/// <param name="Voucher">The voucher, with its amount in token base units, or null if no voucher was accepted.</param>
/// <param name="SettledMicro">The amount that this peer has observed as settled, in micro-units.</param>
/// <param name="OnChain">Whether the escrow holds the deposit.</param>
/// <param name="Phase">The lifecycle phase of the channel.</param>
public sealed record HighestVoucher(ChannelId ChannelId, ChannelTerms Terms, Voucher? Voucher, ulong SettledMicro, bool OnChain, ChannelPhase Phase);

/// <summary>
/// The reply to a command that changes the payee's side of a channel. It is either a <see cref="PayeeChannelView"/> or an <see cref="IVoucherReply"/>.
/// </summary>
public interface IPayeeChannelReply;

/// <summary>A reply that tells whether the payee accepted a payment: <see cref="VoucherAccepted"/> or <see cref="VoucherRefused"/>.</summary>
public interface IVoucherReply : IPayeeChannelReply;
