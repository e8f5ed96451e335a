using Hyperspace.Contracts.Circles;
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
    /// is persisted before the reply is sent. At most <c>PeerOptions.VoucherWindow</c> vouchers can be in flight. At that limit, this command waits until the
    /// outcome of an earlier voucher is reported with <see cref="ReportOutcome"/>. Replies with <see cref="VoucherSigned"/> or a <see cref="Refusal"/>. A retry
    /// with the same request ID returns the same voucher.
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
        /// Whether the payment must fit within the channel's existing deposit. If true, the deposit is not increased on credit, and a larger payment is
        /// rejected with PAYMENT_OVER_DEPOSIT. A <see cref="Handle"/> has its own budget, so it can still draw more credit.
        /// </summary>
        public bool IsDepositOnly { get; init; }

        /// <summary>
        /// Whether the sender of this command will deliver <see cref="VoucherSigned.Opening"/> together with the voucher. If so, the first channel to a
        /// payee is opened without a separate request. If the payee rejects such a voucher with CHANNEL_NOT_FOUND, report the outcome and pay again.
        /// </summary>
        public bool CanCarryOpening { get; init; }

        /// <summary>The ID of the scoped token that pays, or null. A channel that this payment opens belongs to that token.</summary>
        public string? TokenId { get; init; }

        /// <summary>Whether a scoped token pays. Its limit cannot count gas, so the payment causes no deposit on a chain.</summary>
        public bool IsFromToken => TokenId is not null;

        /// <summary>The name of the handle whose budget pays, or null.</summary>
        public string? Handle { get; init; }
    }

    /// <summary>
    /// Confirms that a channel is open, because the payee started the stream whose voucher included the request to open it. No reply is sent.
    /// </summary>
    public sealed record ConfirmOpening(ChannelKey ChannelKey, string RequestId) : IPayerChannelMessage;

    /// <summary>
    /// Records that this peer will not use the result of a call, because it lost contact with the payee. Every later status query for the call requests a
    /// refund. This command is idempotent. Replies with <see cref="PayerChannelView"/> once the change is persisted.
    /// </summary>
    public sealed record Abandon(ChannelKey ChannelKey, string RequestId, SessionId SessionId) : IPayerChannelMessage;

    /// <summary>
    /// Opens a payment channel with the given deposit. For an on-chain channel, the deposit is first paid into the escrow, and then the payee is asked to
    /// accept the channel. For a channel backed by credit, the payee is asked immediately. Replies with <see cref="PayerChannelView"/> once the channel is
    /// open, or with a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="ChannelKey">The key of the payer channel.</param>
    /// <param name="Deposit">The initial deposit.</param>
    /// <param name="ChainId">The chain whose escrow holds the deposit, or null for a credit-backed channel.</param>
    public sealed record Open(ChannelKey ChannelKey, Amount Deposit, ulong? ChainId = null) : IPayerChannelMessage
    {
        /// <summary>The ID of the scoped token that opens the channel, or null.</summary>
        public string? TokenId { get; init; }
    }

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
    ) : ScopedCommand, IPayerChannelMessage
    {
        /// <summary>The name of the handle whose budget pays, or null. A handle pays over the current channel, whatever its ID.</summary>
        public string? Handle { get; init; }
    }

    /// <summary>
    /// Increases the open channel's total deposit to <paramref name="DepositMicro"/>. The increase is either paid into the escrow or backed by credit from the
    /// payee. If a channel ID is specified, it must match the open channel. This command is idempotent. Replies with <see cref="PayerChannelView"/> or a
    /// <see cref="Refusal"/>.
    /// </summary>
    public sealed record TopUp(ChannelKey ChannelKey, ulong DepositMicro, ChannelId? ChannelId = null) : IPayerChannelMessage
    {
        /// <summary>
        /// The expected current deposit, in micro-units. The command fails with CONFLICT if the deposit differs or another top-up is in progress.
        /// </summary>
        public ulong? ExpectedDepositMicro { get; init; }
    }

    /// <summary>
    /// Closes the open channel. The command first waits for the outcome of all in-flight vouchers. It then sends a final voucher for the spent amount, and the
    /// rest of the deposit is refunded. The operation is persisted and resumes after a restart. If a channel ID is specified, it must match the open channel.
    /// Replies with <see cref="PayerChannelView"/> once the channel is closed, or once the payee has started to close it on chain. Replies with a
    /// <see cref="Refusal"/> on failure.
    /// </summary>
    public sealed record Close(ChannelKey ChannelKey, ChannelId? ChannelId = null) : IPayerChannelMessage
    {
        /// <summary>The ID of the scoped token that closes the channel, or null. A token can close only the credit channel that it opened.</summary>
        public string? TokenId { get; init; }
    }

    /// <summary>
    /// Reports the outcome of an in-flight voucher. If the outcome is <see cref="PaymentOutcome.Unknown"/>, the channel actor asks the payee whether it
    /// accepted the voucher. Replies with <see cref="PaymentStatus"/>.
    /// </summary>
    public sealed record ReportOutcome(ChannelKey ChannelKey, string RequestId, PaymentOutcome Outcome) : IPayerChannelMessage;

    /// <summary>
    /// Determines whether a request was paid and whether it was refunded. If this peer's journal does not have the answer, asks the payee. Replies with
    /// <see cref="PaymentStatus"/>.
    /// </summary>
    public sealed record Resolve(ChannelKey ChannelKey, string RequestId) : IPayerChannelMessage
    {
        /// <summary>The session that paid, if any. The ledger credits any refund to this session.</summary>
        public SessionId? SessionId { get; init; }
    }

    /// <summary>
    /// Applies and persists the payee's refund for a failed call. The refunded amount stays in the channel and can be used for later payments. The refund must
    /// be signed by the payee, match a payment, and not exceed that payment. An invalid or already applied refund is ignored. Replies with
    /// <see cref="PaymentStatus"/>.
    /// </summary>
    /// <param name="ChannelKey">The key of the payer channel.</param>
    /// <param name="RequestId">The request ID of the failed call.</param>
    /// <param name="Record">The payee's signed envelope that contains a <see cref="CallRefund"/>.</param>
    /// <param name="SessionId">The session that paid, if any.</param>
    public sealed record ApplyRefund(ChannelKey ChannelKey, string RequestId, byte[] Record, SessionId? SessionId = null) : IPayerChannelMessage;

    /// <summary>
    /// Gets the voucher that was already signed for a request that is paid or still in flight. With this voucher, the caller can ask the payee to resend the
    /// request's result. No new voucher is signed. Replies with <see cref="VoucherSigned"/> or a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="ChannelKey">The channel.</param>
    /// <param name="RequestId">The request's ID.</param>
    /// <param name="FetchesResult">
    /// Whether the caller wants the result. A claim for the request's refund is then decided first, and the refusal is <c>PAYMENT_PENDING</c> while it is open.
    /// </param>
    public sealed record GetVoucher(ChannelKey ChannelKey, string RequestId, bool FetchesResult = false) : IPayerChannelMessage;

    /// <summary>Gets the state of the channel. Replies with <see cref="PayerChannelView"/>.</summary>
    public sealed record Get(ChannelKey ChannelKey) : IPayerChannelMessage;

    /// <summary>Gets the current and previous channels to one payee in one currency. Replies with <see cref="PayerChannelHistory"/>.</summary>
    public sealed record GetHistory(ChannelKey ChannelKey) : IPayerChannelMessage;
}

