namespace Hyperspace.Actors.Runtime.Common;

/// <summary>The daily budget for background traffic that <c>--max-traffic</c> sets.</summary>
public interface ITrafficBudget
{
    /// <summary>
    /// Whether the budget is spent. If true, skip background pulls, which no local request is waiting for. The budget never applies to searches, calls,
    /// payments, circle syncs, or publishing this peer's own records.
    /// </summary>
    bool IsExhausted { get; }
}
