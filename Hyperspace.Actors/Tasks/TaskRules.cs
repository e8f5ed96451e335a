using System.Text;
using System.Text.Json;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tasks;

/// <summary>What a task may look like; pure.</summary>
internal static class TaskRules
{
    private const int MaxContextBytes = 64 * 1024;

    /// <summary>What the parts of a task are parts of.</summary>
    public static TaskLineage LineageOfParts(TaskEvents.Begun begun)
    {
        var own = begun.Request.Lineage;
        var steps = TaskState.PlanOf(begun.Request, begun.Budget.Currency).Plan?.Steps.Length ?? 1;
        return new TaskLineage([.. own.Path, StepCalls.FingerprintOf(begun.Request)], (own.MaxTasks - steps) / steps, own.IsPrivate || !begun.Request.IsShared);
    }

    /// <summary>Why a task can't be carried out as it was asked for; null: it can. Asked before anything is spent.</summary>
    /// <param name="request">With its budget.</param>
    public static Refusal? Check(TaskRequest request)
    {
        if (request.TaskType is { } taskType && !TaskTypes.IsTaskType(taskType))
        {
            return TaskTypes.Refuse();
        }

        if (request.Timeout <= TimeSpan.Zero || request.Timeout > TaskLimits.LongestTask)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"timeoutMs is 1 to {TaskLimits.LongestTask.TotalMilliseconds:0}.");
        }

        if (Encoding.UTF8.GetByteCount(request.Input) > TaskLimits.InputBytes || Encoding.UTF8.GetByteCount(request.Context ?? "") > MaxContextBytes)
        {
            return new Refusal(ErrorCodes.TooLarge, $"A task has at most {TaskLimits.InputBytes} bytes of input and {MaxContextBytes} of context.");
        }

        try
        {
            StrictJson.Parse(request.Input).Dispose();
        }
        catch (JsonException e)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"The task's input is no JSON: {e.Message}");
        }

        var path = request.Lineage.Path;
        if (path.Contains(StepCalls.FingerprintOf(request)))
        {
            return new Refusal(
                ErrorCodes.LoopDetected,
                "This task is a part of itself: the same type and input were asked for by a task that it is a part of."
            );
        }

        return path.Count >= TaskLimits.Levels ? new Refusal(ErrorCodes.TooLarge, $"Tasks are parts of tasks at most {TaskLimits.Levels} levels deep.")
            : request.Lineage.MaxTasks < 1 ? new Refusal(ErrorCodes.TooLarge, $"A task has at most {TaskLineage.TreeTasks} parts in all.")
            : TaskState.PlanOf(request, request.Budget!.Value.Currency).Refusal;
    }
}
