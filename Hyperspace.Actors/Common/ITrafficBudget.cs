namespace Hyperspace.Actors.Common;

/// <summary>The daily budget for background traffic that <c>--max-traffic</c> sets.</summary>
public interface ITrafficBudget
{
    /// <summary>
    /// Whether the budget is spent. Check it before a pull that no local request is waiting for, and skip that pull. Never check it for a search, a call, a
    /// payment, a publication of this peer's own records, or a circle's sync.
    /// </summary>
    bool IsExhausted { get; }
}
