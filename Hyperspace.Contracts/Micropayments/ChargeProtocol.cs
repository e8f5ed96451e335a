using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>Identifies one payer and currency. The payer's per-call HTTP payments (charges) are tracked under this key.</summary>
/// <param name="Value">The key in the form <c>{address}:{currency}</c>. The address is <c>0x</c> followed by 40 lowercase hex digits.</param>
public readonly record struct PayerKey(string Value)
{
    /// <inheritdoc/>
    public override string ToString() => Value;
}

/// <summary>A message for the actor that manages one payer's per-call HTTP payments (charges) in one currency.</summary>
public interface IChargeMessage
{
    /// <summary>The local key of the payer.</summary>
    PayerKey PayerKey { get; }
}

/// <summary>A verified EIP-3009 or Permit2 authorization. Addresses, the nonce and the signature are lowercase hex with a <c>0x</c> prefix.</summary>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Token">The address of the token contract.</param>
/// <param name="From">The payer's address.</param>
/// <param name="To">The payee's address, which is this peer's wallet or its payout address.</param>
/// <param name="Value">The authorized amount. One micro-unit equals one base unit of the token.</param>
/// <param name="ValidAfter">The start of the validity period, in Unix seconds.</param>
/// <param name="ValidBefore">The end of the validity period, in Unix seconds.</param>
/// <param name="Nonce">The 32-byte nonce.</param>
/// <param name="Signature">The 65-byte signature.</param>
public sealed record ChargeAuthorization(
    ulong ChainId,
    string Token,
    string From,
    string To,
    Amount Value,
    ulong ValidAfter,
    ulong ValidBefore,
    string Nonce,
    string Signature
)
{
    /// <summary>
    /// For a Permit2 authorization, the only account that can submit it. <see cref="Value"/> is then the maximum amount to charge. Null for EIP-3009.
    /// </summary>
    public string? Settler { get; init; }

    /// <summary>Whether <see cref="To"/> is a payout address outside this peer's wallet.</summary>
    public bool IsPayout { get; init; }

    /// <summary>
    /// The unique ID of this payment authorization, made from its chain, token and nonce. The ID ensures that an authorization is counted only once, even if a
    /// client sends it in several different payment headers.
    /// </summary>
    public string PaymentId => $"{ChainId}:{Token}:{Nonce}";

    /// <summary>The key of the payer to whom the authorization belongs.</summary>
    public PayerKey PayerKey => new($"{From}:{Value.Currency}");
}

/// <summary>Commands for the actor that manages one payer's per-call HTTP payments (charges).</summary>
public static class ChargeCommands
{
    /// <summary>
    /// Accepts a verified payment authorization for one request, and persists the authorization before replying. Replies with <see cref="ChargeAccepted"/>
    /// or a <see cref="Refusal"/>. CONFLICT means that the authorization was used for another request. ALREADY_SERVED means that the authorization was
    /// already used. A used authorization may be public on chain, so it no longer identifies the caller. PAYER_OWES means that the payer's earlier payments
    /// could not be settled. PAYMENT_INSUFFICIENT means that the payer lacks the funds. RATE_LIMITED means that the payer has too many unsettled payments.
    /// </summary>
    /// <param name="PayerKey">The key of the payer who signed the authorization.</param>
    /// <param name="Authorization">The signed authorization.</param>
    /// <param name="Fingerprint">The fingerprint of the request, derived from its tool and parameters.</param>
    /// <param name="IdempotencyKey">The client's idempotency key, or null if the client sent none.</param>
    /// <param name="Funds">The payer's on-chain token balance.</param>
    public sealed record Accept(PayerKey PayerKey, ChargeAuthorization Authorization, string Fingerprint, string? IdempotencyKey, Amount Funds) : IChargeMessage
    {
        /// <summary>
        /// Whether the payment header that the client sent includes data that never appears on chain. If so, a third party cannot recreate the header by
        /// reading the settlement transaction.
        /// </summary>
        public bool IsSecret { get; init; }

        /// <summary>The tool that the authorization pays for, or null if the payment is not for a tool.</summary>
        public string? Tool { get; init; }
    }

    /// <summary>Records in the journal that a paid request was served. Replies with <see cref="ChargeView"/>.</summary>
    /// <param name="PayerKey">The key of the payer.</param>
    /// <param name="PaymentId">The <see cref="ChargeAuthorization.PaymentId"/> of the authorization.</param>
    public sealed record Served(PayerKey PayerKey, string PaymentId) : IChargeMessage
    {
        /// <summary>The part of a Permit2 authorization to charge, in micro-units, or null to charge all of it.</summary>
        public ulong? UsedMicro { get; init; }

        /// <summary>The tool's result, or null if there is no result to store.</summary>
        public PaidOutcome? Outcome { get; init; }
    }

