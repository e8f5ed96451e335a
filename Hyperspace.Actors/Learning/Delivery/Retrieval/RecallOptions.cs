using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery.Retrieval;

/// <summary>The occasion of a search, which sets how good a match must be.</summary>
public enum RecallMode
{
    /// <summary>The agent or the user asked, so weak matches are returned too.</summary>
    Recall,

    /// <summary>The query is a prompt. Only lessons that clearly apply are returned.</summary>
    Prompt,

    /// <summary>The query is the output of a failed call. Only lessons about that error are returned.</summary>
    Failure,
}

/// <summary>The preferences of a search.</summary>
/// <param name="TaskType">The normalized tag whose items are preferred, or null if there is none.</param>
/// <param name="Project">The agent's repository, or null if it is unknown.</param>
public sealed record RecallOptions(string? TaskType = null, string? Project = null) : ScopedCommand
{
    /// <summary>The occasion of the search.</summary>
    public RecallMode Mode { get; init; }

    /// <summary>Whether a user or an agent asked for the search, which then waits for a model that is loading. Hooks and middleware do not wait.</summary>
    public bool IsExplicit { get; init; }

    /// <summary>The failed command or tool, or null if it is unknown.</summary>
    public string? Command { get; init; }

    /// <summary>The tools whose lessons are returned even if they do not match.</summary>
    public IReadOnlyList<string> Tools { get; init; } = [];

    /// <summary>Returns whether the reader may receive a lesson of its scope. The lesson selector sets it.</summary>
    internal Func<LessonInfo, bool> Admits { get; init; } = _ => true;

    /// <summary>Whether to return lessons.</summary>
    public bool IncludesLessons { get; init; } = true;

    /// <summary>Whether to return runs.</summary>
    public bool IncludesRuns { get; init; } = true;
}
