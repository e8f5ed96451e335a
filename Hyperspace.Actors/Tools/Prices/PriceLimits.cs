using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Prices;

/// <summary>Decides whether a tool's price can be paid without further approval.</summary>
internal static class PriceLimits
{
    /// <summary>The refusal of a call whose quote included refunds that the provider no longer gives.</summary>
    public static Refusal RefundsEnded { get; } =
        new(ErrorCodes.PriceChanged, "The tool's refund terms changed after it was quoted. Nothing was paid. To accept them, discover the tool again.");

    /// <summary>
    /// Checks a tool's price against the call's maximum price. If the call sets no maximum, the tool's last known price is the limit. That is the price that
    /// this peer last paid or showed to its agents. Returns a refusal, or null if the price may be paid.
    /// </summary>
    /// <param name="price">The tool's current price.</param>
    /// <param name="maxPrice">The maximum price that the call allows, or null if the call specifies none.</param>
    /// <param name="quote">The price that this peer last quoted or paid, or null if there is none.</param>
    public static Refusal? Validate(ToolPrice price, ToolPrice? maxPrice, ToolPrice? quote)
    {
        if (price is { HasNoRefunds: true, Amount.IsZero: false } && quote is { HasNoRefunds: false })
        {
            return RefundsEnded;
        }

        var limit = maxPrice ?? quote;
        if (price.Amount.IsZero || (limit is { } maximum && price.IsWithin(maximum)))
        {
            return null;
        }

        var (code, message) = (maxPrice, quote) switch
        {
            ({ } agreed, _) => (ErrorCodes.PriceChanged, $"The tool costs {price}, which exceeds the call's maximum price of {agreed}."),
            (_, { } last) => (ErrorCodes.PriceChanged, $"The tool now costs {price}, but its last quoted or paid price was {last}."),
            _ => (ErrorCodes.PaymentRequired, $"The tool costs {price}, and the caller has not approved a price."),
        };
        return new Refusal(code, $"{message} Nothing was paid. To approve the price, pass a maxPrice that covers it, or discover the tool before you call it.")
        {
            Data = new JsonObject { ["price"] = ToJson(price), ["limit"] = limit is null ? null : ToJson(limit.Value) }.ToJsonString(),
        };
    }

    private static JsonObject ToJson(ToolPrice price) =>
        new()
        {
            ["amount"] = price.Amount.ToDecimal(),
            ["currency"] = price.Amount.Currency.Code,
            ["perTokens"] = price.PerTokens,
        };
}
