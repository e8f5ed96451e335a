using System.Text;
using System.Text.Json;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tasks;

/// <summary>Validates task requests and derives the lineage of subtasks.</summary>
internal static class TaskRules
{
    private const int MaxContextBytes = 64 * 1024;

    /// <summary>Returns the lineage that a task passes to its subtasks.</summary>
    public static TaskLineage LineageOfParts(TaskEvents.Begun begun)
    {
        var own = begun.Request.Lineage;
        var steps = TaskState.PlanOf(begun.Request, begun.Budget.Currency).Plan?.Steps.Length ?? 1;
        return new TaskLineage([.. own.Path, StepCalls.FingerprintOf(begun.Request)], (own.MaxTasks - steps) / steps, own.IsPrivate || !begun.Request.IsShared);
    }

    /// <summary>Validates a task request before anything is spent. Returns the refusal, or null if the request is valid.</summary>
    /// <param name="request">The request, with its budget already resolved.</param>
    public static Refusal? Check(TaskRequest request)
    {
        if (request.TaskType is { } taskType && !TaskTypes.IsTaskType(taskType))
        {
            return TaskTypes.CreateRefusal();
        }

        if (request.Timeout <= TimeSpan.Zero || request.Timeout > TaskLimits.LongestTask)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"Invalid timeoutMs: expected 1 to {TaskLimits.LongestTask.TotalMilliseconds:0}.");
        }

        if (Encoding.UTF8.GetByteCount(request.Input) > TaskLimits.InputBytes || Encoding.UTF8.GetByteCount(request.Context ?? "") > MaxContextBytes)
        {
            return new Refusal(ErrorCodes.TooLarge, $"The task is too large. The maximum is {TaskLimits.InputBytes} bytes of input and {MaxContextBytes} bytes of context.");
        }

        try
        {
            StrictJson.Parse(request.Input).Dispose();
        }
        catch (JsonException e)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"The task's input is not valid JSON: {e.Message}");
        }

        var path = request.Lineage.Path;
        if (path.Contains(StepCalls.FingerprintOf(request)))
        {
            return new Refusal(
                ErrorCodes.LoopDetected,
                "Task cycle detected: an ancestor task has the same type and input."
            );
        }

        return path.Count >= TaskLimits.Levels ? new Refusal(ErrorCodes.TooLarge, $"The task exceeds the maximum nesting depth of {TaskLimits.Levels} levels.")
            : request.Lineage.MaxTasks < 1 ? new Refusal(ErrorCodes.TooLarge, $"The task exceeds the maximum of {TaskLineage.MaxTreeTasks} subtasks in total.")
            : TaskState.PlanOf(request, request.Budget!.Value.Currency).Refusal;
    }
}
