using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The persisted events of the payee's side of a channel. Amounts are in micro-units.</summary>
internal static class PayeeChannelEvents
{
    /// <summary>The channel was opened.</summary>
    /// <param name="PayerPeerId">The payer's peer ID, or <c>eip155:{chainId}:{0x…}</c>.</param>
    /// <param name="Terms">The channel's terms. The salt is empty if the channel was opened from on-chain data.</param>
    /// <param name="OnChain">Whether an escrow holds the deposit. If false, the channel is a credit channel.</param>
    /// <param name="DepositMicro">The deposit in the escrow for an on-chain channel, or 0 if the deposit in the terms applies.</param>
    /// <param name="SettledMicro">The amount that was settled before this peer first saw the channel.</param>
    public sealed record Opened(PayerId PayerPeerId, ChannelTerms Terms, bool OnChain = false, ulong DepositMicro = 0, ulong SettledMicro = 0)
    {
        /// <summary>The amount that counts as already spent. An x402 client resumes its vouchers from the amount that was claimed.</summary>
        public ulong InitialSpentMicro => Terms.Domain == (uint)ChannelDomain.Batch ? SettledMicro : 0;
    }

    /// <summary>A voucher was accepted, and its request can be served.</summary>
    /// <param name="RequestId">The request ID, or an empty string if the voucher only adds to the balance.</param>
    /// <param name="PriceMicro">The amount spent on the request.</param>
    /// <param name="CumulativeMicro">
    /// The voucher's cumulative amount. The amount can be lower than the amount already accepted if the balance covers the price.
    /// </param>
    /// <param name="Signature">The voucher's signature, or empty if this is not the highest voucher.</param>
    /// <param name="Memo">The payer's description of the payment.</param>
    public sealed record VoucherTaken(string RequestId, ulong PriceMicro, ulong CumulativeMicro, ByteString Signature, string? Memo = null)
    {
        /// <summary>Whether the voucher paid for a single tool call.</summary>
        public bool ForRun { get; init; }

        /// <inheritdoc cref="PayeeChannelCommands.Accept.Run"/>
        public CallLease? Run { get; init; }

        /// <summary>The tool that was paid for, or null if the payment was not for a tool or the tool is unknown.</summary>
        public string? Tool { get; init; }
    }

    /// <summary>A request was paid from the channel's balance and can be served.</summary>
    public sealed record Spent(string RequestId, ulong AmountMicro, string? Memo = null);

    /// <summary>Part of a stream was paid from the channel's balance, and the stream can continue.</summary>
    /// <param name="StreamId">The stream's request ID.</param>
    /// <param name="AmountMicro">The amount spent by this event.</param>
    /// <param name="TotalMicro">The total cost of the stream so far.</param>
    /// <param name="Tool">The tool that produces the stream, or null if unknown.</param>
    /// <param name="MaxRefundMicro">The maximum refund for output that is lost in transit.</param>
    public sealed record Metered(string StreamId, ulong AmountMicro, ulong TotalMicro, string? Tool = null, ulong MaxRefundMicro = 0);

    /// <summary>The payee reported a stream's total cost to the payer. The cost can no longer change.</summary>
    /// <param name="StreamId">The stream's request ID.</param>
    public sealed record MeteringEnded(string StreamId);

    /// <summary>A paid call failed, and its price was refunded to the channel's balance.</summary>
    /// <param name="RequestId">The request ID of the call.</param>
    /// <param name="AmountMicro">The refunded amount.</param>
    /// <param name="Record">The signed refund record for the payer.</param>
    /// <param name="Tool">The tool that failed, or null if unknown.</param>
    public sealed record Refunded(string RequestId, ulong AmountMicro, ByteString Record, string? Tool = null) : CallEnded
    {
        /// <summary>Whether the payer canceled the call, or abandoned it after it was served. This value is not persisted.</summary>
        public bool WasServed { get; init; }

        /// <summary>Whether the request is a broken stream whose delivered output stays paid.</summary>
        public bool IsPartial { get; init; }
    }

    /// <summary>The channel's totals were raised to those of the payer's statement, whose voucher covers the amount spent.</summary>
    public sealed record Recovered(ulong SpentMicro, ulong CallRefundsMicro, ulong CumulativeMicro, ByteString Signature);

    /// <summary>A request that is paid after its run is about to run. It can still be paid, but cannot start again.</summary>
    public sealed record UnpaidStarted(string RequestId);

    /// <summary>A paid request was served.</summary>
    public sealed record Delivered(string RequestId) : CallEnded;

    /// <summary>The payee told the payer that a request was not paid. Any later payment for the request is rejected.</summary>
    public sealed record Voided(string RequestId);

    /// <summary>The channel's deposit was increased to the specified amount. This event applies to channels that use credit instead of an escrow.</summary>
    public sealed record ToppedUp(ulong DepositMicro);