/// <summary>The outcome of a payment.</summary>
public enum PaymentOutcome
{
    /// <summary>The payee accepted the voucher.</summary>
    Accepted,

    /// <summary>The payee rejected the voucher, or the voucher was never sent. The payer can spend the amount again.</summary>
    Refused,

    /// <summary>The outcome is not known yet. The amount stays reserved and is not paid again.</summary>
    Unknown,
}

/// <summary>A voucher that has been persisted and signed.</summary>
public sealed record VoucherSigned(string RequestId, Voucher Voucher, Amount Price)
{
    /// <summary>The request to open the channel, which must be sent with the voucher. Null if the payee has already confirmed the channel.</summary>
    public OpenChannel? Opening { get; init; }
}

/// <summary>The outcome and cost of a request's payment. The cost is zero if the payment was rejected or refunded.</summary>
public sealed record PaymentStatus(string RequestId, PaymentOutcome Outcome, Amount Cost)
{
    /// <summary>The amount that the payee refunded because the call failed.</summary>
    public Amount Refunded { get; init; }

    /// <summary>Whether the payment may still be refunded. True if the payee is still serving the call, or if the payee could not be reached.</summary>
    public bool MayBeRefunded { get; init; }

    /// <summary>The text of a lost result that the payee returned instead of a refund, or null.</summary>
    public string? RecoveredOutput { get; init; }
}

