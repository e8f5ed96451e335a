using Hyperspace.Actors.Tasks.Common;

namespace Hyperspace.Actors.Tasks.Workers;

/// <summary>
/// Bounds the task offers that a worker receives. A popular task type has so many callers that its topic must be left, and its workers are found through the
/// index instead. This type is immutable and does no I/O.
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
