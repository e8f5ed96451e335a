using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The owner of a run that records a task. A token reaches such a run only if it reaches the task, whatever its task types are.</summary>
/// <param name="Tenant">The tenant that began the task, or null for the peer's owner.</param>
internal sealed record TaskOwner(string? Tenant)
{
    /// <summary>Returns the owner of a run's task, or null if the run records none.</summary>
    public static TaskOwner? Find(RunContent? run) => run is { TaskId.Length: > 0 } ? new(run.Tenant.Length > 0 ? run.Tenant : null) : null;

    /// <summary>Returns whether a run records a task that a scope's token may not read, rate or erase.</summary>
    public static bool Excludes(RunContent? run, ProjectScope scope) => Find(run) is { } owner && !scope.Owns(owner.Tenant);
}
