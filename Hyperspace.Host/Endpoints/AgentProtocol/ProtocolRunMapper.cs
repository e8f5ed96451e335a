using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Converts this peer's tasks to Agent Protocol runs, including tasks that were created through another API.</summary>
internal static class ProtocolRunMapper
{
    private const string TaskPrefix = "task_";

    /// <summary>Returns a task's run id, which is the UUID contained in the task id.</summary>
    public static string ToRunId(TaskId task) => Guid.ParseExact(task.Value[TaskPrefix.Length..], "N").ToString();

    /// <summary>Returns the task id for a run id, or null if the run id is not a UUID.</summary>
    public static TaskId? ToTaskId(string runId) => Guid.TryParse(runId, out var id) ? new TaskId($"{TaskPrefix}{id:N}") : null;

    /// <summary>Returns the Agent Protocol run status of a task.</summary>
    public static string GetStatus(TaskView task) =>
        task.Status switch
        {
            WorkStatus.Completed => A2aTaskMapper.GetInputRequest(task) is null ? "success" : "interrupted",
            WorkStatus.Canceled => "interrupted",
            WorkStatus.Failed => GetError(task).Code == ErrorCodes.Timeout ? "timeout" : "error",
            _ => "pending",
        };

    /// <summary>Converts a task to an Agent Protocol run object.</summary>
    public static JsonObject ToJson(TaskView task)
    {
        var requestMetadata = A2aTaskMapper.GetOriginalMessage(task)?["metadata"] as JsonObject;
        var metadata = requestMetadata?["run"]?.DeepClone() as JsonObject ?? [];
        metadata["spent"] = task.Spent.ToDecimal();
        var agent = requestMetadata?["agentId"]?.ToString() ?? task.Request.TaskType ?? RunRequest.DefaultAgentId;
        var json = new JsonObject
        {
            ["run_id"] = ToRunId(task.Id),
            ["thread_id"] = A2aTaskMapper.GetContextId(task),
            ["agent_id"] = agent,
            ["assistant_id"] = agent,
            ["created_at"] = task.StartedAt.UtcDateTime,
            ["updated_at"] = (task.EndedAt ?? task.StartedAt).UtcDateTime,
            ["status"] = GetStatus(task),
            ["metadata"] = metadata,
            ["multitask_strategy"] = "reject",
        };
        if (task.EndedAt is not null && task.Status != WorkStatus.Completed)
        {
            json["error"] = ToErrorJson(task);
        }

        return json;
    }

    /// <summary>Returns the JSON error object for a run that did not complete.</summary>
    public static JsonObject ToErrorJson(TaskView task)
    {
        var (code, message) = GetError(task);
        return new JsonObject { ["error"] = code, ["message"] = message };
    }

    private static (string Code, string Message) GetError(TaskView task) =>
        ErrorText.Parse(task.Error ?? "") is { Code.Length: > 0 } error ? (error.Code, error.Message)
        : task.Status == WorkStatus.Canceled ? ("CANCELED", task.Error ?? "The run was canceled.")
        : (ErrorCodes.ToolFailed, task.Error ?? "The run failed.");
}
