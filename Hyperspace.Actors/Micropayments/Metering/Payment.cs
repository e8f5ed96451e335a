using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Metering;

/// <summary>
/// The seller's side of one request's payment, for any payment method. The base class is the payment of a free request. All amounts are totals for the request.
/// Operations that move money cannot be canceled, because their change may already be persisted.
/// </summary>
internal class Payment(PayerId payer, string requestId, Amount price)
{
    public PayerId Payer => payer;

    /// <summary>The ID under which the payer's results are stored and its limits are counted.</summary>
    public virtual string Account => payer.Value;

    /// <summary>The request's ID. Accepting a retry can change it to the ID of the original request.</summary>
    public string RequestId { get; protected set; } = requestId;

    /// <summary>The channel that a retry must name to get the stored result, or empty if the request ID identifies the payment.</summary>
    public virtual string ResultScope => "";

    public virtual Amount Authorized => price;

    public Amount Charged { get; protected set; } = Amount.Zero(price.Currency);

    /// <summary>Whether <see cref="AcceptAsync"/> found that the request was already paid.</summary>
    public bool IsRetry { get; protected set; }

    /// <summary>Whether the request may already have run, so that it must not be started again.</summary>
    public bool IsUsed { get; protected set; }

    /// <summary>Returns how long the work can take and still leave time to collect the payment.</summary>
    public virtual TimeSpan GetTimeLeft(TimeSpan max) => max;

    /// <summary>Applies the checks that only a new payment must pass. Returns a refusal, or null.</summary>
    public virtual ValueTask<Refusal?> ValidateAsync() => default;

    /// <summary>Returns whether the request is known to be paid already. Nothing is charged.</summary>
    public virtual ValueTask<bool> WasAcceptedAsync() => default;

    /// <summary>Secures the payment before any work is done. Returns a refusal, or null.</summary>
    /// <param name="isRetry">Whether the seller already knows the request, so that its original price applies.</param>
    public virtual ValueTask<Refusal?> AcceptAsync(bool isRetry) => default;

    /// <summary>
    /// Asks the payer to authorize <paramref name="wanted"/>, and waits until it has authorized <paramref name="needed"/>. Returns the events for the payer,
    /// which end with <see cref="ChatEvent.Failed"/> if it does not pay.
    /// </summary>
    public virtual IAsyncEnumerable<ChatEvent> RaiseAsync(Amount needed, Amount wanted, CancellationToken cancellationToken)
    {
        if (needed <= Authorized)
        {
            return AsyncEnumerable.Empty<ChatEvent>();
        }

        throw new InvalidOperationException($"{needed} exceeds the fixed payment of {Authorized}.");
    }

    /// <summary>Sets the amount to charge if the payer ends the payment now. Returns a refusal if it has already done so, or null.</summary>
    public virtual Refusal? Owe(Amount total) => null;

    /// <summary>Charges a part of the cost, if the method can. A charge is never lowered. Returns a refusal, or null.</summary>
    public virtual ValueTask<Refusal?> ChargeAsync(Amount total) => default;

    /// <summary>Charges the final cost, stores the result if there is one, and releases the rest. Returns a refusal if the result must be withheld.</summary>
    public virtual ValueTask<Refusal?> SettleAsync(Amount total, PaidOutcome? result = null) => default;

    /// <summary>Refunds a failed call. Returns its outcome with the refund, or with the reason that it is charged.</summary>
    public virtual ValueTask<ToolOutcome> RefundAsync(FailedCall call) => new(call.Outcome);

    /// <summary>Returns whether a retry receives this outcome instead of a new run.</summary>
    public virtual bool IsFinal(ToolOutcome outcome) => true;

    /// <summary>Returns the response to a retry, given the stored outcome or null if there is none.</summary>
    public virtual ValueTask<Reply<ToolOutcome>> ReplayAsync(ToolOutcome? stored) =>
        new(
            stored is null
                ? new Refusal(
                    ErrorCodes.AlreadyServed,
                    "This request was already paid for, but its result is no longer stored. It was not run or charged again."
                )
                : stored
        );
}

/// <summary>A failed call, its cost if it is not refunded, whether the buyer canceled it, and a function that converts an outcome for the journal.</summary>
internal sealed record FailedCall(ToolOutcome Outcome, Amount Cost, bool IsCanceled, Func<ToolOutcome, PaidOutcome?> Store)
{
    /// <summary>Returns the outcome of the call if it is charged.</summary>
    public ToolOutcome NotRefunded(string reason) => new(Outcome) { Error = $"{Outcome.Error} The payment was not refunded: {reason}" };
}
