using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Counts the steps of a task and its nested plans.</summary>
internal static class TaskStepCounter
{
    public static async Task<StepCounts> CountAsync(PeerActors actors, TaskView task, CancellationToken cancellationToken)
    {
        List<TaskStepView> steps = [];
        await AddStepsAsync(task);
        return new StepCounts(
            steps.Count,
            steps.Count(step => step.Status == WorkStatus.Completed),
            steps.Count(step => step.Status == WorkStatus.Failed),
            steps.Count(step => step.Status == WorkStatus.Working),
            // A rare reason, such as one mistyped task type, must not hide behind a long line for a busy worker.
            steps.Where(step => step is { Status: WorkStatus.Waiting, Progress: not null }).GroupBy(step => step.Progress).MinBy(same => same.Count())?.Key
                ?? steps.Find(step => step.Progress is not null)?.Progress,
            steps.Where(step => step.IsBlocked).GroupBy(step => step.Progress).MinBy(same => same.Count())?.Key
        )
        {
            Workers = [.. steps.Select(step => step.Workers).Distinct()],
        };

        async Task AddStepsAsync(TaskView plan)
        {
            foreach (var step in plan.Steps)
            {
                TaskView? nested = null;
                if (step.Subtask is { } id)
                {
                    nested = await FindAsync(actors, id, cancellationToken);
                }

                if (nested is not null)
                {
                    await AddStepsAsync(nested);
                }
                else
                {
                    steps.Add(step);
                }
            }
        }
    }

    /// <summary>Returns a task, or null if it does not exist.</summary>
    public static async Task<TaskView?> FindAsync(PeerActors actors, TaskId id, CancellationToken cancellationToken)
    {
        try
        {
            return await actors.AskTasksAsync<TaskView>(new TaskCommands.Get(id), cancellationToken: cancellationToken);
        }
        catch (JsonRpcException e) when (e.StableCode == ErrorCodes.NotFound)
        {
            // The task is still starting, had an invalid plan, or has expired.
            return null;
        }
    }
}
