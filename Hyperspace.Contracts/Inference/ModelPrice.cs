using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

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

    /// <summary>Whether each price is a valid amount, and cached tokens cost no more than other prompt tokens.</summary>
    public bool IsValid => Input <= Amount.MaxMicroUnits && Output <= Amount.MaxMicroUnits && CachedInput <= Input;

    /// <summary>Converts a price from its wire format. An absent price is zero.</summary>
    public static ModelPrice FromWire(ModelPrices? wire) => wire is null ? default : new(wire.Input, wire.CachedInput, wire.Output);

    /// <summary>Converts the price to its wire format.</summary>
    public ModelPrices ToWire() =>
        new()
        {
            Input = Input,
            CachedInput = CachedInput,
            Output = Output,
        };

    /// <summary>Returns the cost of a request. The sum is rounded up to a whole micro-unit once. Cached tokens are charged once, at their own price.</summary>
    public Amount GetCost(TokenUsage usage)
    {
        var input = (ulong)Math.Max(0, usage.Input);
        var cached = Math.Min(input, (ulong)Math.Max(0, usage.CachedInput));
        var sum = ((UInt128)(input - cached) * Input) + ((UInt128)cached * CachedInput) + ((UInt128)(ulong)Math.Max(0, usage.Output) * Output);

        // Providers bill a cache write at 1.25 times the input price, and at twice that price if it lasts an hour.
        sum += (UInt128)(ulong)Math.Max(0, usage.CacheWrites + (3 * usage.LongCacheWrites)) * Input / 4;
        return Amount.MicroUsdc((ulong)UInt128.Min((sum + Million - 1) / Million, Amount.MaxMicroUnits));
    }
}
