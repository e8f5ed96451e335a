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

    /// <summary>The authorization expired before this peer collected it. The ledger keeps the debt, but the payer is still served.</summary>
    Lapsed,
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

    /// <summary>The hash of the transaction that the facilitator reported, or null.</summary>
    public string? TransactionHash { get; init; }

    /// <summary>Whether the payer caused the settlement to fail. False for a failure from a snapshot that predates this field.</summary>
    public bool IsDefault { get; init; }

    public ulong Micro => Authorization.Value.MicroUnits - UnusedMicro;

    /// <summary>The ID of the current settlement attempt's transaction. It includes the payer, because two payers can use the same nonce.</summary>
    public string IntentId => $"charge-{Authorization.ChainId}-{Authorization.From}-{Authorization.Nonce}" + (Attempt > 0 ? $"-{Attempt}" : "");

    /// <summary>Returns the query for this payment's route to the chain.</summary>
    public RouteQuery ToRouteQuery() => RouteQuery.For(Authorization, Micro);

    /// <summary>Creates the event that charges this payment. Only a Permit2 payment can be charged in part, and the charge is never zero.</summary>
    public ChargeEvents.Served Serve(PaidOutcome? outcome, ulong? usedMicro)
    {
        var chargedMicro = Authorization.Settler is null ? Micro : Math.Clamp(usedMicro ?? Micro, 1, Micro);
        return new(Authorization.PaymentId) { Outcome = outcome, UnusedMicro = Micro - chargedMicro };
    }
}
