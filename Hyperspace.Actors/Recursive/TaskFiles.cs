using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <summary>Ties files to tasks. A reference is checked where it enters a task, and the task then keeps the file.</summary>
public static class TaskFiles
{
    /// <summary>Checks that a client may read the files of a new task, and keeps them for that task. Returns a refusal, or null.</summary>
    public static ValueTask<Refusal?> AdmitAsync(this FileStore store, TaskCommands.Run run, ProjectScope scope) =>
        store.AdmitAsync(run.TaskId, run.Request, scope, [run.Request.Input, run.Request.Plan, .. run.EarlierSteps.SelectMany(ListValues)]);

    /// <summary>Checks that a client may read the files in JSON values, and keeps them for a task. Returns a refusal, or null.</summary>
    public static async ValueTask<Refusal?> AdmitAsync(this FileStore store, TaskId id, TaskRequest task, ProjectScope scope, IEnumerable<string?> values)
    {
        var files = values.SelectMany(FileRef.FindAll).Distinct().ToList();

        // The check comes first, because holding a file also grants it to the task's caller.
        if (store.Validate(files, scope) is { } denied)
        {
            return denied;
        }

        return await store.HoldAsync(id, task, files).ConfigureAwait(false);
    }

    /// <summary>Keeps files as long as a task, for its caller and its steps.</summary>
    internal static ValueTask<Refusal?> HoldAsync(this FileStore store, TaskId id, TaskRequest task, IReadOnlyList<FileRef> files)
    {
        if (files.Count == 0)
        {
            return default;
        }

        return store.GrantAsync(files, [GetHolder(id), .. ListScopes(task).Select(FileHolder.For).Distinct()]);
    }

    internal static FileHolder GetHolder(TaskId id) => FileHolder.Entity(TaskActor.GetPersistenceId(id.Value));

    private static string?[] ListValues(TaskStepView step) => [step.Output, step.Checkpoint?.Input, step.Checkpoint?.Question];

    private static ProjectScope[] ListScopes(TaskRequest task) =>
        [new ProjectScope(task.Owner).ForTenant(task.Tenant), task.Scope, .. task.StepAudiences.Select(step => (task with { Audience = step.Audience }).Scope)];
}
