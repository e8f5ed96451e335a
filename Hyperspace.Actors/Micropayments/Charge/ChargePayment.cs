using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>The on-chain settlement status of a payment.</summary>
internal enum SettlementStatus
{
    /// <summary>The payment is not settled yet.</summary>
    Open,

    /// <summary>The payment is settled on chain.</summary>
    Settled,

    /// <summary>The settlement transaction failed.</summary>
    Failed,

    /// <summary>The payment will never be collected, because the tool that it paid for failed or never ran.</summary>
    Refunded,
}

/// <summary>An accepted payment authorization and its settlement status.</summary>
/// <param name="Authorization">The signed authorization.</param>
/// <param name="Fingerprint">The fingerprint of the request that was paid for.</param>
/// <param name="IdempotencyKey">The client's idempotency key for the request, if any.</param>
/// <param name="AcceptedAt">The time at which the authorization was accepted.</param>
internal sealed record ChargePayment(ChargeAuthorization Authorization, string Fingerprint, string? IdempotencyKey, DateTimeOffset AcceptedAt)
{
    public bool IsServed { get; init; }

    public SettlementStatus Settlement { get; init; }

    /// <summary>The number of failed settlement attempts so far. Each attempt uses a separate transaction.</summary>
    public int Attempt { get; init; }

    /// <summary>The part of the authorized amount that is not charged. It is 0 until the request is served.</summary>
    public ulong UnusedMicro { get; init; }

    public ulong Micro => Authorization.Value.MicroUnits - UnusedMicro;

    /// <summary>The ID of the current settlement attempt's transaction. It includes the payer, because two payers can use the same nonce.</summary>
    public string IntentId => $"charge-{Authorization.ChainId}-{Authorization.From}-{Authorization.Nonce}" + (Attempt > 0 ? $"-{Attempt}" : "");

    /// <summary>Creates the event that charges this payment. Only a Permit2 payment can be charged in part, and the charge is never zero.</summary>
    public ChargeEvents.Served Serve(PaidOutcome? outcome, ulong? usedMicro)
    {
        var chargedMicro = Authorization.Settler is null ? Micro : Math.Clamp(usedMicro ?? Micro, 1, Micro);
        return new(Authorization.PaymentId) { Outcome = outcome, UnusedMicro = Micro - chargedMicro };
    }
}
