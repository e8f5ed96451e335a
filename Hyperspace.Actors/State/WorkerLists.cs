using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>Combines lists of <see cref="TraceStep.Workers"/>, from which the API decides whether a task's result is a stranger's text.</summary>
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
}