    /// <summary>
    /// A channel's state was read from the escrow: the deposit, the settled amount, and the time of the payer's close request. The time is in Unix seconds,
    /// or 0 if there is no such request.
    /// </summary>
    public sealed record EscrowObserved(ulong DepositMicro, ulong SettledMicro, ulong CloseRequestedAt)
    {
        /// <summary>The local time of the read, in Unix seconds, or 0 in a legacy event.</summary>
        public ulong At { get; init; }

        /// <summary>The time from which the payer can withdraw, in Unix seconds, or 0 if unknown or if no withdrawal is pending.</summary>
        public ulong WithdrawableAt { get; init; }

        /// <summary>The total that the payer spent but that the escrow no longer holds. The amount decreases if the deposit is restored.</summary>
        public ulong LostMicro { get; init; }

        /// <summary>Whether newly settled earnings arrived in the wallet and must be forwarded to the payout address.</summary>
        public bool IsForwarded { get; init; }

        /// <summary>The hash of the transaction that caused the change, or null if unknown.</summary>
        public string? TransactionHash { get; init; }
    }

    /// <summary>A claim is about to be submitted. The claim is retried until it succeeds or fails, even after a crash.</summary>
    /// <param name="TotalMicro">The cumulative amount to claim.</param>
    /// <param name="VoucherMicro">The cumulative amount of the voucher that proves the claim.</param>
    /// <param name="Signature">The voucher's signature.</param>
    public sealed record ClaimBegun(ulong TotalMicro, ulong VoucherMicro, ByteString Signature);

    /// <summary>The claim in flight was paid out, or failed with the specified error.</summary>
    public sealed record ClaimEnded(string? Error);

    /// <summary>A transfer of claimed earnings from the wallet to the payout address (<c>0x…</c>) is about to be submitted.</summary>
    public sealed record PayoutBegun(ulong AmountMicro, string To);

    /// <summary>The transfer to the payout address ended, and the specified amount is no longer due. The amount is 0 if the transfer failed.</summary>
    public sealed record PayoutEnded(ulong AmountMicro);

    /// <summary>The refund of an x402 client's channel is final, and the channel accepts vouchers again.</summary>
    public sealed record Reopened;

    /// <summary>The channel started closing with the specified final amount. No further vouchers are accepted.</summary>
    /// <param name="FinalMicro">The cumulative amount to settle.</param>
    /// <param name="Signature">The signature of the final voucher. Empty if there is nothing to claim. The batch domain uses the highest voucher.</param>
    public sealed record ClosingBegun(ulong FinalMicro, ByteString Signature)
    {
        /// <summary>The unspent amount that a partial refund leaves in the channel.</summary>
        public ulong RemainingMicro { get; init; }
    }

    /// <summary>The escrow rejected the transaction that closes the channel. The transaction is retried on the next close request.</summary>
    public sealed record ClosingFailed(string Reason);

    /// <summary>The channel was settled, and the rest of the deposit was refunded.</summary>
    public sealed record Closed(ulong SettledMicro, ulong RefundedMicro);
}

/// <summary>The payee's record of a request that was paid or voided. A voided request was not paid and can never be paid.</summary>
/// <param name="PriceMicro">The price of the request, in micro-units.</param>
/// <param name="CumulativeMicro">The cumulative amount that was accepted with the request, in micro-units.</param>
/// <param name="IsDelivered">Whether the request was served.</param>
/// <param name="IsPaidSinceRecovery">Whether the request was paid after the actor last recovered.</param>
internal sealed record PayeeRequest(ulong PriceMicro, ulong CumulativeMicro, bool IsDelivered, bool IsPaidSinceRecovery = false)
{
    public static PayeeRequest Voided { get; } = new(0, 0, false);

    /// <summary>A request that started before its payment. It counts as voided until that payment arrives.</summary>
    public static PayeeRequest StartedUnpaid { get; } = Voided with { ForRun = true };

    /// <summary>Whether the payment was for a single tool call.</summary>
    public bool ForRun { get; init; }

    /// <inheritdoc cref="PayeeChannelCommands.Accept.Run"/>
    public CallLease? Run { get; init; }

    /// <summary>Whether the request is a stream that is charged as it runs, and whose cost can still increase.</summary>
    public bool IsMetering { get; init; }

    /// <summary>The maximum refund for a stream's lost output, or 0 for other requests.</summary>
    public ulong MaxRefundMicro { get; init; }

    /// <summary>The tool or model whose income a refund reduces, or null for a direct payment.</summary>
    public string? Tool { get; init; }

    /// <summary>The signed refund record, or null if the request was not refunded.</summary>
    public ByteString? Refund { get; init; }

    /// <summary>
    /// Whether the request was voided, which means that it was not paid and can never be paid. A voided request is recognized by its cumulative voucher amount
    /// of zero.
    /// </summary>
    public bool IsVoided => CumulativeMicro == 0;
}

/// <summary>The result of a payee channel command: an optional event to persist, and the reply to send afterward.</summary>
internal readonly record struct PayeeDecision(object? Event, object Reply);

/// <summary>Creates the function that verifies a channel's vouchers, given the channel's ID and terms.</summary>
internal delegate Func<Voucher, bool> VoucherVerifierFactory(ReadOnlyMemory<byte> channelId, ChannelTerms terms);
