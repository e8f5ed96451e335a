using Google.Protobuf;
using Hyperspace.Actors.Persistence.Journal;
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
    public sealed record Opened(PayerId PayerPeerId, ChannelTerms Terms, bool OnChain = false, ulong DepositMicro = 0, ulong SettledMicro = 0);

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
    public sealed record Metered(string StreamId, ulong AmountMicro, ulong TotalMicro, string? Tool = null);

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
    }

    /// <summary>A paid request was served.</summary>
    public sealed record Delivered(string RequestId) : CallEnded;

    /// <summary>The payee told the payer that a request was not paid. Any later payment for the request is rejected.</summary>
    public sealed record Voided(string RequestId);

    /// <summary>The channel's deposit was increased to the specified amount. This event applies to channels that use credit instead of an escrow.</summary>
    public sealed record ToppedUp(ulong DepositMicro);

    /// <summary>
    /// An event that records a channel's state as read from the escrow contract. It holds the deposit, the settled amount, and the time at which the payer
    /// asked to close the channel. The time is in Unix seconds, or 0 if the payer has not asked.
    /// </summary>
    public sealed record EscrowObserved(ulong DepositMicro, ulong SettledMicro, ulong CloseRequestedAt);

    /// <summary>The channel started closing with the specified final amount. No further vouchers are accepted.</summary>
    /// <param name="FinalMicro">The cumulative amount of the final voucher.</param>
    /// <param name="Signature">The signature of the final voucher, or empty if there is nothing to claim.</param>
    public sealed record ClosingBegun(ulong FinalMicro, ByteString Signature);

    /// <summary>The escrow rejected the transaction that closes the channel. The transaction is retried on the next close request.</summary>
    public sealed record ClosingFailed(string Reason);

    /// <summary>The channel was settled, and the rest of the deposit was refunded.</summary>
    public sealed record Closed(ulong SettledMicro, ulong RefundedMicro);
}

/// <summary>The payee's record of a request that was paid or voided. A voided request was not paid and can never be paid.</summary>
/// <param name="PriceMicro">The price of the request, in micro-units.</param>
/// <param name="CumulativeMicro">The cumulative amount that was accepted with the request, in micro-units.</param>
/// <param name="IsDelivered">Whether the request was served.</param>
/// <param name="IsPaidSinceRecovery">Whether the request was paid after the actor last recovered, which means that its handler is still running.</param>
internal sealed record PayeeRequest(ulong PriceMicro, ulong CumulativeMicro, bool IsDelivered, bool IsPaidSinceRecovery = false)
{
    public static PayeeRequest Voided { get; } = new(0, 0, false);

    /// <summary>Whether the payment was for a single tool call.</summary>
    public bool ForRun { get; init; }

    /// <summary>Whether the called tool was an agent that serves a task type.</summary>
    public bool IsAgentWork { get; init; }

    /// <summary>Whether the request is a stream that is charged as it runs, and whose cost can still increase.</summary>
    public bool IsMetering { get; init; }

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
