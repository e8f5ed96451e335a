using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>A message for the payer's side of a channel.</summary>
public interface IPayerChannelMessage
{
    /// <summary>The local key of the channel.</summary>
    ChannelKey ChannelKey { get; }
}

/// <summary>Commands for the payer's side of a channel.</summary>
public static class PayerChannelCommands
{
    /// <summary>
    /// Signs a voucher that adds <paramref name="Price"/> to the channel's cumulative amount. If no channel to the payee is open, opens one first. The voucher
    /// is persisted before the reply is sent. At most <c>PeerOptions.VoucherWindow</c> vouchers can be in flight. Further commands wait until a
    /// <see cref="ReportOutcome"/> command completes one of those vouchers. Replies with <see cref="VoucherSigned"/> or a <see cref="Refusal"/>. A retry with
    /// the same request ID returns the same voucher.
    /// </summary>
    /// <param name="ChannelKey">The key of the payer channel.</param>
    /// <param name="RequestId">The ID of the paid request, which is also the session's reservation ID.</param>
    /// <param name="Price">The price of the request.</param>
    /// <param name="Terms">The payee's terms, from its challenge or capability record.</param>
    /// <param name="PayeeBinding">Proof that the wallet in the terms belongs to the payee.</param>
    /// <param name="SessionId">The session that pays, if any. The ledger attributes the payment to this session.</param>
    /// <param name="Memo">A description of the payment, with at most 256 characters.</param>
    /// <param name="IsStream">
    /// Whether the payment is for a stream. A stream payment can be increased with <see cref="MeteringCommands.Raise"/>, and ends with
    /// <see cref="MeteringCommands.EndStream"/>.
    /// </param>
    public sealed record Pay(
        ChannelKey ChannelKey,
        string RequestId,
        Amount Price,
        PaymentTerms Terms,
        IdentityBinding PayeeBinding,
        SessionId? SessionId = null,
        string? Memo = null,
        bool IsStream = false
    ) : IPayerChannelMessage
    {
        /// <summary>
        /// Whether to pay only from the existing deposit, without drawing more credit. A payment that exceeds the deposit is then rejected with
        /// PAYMENT_OVER_DEPOSIT.
        /// </summary>
        public bool IsDepositOnly { get; init; }
    }

    /// <summary>
    /// Opens a channel with the given deposit. An on-chain channel is first funded in the escrow and then opened with the payee. A credit-backed channel is
    /// opened directly with the payee. Replies with <see cref="PayerChannelView"/> once the channel is open, or with a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="ChannelKey">The key of the payer channel.</param>
    /// <param name="Deposit">The initial deposit.</param>
    /// <param name="ChainId">The chain whose escrow holds the deposit, or null for a credit-backed channel.</param>
    public sealed record Open(ChannelKey ChannelKey, Amount Deposit, ulong? ChainId = null) : IPayerChannelMessage;

    /// <summary>
    /// Sends a direct payment to the payee over the open channel. If a channel ID is specified, it must match the open channel. Replies with
    /// <see cref="PaymentStatus"/> or a <see cref="Refusal"/>. A retry with the same request ID is not charged again.
    /// </summary>
    public sealed record Send(
        ChannelKey ChannelKey,
        string RequestId,
        Amount Amount,
        string? Memo = null,
        SessionId? SessionId = null,
        ChannelId? ChannelId = null
    ) : IPayerChannelMessage;

    /// <summary>
    /// Increases the open channel's total deposit to <paramref name="DepositMicro"/>, in the escrow or on credit. If a channel ID is specified, it must match
    /// the open channel. This command is idempotent. Replies with <see cref="PayerChannelView"/> or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record TopUp(ChannelKey ChannelKey, ulong DepositMicro, ChannelId? ChannelId = null) : IPayerChannelMessage
    {
        /// <summary>
        /// The expected current deposit, in micro-units. The command fails with CONFLICT if the deposit differs or another top-up is in progress.
        /// </summary>
        public ulong? ExpectedDepositMicro { get; init; }
    }

