using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <summary>Finds the subtask that a resumed task's nested plan continues.</summary>
internal static class EarlierSubtasks
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>Finds the last subtask that ran a step's nested plan, in the chain of tasks that a task resumes.</summary>
    public static async Task<(TaskView? Subtask, Refusal? Refusal)> FindAsync(TaskServices services, TaskId? resumed, string stepId)
    {
        while (resumed is { } id)
        {
            var task = await GetAsync(id).ConfigureAwait(false);
            var step = task.Value?.Steps.First(s => s.Id == stepId);
            var found = task;
            if (step?.Subtask is { } subtaskId)
            {
                found = await GetAsync(subtaskId).ConfigureAwait(false);
            }

            if (found.Refusal is { Code: not ErrorCodes.NotFound } refusal)
            {
                return (null, refusal);
            }

            if (step?.Subtask is not null && found.Value is { } subtask)
            {
                // An output that the step's schema rejected would be rejected again.
                var wasRejected = step.Status == WorkStatus.Failed && subtask.Status == WorkStatus.Completed;
                return (wasRejected ? null : subtask, null);
            }

            resumed = task.Value?.Request.ResumedFrom;
        }

        return default;

        Task<Reply<TaskView>> GetAsync(TaskId task) => services.AskAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Get(task), Timeout);
    }
}
