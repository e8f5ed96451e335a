using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>The persisted events of one payer's HTTP payments.</summary>
internal static class ChargeEvents
{
    /// <summary>A signed payment authorization was accepted, and the request that it pays for can be served.</summary>
    public sealed record Accepted(ChargeAuthorization Authorization, string Fingerprint, string? IdempotencyKey, DateTimeOffset At)
    {
        /// <summary>The tool that was paid for, or null if unknown.</summary>
        public string? Tool { get; init; }
    }

    /// <summary>This peer has served the request that a payment was made for.</summary>
    public sealed record Served(string PaymentId) : CallEnded
    {
        /// <summary>The part of the authorized amount that is not charged, in micro-units.</summary>
        public ulong UnusedMicro { get; init; }
    }

    /// <summary>
    /// A payment was refunded because its request was not served. No money moves: this peer never submits the payer's authorization to the chain.
    /// </summary>
    public sealed record Refunded(string PaymentId, string Reason, DateTimeOffset At);

    /// <summary>A payment is about to be submitted to the chain, where anyone can read its authorization.</summary>
    public sealed record Submitted(string PaymentId);

    /// <summary>The facilitator reported the transaction of a payment. Only the chain shows whether that transaction executed.</summary>
    public sealed record Broadcast(string PaymentId, string TransactionHash);

    /// <summary>A payment was settled on chain.</summary>
    /// <param name="PaymentId">The payment ID.</param>
    /// <param name="TransactionHash">The transaction hash, in the form <c>0x…</c>.</param>
    /// <param name="FeeWei">The gas fee that this peer paid, in wei as a decimal string.</param>
    public sealed record Settled(string PaymentId, string TransactionHash, string FeeWei);

    /// <summary>A payment could not be settled on chain, so the payer still owes the amount.</summary>
    public sealed record Failed(string PaymentId, string Reason)
    {
        /// <summary>The reason of a payment that was not settled in time.</summary>
        public const string ExpiredReason = "The authorization is expired.";

        // The second entry is the selector of Permit2's SignatureExpired(uint256).
        private static readonly string[] LapseReasons = ["expired", "0xcd21db4f", "another program used its nonce"];

        /// <summary>Whether the payer is known to have caused the failure. Events that predate this field have only their reason.</summary>
        public bool IsDefault { get; init; }

        /// <summary>Returns whether the payment failed only because this peer did not collect it in time.</summary>
        public bool IsLapse() => !IsDefault && LapseReasons.Any(Reason.Contains);
    }

    /// <summary>A settlement starts again with a new transaction, because a payer with a debt sent a request or the wallet's transaction was dropped.</summary>
    public sealed record Retried(string PaymentId);
}