    /// <summary>
    /// Closes the open channel. After all in-flight vouchers complete, a final voucher for the spent amount is sent, and the rest of the deposit is refunded.
    /// The operation is persisted and resumes after a restart. If a channel ID is specified, it must match the open channel. Replies with
    /// <see cref="PayerChannelView"/> once the channel is closed, or once the payee has started to close it on chain. Replies with a <see cref="Refusal"/> on
    /// failure.
    /// </summary>
    public sealed record Close(ChannelKey ChannelKey, ChannelId? ChannelId = null) : IPayerChannelMessage;

    /// <summary>
    /// Reports the outcome of an in-flight voucher. If the outcome is <see cref="PaymentOutcome.Unknown"/>, the channel actor asks the payee whether it
    /// accepted the voucher. Replies with <see cref="PaymentStatus"/>.
    /// </summary>
    public sealed record ReportOutcome(ChannelKey ChannelKey, string RequestId, PaymentOutcome Outcome) : IPayerChannelMessage;

    /// <summary>
    /// Determines the outcome of a request's payment, including any refund. Queries the payee if the journal is not conclusive. Replies with
    /// <see cref="PaymentStatus"/>.
    /// </summary>
    public sealed record Resolve(ChannelKey ChannelKey, string RequestId) : IPayerChannelMessage
    {
        /// <summary>The session that paid, if any. The ledger credits any refund to this session.</summary>
        public SessionId? SessionId { get; init; }
    }

    /// <summary>
    /// Applies and persists the payee's refund for a failed call. The refunded amount stays in the channel and can be used for later payments. A refund is
    /// ignored unless it is signed by the payee and matches a payment. It is also ignored if it exceeds that payment or was already applied. Replies with
    /// <see cref="PaymentStatus"/>.
    /// </summary>
    /// <param name="ChannelKey">The key of the payer channel.</param>
    /// <param name="RequestId">The request ID of the failed call.</param>
    /// <param name="Record">The payee's signed envelope that contains a <see cref="CallRefund"/>.</param>
    /// <param name="SessionId">The session that paid, if any.</param>
    public sealed record ApplyRefund(ChannelKey ChannelKey, string RequestId, byte[] Record, SessionId? SessionId = null) : IPayerChannelMessage;

    /// <summary>
    /// Gets the existing voucher of a paid or in-flight request, so that the caller can request the result from the payee again. No new voucher is signed.
    /// Replies with <see cref="VoucherSigned"/> or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record GetVoucher(ChannelKey ChannelKey, string RequestId) : IPayerChannelMessage;

    /// <summary>Gets the state of the channel. Replies with <see cref="PayerChannelView"/>.</summary>
    public sealed record Get(ChannelKey ChannelKey) : IPayerChannelMessage;

    /// <summary>Gets the current and previous channels for a key. Replies with <see cref="PayerChannelHistory"/>.</summary>
    public sealed record GetHistory(ChannelKey ChannelKey) : IPayerChannelMessage;
}

/// <summary>The outcome of a payment.</summary>
public enum PaymentOutcome
{
    /// <summary>The payee accepted the voucher.</summary>
    Accepted,

    /// <summary>The payee rejected the voucher, or the voucher was never sent. The amount is available again.</summary>
    Refused,

    /// <summary>The outcome is not known yet. The amount stays reserved and is not paid again.</summary>
    Unknown,
}

/// <summary>A voucher that has been persisted and signed.</summary>
public sealed record VoucherSigned(string RequestId, Voucher Voucher, Amount Price);

/// <summary>The outcome and cost of a request's payment. The cost is zero if the payment was rejected or refunded.</summary>
public sealed record PaymentStatus(string RequestId, PaymentOutcome Outcome, Amount Cost)
{
    /// <summary>The amount that the payee refunded because the call failed.</summary>
    public Amount Refunded { get; init; }

    /// <summary>Whether a refund is still possible, because the payee is still serving the call or could not be queried.</summary>
    public bool MayBeRefunded { get; init; }
}

