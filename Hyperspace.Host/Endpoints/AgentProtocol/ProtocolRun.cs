using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Tasks of this peer as runs of the Agent Protocol, whichever way they came. Pure.</summary>
internal static class ProtocolRun
{
    private const string TaskPrefix = "task_";

    /// <summary>The run's id: the UUID that the task's id has.</summary>
    public static string IdOf(TaskId task) => Guid.ParseExact(task.Value[TaskPrefix.Length..], "N").ToString();

    /// <summary>The task that a run is; null when the id is none.</summary>
    public static TaskId? TaskOf(string runId) => Guid.TryParse(runId, out var id) ? new TaskId($"{TaskPrefix}{id:N}") : null;

    /// <summary>The run's status.</summary>
    public static string StatusOf(TaskView task) =>
        task.Status switch
        {
            WorkStatus.Completed => AgentTask.QuestionOf(task) is null ? "success" : "interrupted",
            WorkStatus.Canceled => "interrupted",
            WorkStatus.Failed => ErrorOf(task).Code == ErrorCodes.Timeout ? "timeout" : "error",
            _ => "pending",
        };

    /// <summary>The whole run.</summary>
    public static JsonObject Of(TaskView task)
    {
        var asked = AgentTask.MessageOf(task)?["metadata"] as JsonObject;
        var metadata = asked?["run"]?.DeepClone() as JsonObject ?? [];
        metadata["spent"] = task.Spent.ToDecimal();
        var agent = asked?["agentId"]?.ToString() ?? task.Request.TaskType ?? RunRequest.Anybody;
        var json = new JsonObject
        {
            ["run_id"] = IdOf(task.Id),
            ["thread_id"] = AgentTask.ContextOf(task),
            ["agent_id"] = agent,
            ["assistant_id"] = agent,
            ["created_at"] = task.StartedAt.UtcDateTime,
            ["updated_at"] = (task.EndedAt ?? task.StartedAt).UtcDateTime,
            ["status"] = StatusOf(task),
            ["metadata"] = metadata,
            ["multitask_strategy"] = "reject",
        };
        if (task.EndedAt is not null && task.Status != WorkStatus.Completed)
        {
            json["error"] = ErrorJson(task);
        }

        return json;
    }

    /// <summary>Why a run did not complete, as clients read it.</summary>
    public static JsonObject ErrorJson(TaskView task)
    {
        var (code, message) = ErrorOf(task);
        return new JsonObject { ["error"] = code, ["message"] = message };
    }

    private static (string Code, string Message) ErrorOf(TaskView task) =>
        task.Error?.Split(": ", 2) is [var code, var message] ? (code, message)
        : task.Status == WorkStatus.Canceled ? ("CANCELED", task.Error ?? "The run was cancelled.")
        : (ErrorCodes.ToolFailed, task.Error ?? "The run failed.");
}
