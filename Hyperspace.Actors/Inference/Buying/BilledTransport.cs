using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>Charges each attempt at a priced URL to the request's session.</summary>
internal sealed class BilledTransport(ModelTransport inner, SoldModel model, ChargeServices charges) : ModelTransport
{
    private const int CharactersPerToken = 4;

    public override async Task<Completion> SendAsync(IEnumerable<ChatMessage> messages, ModelRequestOptions options, CancellationToken cancellationToken)
    {
        var estimate = new UsageEstimate(messages.Sum(message => message.Text.Length) / CharactersPerToken, options.MaxOutputTokens);
        var reservation = ModelCall.CreateReservation(charges.Calls, options.Routing, $"{charges.Calls.Catalog.Self}/{model.Offer.LedgerName}", null);
        await using var charge = new ProviderCharge(charges, options.Routing, model, estimate, reservation);
        if (await charge.OpenAsync(cancellationToken).ConfigureAwait(false) is { } refusal)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return Completion.Failed(ProviderFault.From(ModelError.From(refusal)));
        }

        charge.Start();
        var answer = await inner.SendAsync(messages, options, cancellationToken).ConfigureAwait(false);
        if (answer.Usage != default)
        {
            charge.Report(answer.Usage);
        }
        else if (answer.Fault is null)
        {
            charge.Report(new(estimate.Input, CachedInput: 0, 1 + (answer.Text.Length / CharactersPerToken)));
        }

        if (answer.Fault is { } fault)
        {
            charge.Fail(fault);
        }

        return answer;
    }

    public override void Dispose()
    {
        inner.Dispose();
        base.Dispose();
    }
}
