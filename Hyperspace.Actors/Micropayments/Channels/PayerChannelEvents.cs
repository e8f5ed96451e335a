using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The persisted events of the payer's side of a channel. Amounts are in micro-units.</summary>
internal static class PayerChannelEvents
{
    /// <summary>A channel was proposed. After this event is persisted, the payer sends the open request, alone or with a voucher.</summary>
    /// <param name="PayeePeerId">The payee's peer ID.</param>
    /// <param name="Terms">The channel's terms, including the deposit.</param>
    /// <param name="Funded">Whether the deposit is transferred to the escrow first.</param>
    /// <param name="ValidBefore">The expiry of the deposit's authorization, in Unix seconds, or 0 if there is none.</param>
    /// <param name="TokenId">The ID of the scoped token that opened the channel, or null.</param>
    public sealed record Proposed(string PayeePeerId, ChannelTerms Terms, bool Funded = false, ulong ValidBefore = 0, string? TokenId = null);

    /// <summary>The proposed channel was confirmed. Either the payee opened it, or the escrow holds a deposit that must be reclaimed.</summary>
    public sealed record Confirmed(string? TransactionHash = null);

    /// <summary>A funded channel was checked for the first time since its last progress. Its timeouts start at this time, in Unix seconds.</summary>
    public sealed record IdleObserved(ulong At);

    /// <summary>The withdrawal delay has passed. From now on, an empty record in the escrow means that the deposit was withdrawn.</summary>
    public sealed record WithdrawalMatured;

    /// <summary>The proposed channel was abandoned because it could not be opened. The payee accepted no voucher for it.</summary>
    public sealed record Withdrawn;

    /// <summary>A voucher was issued. From now on the voucher may reach the payee, so this peer must assume that it owes the amount.</summary>
    /// <param name="RequestId">The ID of the request that the voucher pays for.</param>
    /// <param name="PriceMicro">The price of the request.</param>
    /// <param name="CumulativeMicro">The voucher's cumulative amount: the amount already paid, plus all in-flight payments, plus this price.</param>
    /// <param name="SessionId">The session that makes the payment, if any.</param>
    /// <param name="Memo">The purpose of the payment, if specified.</param>
    public sealed record VoucherIssued(string RequestId, ulong PriceMicro, ulong CumulativeMicro, SessionId? SessionId = null, string? Memo = null)
    {
        /// <summary>The cost of the output that arrived before the stream broke, or null. It is set by <see cref="Abandoned"/>.</summary>
        public ulong? ReceivedMicro { get; init; }

        /// <summary>The name of the handle whose budget pays, or null.</summary>
        public string? Handle { get; init; }
    }

    /// <summary>The payer increased its payment for a running stream. The voucher for the higher amount can be sent once this event is persisted.</summary>
    /// <param name="RequestId">The stream's request ID.</param>
    /// <param name="ByMicro">The amount of the increase.</param>
    /// <param name="CumulativeMicro">The new voucher's cumulative amount.</param>
    public sealed record VoucherRaised(string RequestId, ulong ByMicro, ulong CumulativeMicro);

    /// <summary>The payer learned whether a pending voucher was accepted.</summary>
    /// <param name="RequestId">The ID of the request that the voucher pays for.</param>
    /// <param name="Accepted">Whether the payee accepted the voucher.</param>
    /// <param name="HeldMicro">
    /// The total that the payee reports as spent, if it is higher than <paramref name="Accepted"/> implies and a signed voucher covers it. Otherwise 0.
    /// </param>
    /// <param name="CostMicro">The actual cost if it is lower than the price, as for a completed stream. Otherwise 0.</param>
    public sealed record Resolved(string RequestId, bool Accepted, ulong HeldMicro = 0, ulong CostMicro = 0)
    {
        /// <summary>The time of the outcome, in Unix seconds, or 0 if it was not recorded.</summary>
        public ulong At { get; init; }
    }

