using Hyperspace.Actors.Recursive.Common;

namespace Hyperspace.Actors.Recursive.Workers;

/// <summary>
/// Limits the number of task offers that a worker receives. A popular task type produces too many offers, so the worker unsubscribes from the task topics.
/// Callers then find the worker through the index. This type is immutable and does no I/O.
/// </summary>
/// <param name="WindowEnd">The time at which the count starts again.</param>
/// <param name="Count">The number of offers received in the current window.</param>
internal sealed record OfferBudget(DateTimeOffset WindowEnd = default, int Count = 0)
{
    /// <summary>Whether the worker must stay out of the task topics until <see cref="WindowEnd"/>.</summary>
    public bool IsExhausted => Count >= TaskLimits.MaxOffersReceived;

    /// <summary>Counts a received offer.</summary>
    public OfferBudget Add(DateTimeOffset now) => now >= WindowEnd ? new(now + TaskLimits.OfferBudgetWindow, 1) : this with { Count = Count + 1 };
}
