using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Sales;

/// <summary>An accepted payment for one chat completion. All amounts are totals for the request. <see cref="SettleAsync"/> must be called once.</summary>
internal interface IChatPayment
{
    PayerId Payer { get; }

    /// <summary>The time after which the response must end.</summary>
    TimeSpan MaxDuration { get; }

    /// <summary>The amount that the payer has authorized so far.</summary>
    Amount Authorized { get; }

    /// <summary>The amount that has been charged so far.</summary>
    Amount Charged { get; }

    /// <summary>
    /// Asks the payer to authorize <paramref name="wanted"/>, and waits until it has authorized <paramref name="needed"/>. Returns the events for the client,
    /// which end with <see cref="ChatEvent.Failed"/> if the payer does not pay.
    /// </summary>
    IAsyncEnumerable<ChatEvent> RaiseAsync(Amount needed, Amount wanted, CancellationToken cancellationToken);

    /// <summary>Charges a part of the cost, if the scheme can. Returns a refusal if the response must stop, or null.</summary>
    Task<Refusal?> ChargeAsync(Amount total);

    /// <summary>Charges the final cost, which may be zero, and releases the rest. Returns a refusal if the cost could not be charged, or null.</summary>
    Task<Refusal?> SettleAsync(Amount total);

    /// <summary>Creates the receipt of the settled payment.</summary>
    ChatEvent.Payment CreateReceipt();
}
