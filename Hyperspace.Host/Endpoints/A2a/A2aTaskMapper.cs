using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Converts this peer's tasks to the A2A format, including tasks that were created through another API.</summary>
internal static class A2aTaskMapper
{
    private const string ArtifactId = "output";

    /// <summary>Serializes an A2A context id and the message that started a task, so that both can be stored with the task.</summary>
    public static string SerializeContext(string contextId, JsonElement? message) =>
        new JsonObject
        {
            ["a2a"] = new JsonObject { ["contextId"] = contextId, ["message"] = message is { } original ? JsonSerializer.SerializeToNode(original) : null },
        }.ToJsonString(JsonText.Plain);

    /// <summary>
    /// Returns a task's A2A context id. For a task that was not created through A2A, returns the session id instead. If such a task has no session, returns the
    /// task id.
    /// </summary>
    public static string? GetContextId(TaskView? task) =>
        task is null ? null : ParseContext(task)?["contextId"]?.GetValue<string>() ?? task.Request.SessionId?.Value ?? task.Id.Value;

    /// <summary>Returns the A2A message that created a task, or null if the task was not created through A2A or the message was too large to store.</summary>
    public static JsonObject? GetOriginalMessage(TaskView task) => ParseContext(task)?["message"] as JsonObject;

    /// <summary>
    /// Returns the question that the agent running a task has asked, or null if the agent needs no more input. The result holds the agent's id, the id that the
    /// agent assigned to the task, and the question text.
    /// </summary>
    public static (ToolId Worker, string TaskId, string Text)? GetInputRequest(TaskView task)
    {
        if (task is not { Status: WorkStatus.Completed, Output: { } json, Steps: [{ Worker: { } worker }] })
        {
            return null;
        }

        using var output = StrictJson.Parse(json);
        return output.RootElement.FindString("state") == "input-required" && output.RootElement.FindString("taskId") is { } id
            ? (worker, id, output.RootElement.FindString("question") ?? "")
            : null;
    }

    /// <summary>Returns the A2A name of the task's state.</summary>
    public static string GetState(TaskView task) =>
        task.Status switch
        {
            WorkStatus.Completed when GetInputRequest(task) is not null => "TASK_STATE_INPUT_REQUIRED",
            WorkStatus.Completed => "TASK_STATE_COMPLETED",
            WorkStatus.Failed => "TASK_STATE_FAILED",
            WorkStatus.Canceled => "TASK_STATE_CANCELED",
            _ => "TASK_STATE_WORKING",
        };

    /// <summary>Converts a task to an A2A task object.</summary>
    /// <param name="task">The task.</param>
    /// <param name="historyLength">The maximum number of history messages to include, or null for all.</param>
    /// <param name="includeArtifacts">Whether to include the task's output as an artifact.</param>
    public static JsonObject ToJson(TaskView task, int? historyLength = null, bool includeArtifacts = true)
    {
        var json = new JsonObject
        {
            ["id"] = task.Id.Value,
            ["contextId"] = GetContextId(task),
            ["status"] = CreateStatus(task),
            ["metadata"] = new JsonObject { ["spent"] = task.Spent.ToDecimal(), ["budget"] = task.Budget.ToDecimal() },
        };
        if (includeArtifacts && CreateArtifact(task) is { } artifact)
        {
            json["artifacts"] = new JsonArray(artifact);
        }

        if (historyLength is not 0 && GetOriginalMessage(task) is { } message)
        {
            json["history"] = new JsonArray(message.DeepClone());
        }

        return json;
    }

    /// <summary>Returns the stream events that describe the changes between two snapshots of a task.</summary>
    public static IEnumerable<JsonObject> GetUpdates(TaskView before, TaskView now)
    {
        if (CreateArtifact(now) is { } artifact && CreateArtifact(before) is null)
        {
            yield return new JsonObject { ["artifactUpdate"] = CreateUpdate(now, "artifact", artifact) };
        }

        if (GetState(before) != GetState(now) || GetStatusText(before) != GetStatusText(now))
        {
            yield return new JsonObject { ["statusUpdate"] = CreateUpdate(now, "status", CreateStatus(now)) };
        }
    }

    private static JsonObject CreateUpdate(TaskView task, string name, JsonObject value) =>
        new()
        {
            ["taskId"] = task.Id.Value,
            ["contextId"] = GetContextId(task),
            [name] = value,
        };

    private static JsonObject CreateStatus(TaskView task)
    {
        var status = new JsonObject
        {
            ["state"] = GetState(task),
            ["timestamp"] = (task.EndedAt ?? task.StartedAt).UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture),
        };
        if (GetStatusText(task) is { Length: > 0 } statusText)
        {
            status["message"] = new JsonObject
            {
                ["messageId"] = $"{task.Id}-{task.Status}",
                ["role"] = "ROLE_AGENT",
                ["taskId"] = task.Id.Value,
                ["contextId"] = GetContextId(task),
                ["parts"] = new JsonArray(new JsonObject { ["text"] = statusText }),
            };
        }

        return status;
    }

    private static string? GetStatusText(TaskView task) =>
        task.Status == WorkStatus.Working ? task.Steps.Select(s => s.Progress).FirstOrDefault(p => p is not null) : GetInputRequest(task)?.Text ?? task.Error;

    private static JsonObject? CreateArtifact(TaskView task)
    {
        if (task.EndedAt is null || task.Output is null or "null" || GetInputRequest(task) is not null)
        {
            return null;
        }

        var output = StrictJson.ParseNode(task.Output);
        var isText = output!.GetValueKind() == JsonValueKind.String;
        var parts = new JsonArray(isText ? new JsonObject { ["text"] = output } : new JsonObject { ["data"] = output });
        if (!isText && task.Steps is [{ Progress: { } original }])
        {
            parts.Insert(0, new JsonObject { ["text"] = original });
        }

        return new JsonObject { ["artifactId"] = ArtifactId, ["parts"] = parts };
    }

    private static JsonObject? ParseContext(TaskView task) =>
        task.Request.Context is { } json ? (StrictJson.ParseNode(json) as JsonObject)?["a2a"] as JsonObject : null;
}