/// <summary>
/// A snapshot of the payer's side of a channel. <c>Accepted</c> is the total that the payee is known to have accepted. <c>Signed</c> is the total in the
/// highest voucher that the payer has signed.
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

    /// <summary>A description of why a deposit or its refund is delayed, including the remedy. Null if there is no problem.</summary>
    public string? Problem { get; init; }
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

/// <summary>Reconciles the channels to the connected payees. Replies with <see cref="LedgerDifferences"/>.</summary>
public sealed record CompareLedgers;

/// <summary>The differences that remain after reconciliation.</summary>
public sealed record LedgerDifferences(IReadOnlyList<LedgerDifference> Differences);

/// <summary>A total of payments on which this peer and a counterparty disagree.</summary>
/// <param name="Counterparty">The other peer's ID.</param>
/// <param name="Currency">The currency of the totals.</param>
/// <param name="IsPayer">Whether this peer is the payer.</param>
/// <param name="ChannelId">The channel, or null for the payments outside channels.</param>
/// <param name="PayerMicro">The payer's total, in micro-units.</param>
/// <param name="PayeeMicro">The payee's total, in micro-units.</param>
public sealed record LedgerDifference(string Counterparty, Currency Currency, bool IsPayer, ChannelId? ChannelId, long PayerMicro, long PayeeMicro);

/// <summary>Commands that channel actors send to the actor that maintains the list of this peer's channels.</summary>
public static class ChannelListCommands
{
    /// <summary>
    /// Adds an outgoing channel to the persistent list of channels. Sent before this peer first pays over the channel. Replies with <see cref="ChannelListed"/>
    /// or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record AddPayer(ChannelKey ChannelKey);

    /// <summary>
    /// Asks whether this peer can accept a new incoming channel or an increase in a channel's deposit. Deposits that are not held in an escrow are made on
    /// credit. The request is approved if the payer's total of such deposits stays within its credit limit. The command is persisted and idempotent. Replies
    /// with <see cref="ChannelListed"/>, or with a CHANNEL_REFUSED <see cref="Refusal"/>.
    /// </summary>
    public sealed record AdmitPayee(ChannelId ChannelId, string PayerPeerId, Amount Deposit)
    {
        /// <inheritdoc cref="PayeeChannelCommands.Open.MustBeFirst"/>
        public bool MustBeFirst { get; init; }
    }

    /// <summary>
    /// Frees the credit that a payer was using for a channel that is now closed. The amount that the payer still owes (in micro-units) continues to count
    /// against its credit limit. The command is persisted and idempotent. Replies with <see cref="ChannelListed"/>.
    /// </summary>
    public sealed record ReleasePayee(ChannelId ChannelId, ulong OwedMicro);

    /// <summary>Gets the channels over which a payer pays this peer, open channels first. Replies with <see cref="ChannelsOfPayer"/>.</summary>
    public sealed record GetByPayer(string PayerPeerId, Currency Currency);
}

/// <summary>The current and past channels from one payer to this peer.</summary>
public sealed record ChannelsOfPayer(IReadOnlyList<ChannelId> ChannelIds);

/// <summary>Confirms that the channel list accepted a command.</summary>
public sealed record ChannelListed(string Channel);