    /// <summary>The payee refunded a failed call, so the amount is no longer owed.</summary>
    /// <param name="RequestId">The request ID of the call.</param>
    /// <param name="AmountMicro">The refunded amount, which is at most the cost of the call.</param>
    /// <param name="Record">The payee's signed refund record.</param>
    /// <param name="SessionId">The session that paid for the call, if any.</param>
    /// <param name="EarlierChannelId">The replaced or closed channel that paid for the call, or null for the current channel.</param>
    public sealed record Refunded(string RequestId, ulong AmountMicro, ByteString Record, SessionId? SessionId = null, ChannelId? EarlierChannelId = null);

    /// <summary>
    /// A paid call failed or its result was lost. The payer polls the payee until the payee grants or denies a refund. Polling continues after a restart.
    /// </summary>
    /// <param name="RequestId">The request ID of the call.</param>
    /// <param name="SessionId">The session that paid for the call, if any.</param>
    public sealed record RefundAwaited(string RequestId, SessionId? SessionId = null);

    /// <summary>The payer stopped waiting for a call's result. Its status queries for that call now request a refund.</summary>
    /// <param name="RequestId">The request ID of the call or stream.</param>
    /// <param name="ReceivedMicro">The cost of the output that arrived before a stream broke, or null for a call.</param>
    public sealed record Abandoned(string RequestId, ulong? ReceivedMicro = null);

    /// <summary>The payee denied a refund that the payer was waiting for (see <see cref="RefundAwaited"/>).</summary>
    public sealed record RefundDenied(string RequestId) : CallEnded;

    /// <summary>
    /// The payer started to increase the channel's deposit to the specified amount. The increase is sent to the payee, and also to the escrow if the channel
    /// uses one.
    /// </summary>
    public sealed record TopUpBegun(ulong DepositMicro, ulong ValidBefore = 0);

    /// <summary>A top-up finished, and the channel's deposit is now the specified amount. The deposit is unchanged if the payee refused the top-up.</summary>
    /// <remarks><c>Funded</c> means that the escrow now holds the whole deposit of a channel that started on credit.</remarks>
    public sealed record TopUpEnded(ulong DepositMicro, string? TransactionHash = null, bool Funded = false);

    /// <summary>The channel started closing. Only the final voucher can still be signed.</summary>
    public sealed record ClosingBegun;

    /// <summary>The payee rejected the close request, so the channel stays open.</summary>
    public sealed record ClosingRefused(string Reason);

    /// <summary>The channel was closed. The payee received the settled amount, and the rest of the deposit was refunded.</summary>
    public sealed record Closed(ulong SettledMicro, ulong RefundedMicro, string? TransactionHash = null);

    /// <summary>An earlier channel, already replaced by a newer one, was closed. See also the <see cref="Closed"/> event.</summary>
    public sealed record EarlierClosed(ChannelId ChannelId, ulong SettledMicro, ulong RefundedMicro, string? TransactionHash = null);
}

/// <summary>The payer's record of a request, kept once the payee has accepted or rejected the payment for it.</summary>
/// <param name="PriceMicro">The price of the request, in micro-units.</param>
/// <param name="CumulativeMicro">The cumulative amount of the request's voucher, in micro-units.</param>
/// <param name="Accepted">Whether the payee accepted the voucher.</param>
/// <param name="ChannelIndex">The zero-based position of the paying channel in the history of channels to this payee.</param>
/// <param name="UnchargedMicro">The part of the price that was not charged, in micro-units.</param>
internal sealed record PayerRequest(ulong PriceMicro, ulong CumulativeMicro, bool Accepted, int ChannelIndex = 0, ulong UnchargedMicro = 0)
{
    /// <summary>The amount that the payee refunded, in micro-units.</summary>
    public ulong RefundedMicro { get; init; }

    /// <summary>The final cost of the request, in micro-units.</summary>
    public ulong CostMicro => PriceMicro - UnchargedMicro - RefundedMicro;
}

