using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Sales;

/// <summary>Computes the amounts that a request to a model authorizes and is charged. No amount exceeds <see cref="MaxCost"/>.</summary>
internal sealed class ChatQuote(SoldModel model, ChatRequest request)
{
    public SoldModel Model => model;

    /// <summary>The request, with the output limit that the client pays for.</summary>
    public ChatRequest Request { get; } =
        request with
        {
            MaxTokens = model.Offer.GetMaxTokens(request with { MaxTokens = request.MaxTokens ?? ChatSaleLimits.DefaultMaxTokens }),
        };

    /// <summary>The highest possible cost of the request.</summary>
    public Amount MaxCost => model.Offer.Price.GetCost(new TokenUsage(MaxInputTokens, 0, Request.MaxTokens!.Value));

    private long MaxInputTokens => model.Offer.ContextTokens > 0 ? Math.Min(request.MaxInputTokens, model.Offer.ContextTokens) : request.MaxInputTokens;

    /// <summary>Returns the cost of the reported usage.</summary>
    public Amount GetCost(TokenUsage usage) =>
        model.Offer.Price.GetCost(usage with { Input = Math.Min(usage.Input, MaxInputTokens), Output = Math.Min(usage.Output, Request.MaxTokens!.Value) });

    /// <summary>Returns the amount that must be authorized for the usage so far and some more output. An unknown prompt counts at its maximum.</summary>
    public Amount GetUpperBound(TokenUsage soFar, int moreTokens) =>
        GetCost(new TokenUsage(soFar.Input > 0 ? soFar.Input : MaxInputTokens, soFar.CachedInput, soFar.Output + moreTokens));

    /// <summary>Returns an amount that the final cost cannot be below. A backend may report its cache hits only at the end.</summary>
    public Amount GetLowerBound(TokenUsage soFar) => GetCost(soFar with { CachedInput = soFar.Input });

    /// <summary>Returns the cost of a request that the client abandoned after some output. An unknown prompt is estimated.</summary>
    public Amount GetAbandonedCost(TokenUsage soFar) => GetCost(soFar.Input > 0 ? soFar : soFar with { Input = request.EstimatedInputTokens });
}
