using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.State;

/// <summary>The status under which a session counts one of its tasks.</summary>
public enum TaskActivity
{
    /// <summary>No step has a worker.</summary>
    Waiting,

    /// <summary>A step is running.</summary>
    Running,

    /// <summary>A question or an approval is open.</summary>
    Asking,

    /// <summary>The task has completed.</summary>
    Completed,

    /// <summary>The task has failed.</summary>
    Failed,

    /// <summary>The task was canceled.</summary>
    Canceled,
}

/// <summary>The numbers of a session's tasks with each <see cref="TaskActivity"/>.</summary>
public sealed record TaskCounts(int Waiting, int Running, int Asking, int Completed, int Failed, int Canceled)
{
    /// <summary>The cost of the tasks that have been charged, less refunds.</summary>
    public Amount Cost { get; init; }

    /// <summary>The failed tasks that have been charged, grouped by reason.</summary>
    public IReadOnlyList<FailureGroup> Failures { get; init; } = [];

    /// <inheritdoc cref="SessionCommands.ReportTask.WaitReason"/>
    public string? WaitReason { get; init; }
}

/// <summary>The tasks that failed for one reason.</summary>
/// <param name="Reason">Their error. An ellipsis replaces each value in which their errors differ.</param>
/// <param name="Count">The number of tasks.</param>
/// <param name="Workers">The IDs of the workers whose text the reason may contain, separated by spaces, or null if they are unknown.</param>
public sealed record FailureGroup(string Reason, int Count, string? Workers);
