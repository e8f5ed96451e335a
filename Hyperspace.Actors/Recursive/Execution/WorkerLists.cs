using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>Combines lists of <see cref="TaskStepView.Workers"/>, from which the API decides whether a task's result is a stranger's text.</summary>
internal static class WorkerLists
{
    private const int MaxWorkers = 64;

    /// <summary>Returns the union of some lists, or null if one is unknown or the union is too long.</summary>
    public static string? Union(IEnumerable<string?> lists)
    {
        var distinct = lists.ToHashSet();
        var workers = distinct.SelectMany(list => list?.Split(' ', StringSplitOptions.RemoveEmptyEntries) ?? []).Distinct().ToList();
        return distinct.Contains(null) || workers.Count > MaxWorkers ? null : string.Join(' ', workers);
    }

    /// <summary>Returns a step's workers after an attempt. A nested plan and a reused step got their text from another task's workers.</summary>
    public static string? Apply(StepState step, TaskEvents.StepEnded ended) =>
        step.Step.Kind == StepKind.Plan || ended is { Attempt: 0, End: StepOutcome.Done } ? Union([step.Workers, ended.Workers]) : step.Workers;
}
