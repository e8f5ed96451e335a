using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Tools;

/// <summary>The price of a tool, or the maximum price that a caller accepts.</summary>
/// <param name="Amount">The price per call, or per <paramref name="PerTokens"/> tokens.</param>
/// <param name="PerTokens">The number of streamed tokens that <paramref name="Amount"/> covers, or 0 if the price is per call.</param>
/// <param name="HasNoRefunds">Whether failed calls are charged too.</param>
public readonly record struct ToolPrice(Amount Amount, int PerTokens = 0, bool HasNoRefunds = false)
{
    /// <summary>Returns the price of a tool.</summary>
    public static ToolPrice From(ToolDefinition tool) => new(tool.Price, tool.PerTokens, tool.HasNoRefunds);

    /// <summary>
    /// Returns whether this price does not exceed <paramref name="limit"/>. Stream prices are compared per token. A zero price is always within the limit. Any
    /// other price must use the same currency and the same basis (per call or per token) as the limit.
    /// </summary>
    public bool IsWithin(ToolPrice limit)
    {
        if (Amount.IsZero)
        {
            return true;
        }

        var hasSameUnit = Amount.Currency == limit.Amount.Currency && (PerTokens > 0) == (limit.PerTokens > 0);
        var scaledPrice = (UInt128)Amount.MicroUnits * (uint)Math.Max(1, limit.PerTokens);
        var scaledLimit = (UInt128)limit.Amount.MicroUnits * (uint)Math.Max(1, PerTokens);
        return hasSameUnit && scaledPrice <= scaledLimit;
    }

    /// <summary>Formats the price, such as <c>0.003 USDC</c> or <c>0.003 USDC per 1000 tokens</c>.</summary>
    public override string ToString() =>
        PerTokens switch
        {
            0 => $"{Amount}",
            1 => $"{Amount} per token",
            _ => $"{Amount} per {PerTokens} tokens",
        };
}
