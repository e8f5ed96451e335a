using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Converts this peer's tasks to Agent Protocol runs, including tasks that were created through another API.</summary>
internal static class ProtocolRunMapper
{
    /// <summary>The name under which a run's agent id, metadata and input messages are stored in its task's context.</summary>
    public const string ContextName = "agentProtocol";

    private const string TaskPrefix = "task_";

    /// <summary>Returns whether an id has the form of a task id. A run's reply has the id of its task.</summary>
    public static bool IsTaskId(string id) => id.StartsWith(TaskPrefix, StringComparison.Ordinal);

    /// <summary>Returns a task's run id, which is the UUID contained in the task id.</summary>
    public static string ToRunId(TaskId task) => Guid.ParseExact(task.Value[TaskPrefix.Length..], "N").ToString();

    /// <summary>Returns the task id for a run id, or null if the run id is not a UUID.</summary>
    public static TaskId? ToTaskId(string runId) => Guid.TryParse(runId, out var id) ? new TaskId($"{TaskPrefix}{id:N}") : null;

    /// <summary>Returns the Agent Protocol run status of a task. As on LangGraph's server, a question interrupts only the thread.</summary>
    public static string GetStatus(TaskView task) =>
        task.Status switch
        {
            WorkStatus.Completed or WorkStatus.InputRequired => "success",
            WorkStatus.Canceled => "interrupted",
            WorkStatus.Failed => GetError(task).Code == ErrorCodes.Timeout ? "timeout" : "error",
            _ => "pending",
        };

    /// <summary>Returns whether a run has ended or cannot continue without an answer.</summary>
    public static bool HasStopped(TaskView task) => task.EndedAt is not null || task.Status == WorkStatus.InputRequired;

    /// <summary>Returns the time of a run's latest change of status.</summary>
    public static DateTimeOffset GetUpdatedAt(TaskView task) =>
        task.EndedAt ?? task.Steps.SelectMany(step => step.Attempts).Max(attempt => attempt.EndedAt ?? attempt.StartedAt) ?? task.StartedAt;

    /// <summary>Returns the id of the agent that a run was sent to.</summary>
    public static string GetAgentId(TaskView task) => GetOwnContext(task)?["agentId"]?.ToString() ?? task.Request.TaskType ?? RunRequest.DefaultAgentId;

    /// <summary>Returns a run's input messages. Each message is added to the thread, or replaces an existing message, before the run's reply.</summary>
    public static IEnumerable<ChatMessage> GetInputMessages(TaskView task)
    {
        if (GetOwnContext(task)?["messages"] is { } messages)
        {
            return ChatMessage.ParseList(JsonSerializer.SerializeToElement(messages))!;
        }

        // The task was created through another API.
        if (A2aTaskMapper.GetOriginalMessage(task)?["parts"] is not JsonArray parts)
        {
            var text = FindInputText(task);
            return text is null ? [] : [new ChatMessage($"{task.Id}-0", "user", text)];
        }

        var textParts = parts.OfType<JsonObject>().Where(part => part["text"] is not null);
        return textParts.Select((part, index) => ToMessage(part, defaultId: $"{task.Id}-{index}"));
    }

    /// <summary>Converts a task to an Agent Protocol run object.</summary>
    public static JsonObject ToJson(TaskView task)
    {
        var metadata = GetOwnContext(task)?["run"]?.DeepClone() as JsonObject ?? [];
        metadata["spent"] = task.Spent.ToDecimal();
        var agent = GetAgentId(task);
        var json = new JsonObject
        {
            ["run_id"] = ToRunId(task.Id),
            ["thread_id"] = A2aTaskMapper.GetContextId(task),
            ["agent_id"] = agent,
            ["assistant_id"] = agent,
            ["created_at"] = task.StartedAt.UtcDateTime,
            ["updated_at"] = GetUpdatedAt(task).UtcDateTime,
            ["status"] = GetStatus(task),
            ["metadata"] = metadata,
            ["multitask_strategy"] = "enqueue",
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

    private static string? FindInputText(TaskView task) => TaskMessage.FromValue(task.Request.Input).Text is { Length: > 0 } text ? text : null;

    private static ChatMessage ToMessage(JsonObject part, string defaultId)
    {
        var metadata = part["metadata"] as JsonObject;
        var id = metadata?["id"]?.ToString() ?? defaultId;
        var role = ChatMessage.ParseRole(metadata?["role"]?.ToString());
        return new ChatMessage(id, role, part["text"]!.ToString());
    }

    private static JsonObject? GetOwnContext(TaskView task)
    {
        var context = StrictJson.ParseNode(task.Request.Context ?? "null") as JsonObject;
        return context?[ContextName] as JsonObject;
    }

    private static (string Code, string Message) GetError(TaskView task)
    {
        if (ErrorText.Parse(task.Error ?? "") is { Code.Length: > 0 } error)
        {
            return (error.Code, ErrorText.WithoutApiAdvice(error.Message));
        }

        if (task.Status == WorkStatus.Canceled)
        {
            return ("CANCELED", task.Error ?? "The run was canceled.");
        }

        return (ErrorCodes.ToolFailed, task.Error ?? "The run failed.");
    }
}
