using System.Text;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>Charges each attempt at a priced URL to the request's session. This type is thread-safe.</summary>
/// <remarks>A provider bills beyond any reservation, so an attempt starts only if the budget covers the longest answer so far.</remarks>
internal sealed class BilledTransport(ModelTransport inner, SoldModel model, ChargeServices charges) : ModelTransport
{
    private const int BytesPerToken = 4;

    private readonly Lock _gate = new();

    // The most by which a request's reported usage has exceeded the estimate of its input.
    private TokenUsage _excess = new(Input: 64, CachedInput: 0, Output: 16);

    public override async Task<Completion> SendAsync(IEnumerable<ChatMessage> messages, ModelRequestOptions options, CancellationToken cancellationToken)
    {
        var input = messages.Sum(message => CountTokens(message.Text));
        var excess = Observe(default);
        var estimate = new UsageEstimate(input + excess.Input, options.MaxOutputTokens) { ExpectedOutput = options.MaxOutputTokens ?? excess.Output };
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
            Observe(answer.Usage with { Input = answer.Usage.Input - input });
        }
        else if (answer.Fault is null)
        {
            charge.Report(new(input, CachedInput: 0, CountTokens(answer.Text)));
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

    private static long CountTokens(string text) => 1 + (Encoding.UTF8.GetByteCount(text) / BytesPerToken);

    private TokenUsage Observe(TokenUsage excess)
    {
        lock (_gate)
        {
            _excess = new(Math.Max(_excess.Input, excess.Input), CachedInput: 0, Math.Max(_excess.Output, excess.Output));
            return _excess;
        }
    }
}