/// <summary>A channel that is no longer used for payments, because it was closed or a newer channel replaced it.</summary>
/// <param name="Terms">The channel's terms.</param>
/// <param name="SignedMicro">The cumulative amount of the highest voucher.</param>
/// <param name="AcceptedMicro">The amount that is confirmed as paid.</param>
/// <param name="Vouchers">The number of signed vouchers.</param>
/// <param name="DepositMicro">The deposit, including top-ups.</param>
/// <param name="SettledMicro">The final amount that the payee received, if the channel is closed.</param>
/// <param name="IsClosed">Whether the channel is closed.</param>
/// <param name="Funded">Whether an escrow held the deposit.</param>
internal sealed record EarlierChannel(
    ChannelTerms Terms,
    ulong SignedMicro,
    ulong AcceptedMicro,
    long Vouchers,
    ulong DepositMicro,
    ulong SettledMicro = 0,
    bool IsClosed = false,
    bool Funded = false
)
{
    /// <summary>The total that the payee refunded for failed calls. This amount is excluded from <see cref="AcceptedMicro"/>.</summary>
    public ulong CallRefundsMicro { get; init; }

    /// <summary>
    /// The amount of this peer's credit with the payee that the channel uses. This is the deposit while the channel is open, and the settled amount after
    /// it is closed. It is zero if an escrow holds the deposit.
    /// </summary>
    public ulong CreditMicro
    {
        get
        {
            if (Funded)
            {
                return 0;
            }

            if (IsClosed)
            {
                return SettledMicro;
            }

            return DepositMicro;
        }
    }

    /// <summary>
    /// Returns the amount of the voucher that closes the channel: the total paid, less any refunds that the payee reports and the payer missed. The payee
    /// can require a higher amount, but only up to the highest voucher that the payer has already signed.
    /// </summary>
    public ulong GetFinalMicro(ulong requiredMicro, ulong callRefundsMicro)
    {
        var paid = AcceptedMicro - Math.Min(callRefundsMicro > CallRefundsMicro ? callRefundsMicro - CallRefundsMicro : 0, AcceptedMicro);
        return requiredMicro <= SignedMicro ? Math.Max(paid, requiredMicro) : paid;
    }

    /// <summary>
    /// Returns whether the payee reports this channel as closed with a valid settled amount. The amount is valid if it is covered by both the deposit and the
    /// payer's highest voucher.
    /// </summary>
    public bool IsValidClose(ChannelStanding standing) =>
        standing is { Known: true, Closed: true }
        && standing.ChannelId.Span.SequenceEqual(ChannelIds.Compute(Terms))
        && standing.SettledMicro <= Math.Max(SignedMicro, AcceptedMicro)
        && standing.SettledMicro <= DepositMicro;
}

/// <summary>The action to take for a payment.</summary>
internal abstract record PayDecision
{
    /// <summary>The decision to issue a new voucher. The event is persisted before the voucher is returned.</summary>
    public sealed record Issue(PayerChannelEvents.VoucherIssued Event) : PayDecision;

    /// <summary>The decision to return the voucher that was already issued for the request.</summary>
    public sealed record Repeat(ulong PriceMicro, ulong CumulativeMicro) : PayDecision;

    /// <summary>The decision to wait until the outcome of a pending voucher is known, because no more vouchers can be issued now.</summary>
    public sealed record Wait : PayDecision;

    /// <summary>The decision to open the payment channel before paying, using the terms that were already proposed.</summary>
    public sealed record Open : PayDecision;

    /// <summary>
    /// The decision to ask the payee how much credit this peer has left. The answer is needed when no channel exists yet, or when the channel's deposit does
    /// not cover the price.
    /// </summary>
    public sealed record QueryCredit : PayDecision;

    /// <summary>The decision to reject the payment.</summary>
    public sealed record Refuse(Refusal Refusal) : PayDecision;
}
