using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>Channel commands for streams, which are paid incrementally during delivery. Includes commands for both the payer and the payee.</summary>
public static class MeteringCommands
{
    /// <summary>
    /// Increases the amount authorized for a running stream by <paramref name="Increment"/>. A voucher for the increase is signed and persisted before the
    /// reply is sent. Replies with <see cref="VoucherSigned"/> or a <see cref="Refusal"/>. The reply's price field holds the total authorized for the stream so
    /// far.
    /// </summary>
    /// <param name="ChannelKey">The key of the payer channel.</param>
    /// <param name="RequestId">The request ID of the stream payment started by <see cref="PayerChannelCommands.Pay"/>.</param>
    /// <param name="Increment">The amount to add.</param>
    public sealed record Raise(ChannelKey ChannelKey, string RequestId, Amount Increment) : IPayerChannelMessage
    {
        /// <inheritdoc cref="PayerChannelCommands.Pay.IsFromToken"/>
        public bool IsFromToken { get; init; }
    }

    /// <summary>
    /// Records the final cost of a stream. Any amount that was authorized but not used stays in the channel for later payments. Replies with
    /// <see cref="PaymentStatus"/>.
    /// </summary>
    /// <param name="ChannelKey">The key of the payer channel.</param>
    /// <param name="RequestId">The request ID of the stream.</param>
    /// <param name="Cost">The amount that the payee charged, which cannot exceed the authorized amount.</param>
    public sealed record EndStream(ChannelKey ChannelKey, string RequestId, Amount Cost) : IPayerChannelMessage;

    /// <summary>
    /// Records the cost of the output that arrived before a stream broke. Status queries for the stream then request a refund of any higher charge. Replies
    /// with <see cref="PayerChannelView"/> once the change is persisted.
    /// </summary>
    public sealed record AbandonStream(ChannelKey ChannelKey, string RequestId, Amount Received) : IPayerChannelMessage;

    /// <summary>
    /// Raises the total charged for a stream to <paramref name="Total"/>. The increase is deducted from the channel's unspent balance. Nothing is charged if
    /// the total has not increased. The charge is persisted before the reply is sent, so deliver tokens only after the reply. Replies with
    /// <see cref="VoucherAccepted"/> on success. If the balance is too low, replies with <see cref="VoucherRefused"/> and the code PAYMENT_INSUFFICIENT. That
    /// reply states the cumulative amount that the next voucher must reach.
    /// </summary>
    /// <param name="ChannelId">The channel ID.</param>
    /// <param name="PayerId">The payer's ID.</param>
    /// <param name="StreamId">The stream ID, which is the request ID of the call.</param>
    /// <param name="PreviousTotal">The stream's total when it was last metered, or zero for the first command.</param>
    /// <param name="Total">The total cost of the stream so far.</param>
    public sealed record Meter(ChannelId ChannelId, PayerId PayerId, string StreamId, Amount PreviousTotal, Amount Total) : IPayeeChannelMessage
    {
        /// <summary>The streaming tool, or null if unknown.</summary>
        public string? Tool { get; init; }

        /// <summary>The maximum refund for output that is lost in transit, in micro-units.</summary>
        public ulong MaxRefundMicro { get; init; }
    }
}