/// <summary>
/// A snapshot of the payer's side of a channel. <c>Accepted</c> is the amount known to be paid, and <c>Signed</c> is the amount of the highest signed voucher.
/// </summary>
public sealed record PayerChannelView(
    ChannelKey ChannelKey,
    ChannelId? ChannelId,
    string? PayeePeerId,
    Amount Deposit,
    Amount Signed,
    Amount Accepted,
    bool InFlight,
    long Vouchers
)
{
    /// <summary>The lifecycle phase of the channel.</summary>
    public ChannelPhase Phase { get; init; }

    /// <summary>Whether the channel has been proposed and is awaiting confirmation by the payee.</summary>
    public bool Opening { get; init; }

    /// <summary>The increased deposit that is awaiting confirmation by the payee, or null if no top-up is in progress.</summary>
    public Amount? ToppingUpTo { get; init; }

    /// <summary>Whether the deposit is held in an on-chain escrow. If false, the channel is backed by credit.</summary>
    public bool OnChain { get; init; }

    /// <summary>The EIP-155 chain ID in the vouchers' signing domain.</summary>
    public ulong ChainId { get; init; }

    /// <summary>The amount settled to the payee. Set when the channel is closed.</summary>
    public Amount Settled { get; init; }

    /// <summary>The amount returned to the payer (the deposit minus the settled amount). Set when the channel is closed.</summary>
    public Amount Refunded { get; init; }

    /// <summary>The total that the payee refunded for failed calls. This amount is excluded from the amount paid.</summary>
    public Amount CallRefunds { get; init; }
}

/// <summary>
/// All channels that this peer has opened to one payee in one currency. The open channel is last, and earlier channels are used up or closed.
/// </summary>
public sealed record PayerChannelHistory(IReadOnlyList<PayerChannelView> Channels);

/// <summary>Gets all channels in which this peer is the payer or the payee. Replies with <see cref="ChannelTotals"/>.</summary>
public sealed record GetChannelTotals;

/// <summary>
/// The amounts paid and received over each of this peer's channels. The amounts cover the whole time since the peer's data directory was created.
/// </summary>
public sealed record ChannelTotals(IReadOnlyList<PayerChannelView> Paying, IReadOnlyList<PayeeChannelView> Receiving);

/// <summary>Commands that channel actors send to the actor that maintains the list of this peer's channels.</summary>
public static class ChannelListCommands
{
    /// <summary>
    /// Adds an outgoing channel to the persistent list of channels. Sent before this peer first pays over the channel. Replies with <see cref="ChannelListed"/>
    /// or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record AddPayer(ChannelKey ChannelKey);

    /// <summary>
    /// Requests approval for a new incoming channel or a top-up. The request is approved if the payer's credit-backed deposits, added together, stay within its
    /// credit limit. The command is persisted and idempotent. Replies with <see cref="ChannelListed"/>, or with a CHANNEL_REFUSED <see cref="Refusal"/>.
    /// </summary>
    public sealed record AdmitPayee(ChannelId ChannelId, string PayerPeerId, Amount Deposit);

    /// <summary>
    /// Frees the credit that a payer was using for a channel that is now closed. The amount that the payer still owes (in micro-units) continues to count
    /// against its credit limit. The command is persisted and idempotent. Replies with <see cref="ChannelListed"/>.
    /// </summary>
    public sealed record ReleasePayee(ChannelId ChannelId, ulong OwedMicro);

    /// <summary>Gets the channels over which a payer pays this peer, open channels first. Replies with <see cref="ChannelsOfPayer"/>.</summary>
    public sealed record GetByPayer(string PayerPeerId, Currency Currency);

    /// <summary>
    /// Requests approval to refund a failed call. Refunds are normally limited to what the payer has paid for successful calls. This command is sent when that
    /// amount is not enough, and uses one of the few extra refunds that each payer gets per day. Replies with <see cref="ChannelListed"/>, or with a
    /// RATE_LIMITED <see cref="Refusal"/>.
    /// </summary>
    public sealed record AdmitRefund(string PayerId);
}

/// <summary>The current and past channels from one payer to this peer.</summary>
public sealed record ChannelsOfPayer(IReadOnlyList<ChannelId> ChannelIds);

/// <summary>Confirms that the channel list accepted a command.</summary>
public sealed record ChannelListed(string Channel);
