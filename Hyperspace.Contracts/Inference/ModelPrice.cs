using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Inference;

/// <summary>The price of a model, in micro-USDC per million tokens.</summary>
/// <param name="Input">The price of prompt tokens that are not cached.</param>
/// <param name="CachedInput">The price of cached prompt tokens. It never exceeds <paramref name="Input"/>.</param>
/// <param name="Output">The price of generated tokens.</param>
public readonly record struct ModelPrice(ulong Input, ulong CachedInput, ulong Output)
{
    private const ulong Million = 1_000_000;

    /// <summary>Whether the model is free.</summary>
    public bool IsZero => this == default;

    /// <summary>Returns the cost of a request. The sum is rounded up to a whole micro-unit once. Cached tokens are charged once, at their own price.</summary>
    public Amount GetCost(TokenUsage usage)
    {
        var input = (ulong)Math.Max(0, usage.Input);
        var cached = Math.Min(input, (ulong)Math.Max(0, usage.CachedInput));
        var sum = ((UInt128)(input - cached) * Input) + ((UInt128)cached * CachedInput) + ((UInt128)(ulong)Math.Max(0, usage.Output) * Output);
        return Amount.MicroUsdc((ulong)UInt128.Min((sum + Million - 1) / Million, Amount.MaxMicroUnits));
    }
}
