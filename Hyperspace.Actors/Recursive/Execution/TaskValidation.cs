using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>Validates task requests. Also computes the id, ancestors and inherited limits of each subtask.</summary>
internal static class TaskValidation
{
    // The context of an Agent Protocol run holds its input messages.
    private const int MaxContextBytes = TaskLimits.MaxInputBytes + (64 * 1024);

    /// <summary>Returns the ancestors and inherited limits (the lineage) that a task passes to its subtasks.</summary>
    public static TaskLineage GetSubtaskLineage(TaskEvents.Begun begun, int steps)
    {
        var lineage = begun.Request.Lineage;
        return new TaskLineage([.. lineage.Path, ComputeFingerprint(begun.Request)], lineage.MaxTasks - steps, lineage.IsPrivate || !begun.Request.IsShared)
        {
            // Six bytes fit in a JSON number. The time separates peers that derive a task ID from the same idempotency key.
            Tree = lineage.Tree ?? long.Parse(Hash($"{begun.Id}/{begun.At.UtcTicks}", bytes: 6), NumberStyles.HexNumber, CultureInfo.InvariantCulture),
        };
    }

    /// <summary>Returns the id of the subtask that runs a step's nested plan. Each attempt at the step has its own subtask.</summary>
    public static TaskId GetSubtaskId(TaskId task, string stepId, int attempt) => new("task_" + Hash($"{task}/{stepId}/{attempt}", bytes: 16));

    /// <summary>
    /// Hashes a task's type, plan and input. The hash is used to detect cycles, in which a subtask is identical to one of its ancestor tasks.
    /// </summary>
    public static string ComputeFingerprint(TaskRequest request) => Hash($"{request.TaskType}\n{request.Plan}\n{request.Input}", bytes: 8);

    /// <summary>Validates a task request before anything is spent. Returns the refusal, or null if the request is valid.</summary>
    /// <param name="request">The request, with its budget already resolved.</param>
    public static Refusal? Validate(TaskRequest request)
    {
        if (request.TaskType is { } taskType && !TaskTypes.IsTaskType(taskType))
        {
            return TaskTypes.CreateRefusal();
        }

        if (request.Timeout <= TimeSpan.Zero || request.Timeout > TaskLimits.MaxTaskDuration)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"Invalid timeoutMs: expected 1 to {TaskLimits.MaxTaskDuration.TotalMilliseconds:0}.");
        }

        var inputBytes = Encoding.UTF8.GetByteCount(request.Input);
        var contextBytes = Encoding.UTF8.GetByteCount(request.Context ?? "");
        if (inputBytes > TaskLimits.MaxInputBytes || contextBytes > MaxContextBytes)
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"The task is too large. The maximum is {TaskLimits.MaxInputBytes} bytes of input and {MaxContextBytes} bytes of context."
            );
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
        if (path.Contains(ComputeFingerprint(request)))
        {
            return new Refusal(ErrorCodes.LoopDetected, "Task cycle detected: an ancestor task has the same type and input.");
        }

        if (path.Count >= TaskLimits.MaxDepth)
        {
            return new Refusal(ErrorCodes.TooLarge, $"The task exceeds the maximum nesting depth of {TaskLimits.MaxDepth} levels.");
        }

        var (plan, refusal) = TaskState.ParsePlan(request, request.Budget!.Value.Currency);
        return refusal
            ?? AudienceRules.Validate(request, plan!)
            ?? LessonRules.Validate(request, plan!)
            ?? TaskTree.ValidateSize(plan!.Steps.Length, request.Lineage.MaxTasks);
    }

    private static string Hash(string text, int bytes) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, bytes));
}
