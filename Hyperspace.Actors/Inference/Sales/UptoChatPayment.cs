using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Sales;

/// <summary>An x402 <c>upto</c> permit for a request's maximum cost. It is charged once, when the response ends.</summary>
internal sealed class UptoChatPayment(HttpCharges charges, ChargeAuthorization permit) : IChatPayment
{
    private const string NotCharged = "The model delivered no output.";

    // Responses are not stored, so a retry has no body to compare.
    private static readonly string BodyHash = SaleResponses.ComputeHash([]);

    public PayerId Payer => HttpCharges.GetPayerId(permit);

    public TimeSpan MaxDuration => charges.GetTimeLeft(permit, ChatSaleLimits.MaxDuration);

    public Amount Authorized => permit.Value;

    public Amount Charged { get; private set; } = Amount.Zero(permit.Value.Currency);

    public IAsyncEnumerable<ChatEvent> RaiseAsync(Amount needed, Amount wanted, CancellationToken cancellationToken) =>
        throw new InvalidOperationException($"The permit for {Authorized} covers the maximum cost, but {needed} is needed.");

    public Task<Refusal?> ChargeAsync(Amount total) => Task.FromResult<Refusal?>(null);

    public async Task<Refusal?> SettleAsync(Amount total)
    {
        Charged = total;
        await charges
            .PersistOutcomeAsync(
                total.IsZero
                    ? new ChargeCommands.Failed(permit.PayerKey, permit.PaymentId, NotCharged, 200, BodyHash) { PayerWasNotified = true }
                    : new ChargeCommands.Served(permit.PayerKey, permit.PaymentId, 200, BodyHash) { UsedMicro = total.MicroUnits }
            )
            .ConfigureAwait(false);
        return null;
    }

    public ChatEvent.Payment CreateReceipt()
    {
        var settled = new X402Settled(permit.ChainId, Convert.FromHexString(permit.From.AsSpan(2)), Charged.MicroUnits)
        {
            ErrorReason = Charged.IsZero ? X402Settled.ToolFailed : null,
        };
        return ChatEvent.Payment.FromHeader(X402Headers.Response, settled.ToHeader());
    }
}