    /// <summary>
    /// Records that the tool failed for a paid request, and waives the charge. This command is idempotent. Replies with <see cref="ChargeEnded"/>.
    /// </summary>
    /// <param name="PayerKey">The key of the payer.</param>
    /// <param name="PaymentId">The <see cref="ChargeAuthorization.PaymentId"/> of the authorization.</param>
    /// <param name="Reason">The reason for the failure.</param>
    public sealed record Failed(PayerKey PayerKey, string PaymentId, string Reason) : IChargeMessage;

    /// <summary>
    /// Starts settling all of a payer's unsettled payments on chain, however small their total is. Replies with <see cref="ChargeView"/> without waiting for
    /// settlement.
    /// </summary>
    public sealed record Settle(PayerKey PayerKey) : IChargeMessage;

    /// <summary>Gets the totals of a payer's charges. Replies with <see cref="ChargeView"/>.</summary>
    public sealed record Get(PayerKey PayerKey) : IChargeMessage;

    /// <summary>Checks whether an authorization was used, without accepting it. Replies with <see cref="ChargeUsage"/>.</summary>
    public sealed record GetUsage(PayerKey PayerKey, string PaymentId) : IChargeMessage;
}

/// <summary>Reports whether an authorization was accepted for a request that has since been served, refunded or interrupted.</summary>
public sealed record ChargeUsage(bool IsUsed);

/// <summary>Confirms that a request is paid.</summary>
/// <param name="PayerKey">The key of the payer.</param>
/// <param name="PaymentId">The ID of the payment that covers the request. For a retry with the same idempotency key, this is the original payment.</param>
/// <param name="IsDuplicate">Whether the request was already paid, in which case it was not charged again.</param>
/// <param name="WasServed">Whether the request was already served.</param>
public sealed record ChargeAccepted(PayerKey PayerKey, string PaymentId, bool IsDuplicate, bool WasServed)
{
    /// <summary>Whether the payment was refunded because an earlier attempt of the same request failed or was interrupted.</summary>
    public bool WasRefunded { get; init; }

    /// <summary>Whether the payment was accepted before a restart and has no outcome. The request may have run, so it must not start again.</summary>
    public bool WasInterrupted { get; init; }

    /// <summary>The expiry of the original payment in Unix seconds, if it differs from that of the retry's authorization. Otherwise null.</summary>
    public ulong? OriginalValidBefore { get; init; }
}

/// <summary>Reports whether a failed request was charged.</summary>
/// <param name="PayerKey">The key of the payer.</param>
/// <param name="PaymentId">The payment ID.</param>
/// <param name="IsRefunded">Whether the charge was waived. If false, the full price is charged because too many of the payer's calls have failed.</param>
public sealed record ChargeEnded(PayerKey PayerKey, string PaymentId, bool IsRefunded) : IChargeReply;

/// <summary>The totals of a payer's charges.</summary>
/// <param name="PayerKey">The key of the payer.</param>
/// <param name="Payments">The number of stored authorizations. An authorization is stored until it can no longer be used.</param>
/// <param name="Unsettled">The amount accepted but not yet settled on chain.</param>
/// <param name="Settled">The total amount settled on chain.</param>
/// <param name="Owed">The amount that could not be settled. The payer is not served while it owes a part through its own fault.</param>
public sealed record ChargeView(PayerKey PayerKey, int Payments, Amount Unsettled, Amount Settled, Amount Owed) : IChargeReply;

/// <summary>
/// Commands for the actor that lists the payers whose per-call HTTP payments (charges) are not yet settled. These commands are sent by the actors that manage
/// each payer's charges.
/// </summary>
public static class ChargedPayerCommands
{
    /// <summary>
    /// Adds a payer to the persistent list of payers with unsettled HTTP payments. Sent before any payment from that payer is accepted. At startup, this peer
    /// uses the list to start an actor for each payer, which manages that payer's payments. Replies with <see cref="ChargedPayerListed"/>.
    /// </summary>
    public sealed record Add(PayerKey PayerKey);

    /// <summary>
    /// Removes a payer from the persistent list of payers with unsettled HTTP payments. Sent once all of that payer's payments are settled. Replies with
    /// <see cref="ChargedPayerListed"/>.
    /// </summary>
    public sealed record Remove(PayerKey PayerKey);

    /// <summary>For each payer with unsettled HTTP payments, starts the actor that manages those payments. Replies with <see cref="ChargedPayers"/>.</summary>
    public sealed record ActivateAll;
}

/// <summary>Confirms that the list of payers was updated.</summary>
public sealed record ChargedPayerListed(PayerKey PayerKey);

/// <summary>The payers that may have unsettled charges.</summary>
public sealed record ChargedPayers(IReadOnlyList<PayerKey> PayerKeys);

/// <summary>
/// The reply to a command that records whether a paid request was served or failed. The reply is a <see cref="ChargeView"/> or a <see cref="ChargeEnded"/>.
/// </summary>
public interface IChargeReply;
