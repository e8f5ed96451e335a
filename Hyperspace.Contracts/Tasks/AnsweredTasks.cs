namespace Hyperspace.Contracts.Tasks;

/// <summary>Selects the completed tasks of some task types, and all ended plans, whose steps have types of their own.</summary>
/// <param name="Types">The task types, or null for all except <see cref="TaskTypes.Default"/>.</param>
public sealed record AnsweredTasks(IReadOnlyList<string>? Types)
{
    /// <summary>Returns whether a task is selected.</summary>
    public bool Includes(TaskEntry task) =>
        task is { StepCount: > 1, EndedAt: not null }
        || (task is { Status: WorkStatus.Completed, TaskType: { } type and not TaskTypes.Default } && Types?.Contains(type) != false);
}
