using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Tasks of this peer as A2A shows them, whichever way they came. Pure.</summary>
internal static class AgentTask
{
    private const string ArtifactId = "output";

    /// <summary>What a task keeps of the message that it came from.</summary>
    public static string Remember(string contextId, JsonElement? message) =>
        new JsonObject
        {
            ["a2a"] = new JsonObject { ["contextId"] = contextId, ["message"] = message is { } said ? JsonSerializer.SerializeToNode(said) : null },
        }.ToJsonString(JsonText.Plain);

    /// <summary>The conversation that a task belongs to; of one that came another way its session, else itself.</summary>
    public static string? ContextOf(TaskView? task) =>
        task is null ? null : MemoryOf(task)?["contextId"]?.GetValue<string>() ?? task.Request.SessionId?.Value ?? task.Id.Value;

    /// <summary>The message that a task came from; null when it came another way, or was long.</summary>
    public static JsonObject? MessageOf(TaskView task) => MemoryOf(task)?["message"] as JsonObject;

    /// <summary>What the agent that did the task wants to know, and its own id of the task; null when it asks nothing.</summary>
    public static (ToolId Worker, string TaskId, string Text)? QuestionOf(TaskView task)
    {
        if (task is not { Status: WorkStatus.Completed, Output: { } json, Steps: [{ Worker: { } worker }] })
        {
            return null;
        }

        using var output = StrictJson.Parse(json);
        return output.RootElement.Text("state") == "input-required" && output.RootElement.Text("taskId") is { } id
            ? (worker, id, output.RootElement.Text("question") ?? "")
            : null;
    }

    /// <summary>The task's state as A2A names it.</summary>
    public static string StateOf(TaskView task) =>
        task.Status switch
        {
            WorkStatus.Completed when QuestionOf(task) is not null => "TASK_STATE_INPUT_REQUIRED",
            WorkStatus.Completed => "TASK_STATE_COMPLETED",
            WorkStatus.Failed => "TASK_STATE_FAILED",
            WorkStatus.Canceled => "TASK_STATE_CANCELED",
            _ => "TASK_STATE_WORKING",
        };

    /// <summary>The whole task.</summary>
    /// <param name="task">The task.</param>
    /// <param name="history">Most messages of its history; null: all.</param>
    /// <param name="hasArtifacts">Whether to say what came of it.</param>
    public static JsonObject Of(TaskView task, int? history = null, bool hasArtifacts = true)
    {
        var json = new JsonObject
        {
            ["id"] = task.Id.Value,
            ["contextId"] = ContextOf(task),
            ["status"] = StatusOf(task),
            ["metadata"] = new JsonObject { ["spent"] = task.Spent.ToDecimal(), ["budget"] = task.Budget.ToDecimal() },
        };
        if (hasArtifacts && ArtifactOf(task) is { } artifact)
        {
            json["artifacts"] = new JsonArray(artifact);
        }

        if (history is not 0 && MessageOf(task) is { } message)
        {
            json["history"] = new JsonArray(message.DeepClone());
        }

        return json;
    }

    /// <summary>What is new of a task, as events of a stream.</summary>
    public static IEnumerable<JsonObject> News(TaskView before, TaskView now)
    {
        if (ArtifactOf(now) is { } artifact && ArtifactOf(before) is null)
        {
            yield return new JsonObject { ["artifactUpdate"] = About(now, "artifact", artifact) };
        }

        if (StateOf(before) != StateOf(now) || WordsOf(before) != WordsOf(now))
        {
            yield return new JsonObject { ["statusUpdate"] = About(now, "status", StatusOf(now)) };
        }
    }

    private static JsonObject About(TaskView task, string name, JsonObject what) =>
        new()
        {
            ["taskId"] = task.Id.Value,
            ["contextId"] = ContextOf(task),
            [name] = what,
        };

    private static JsonObject StatusOf(TaskView task)
    {
        var status = new JsonObject
        {
            ["state"] = StateOf(task),
            ["timestamp"] = (task.EndedAt ?? task.StartedAt).UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture),
        };
        if (WordsOf(task) is { Length: > 0 } words)
        {
            status["message"] = new JsonObject
            {
                ["messageId"] = $"{task.Id}-{task.Status}",
                ["role"] = "ROLE_AGENT",
                ["taskId"] = task.Id.Value,
                ["contextId"] = ContextOf(task),
                ["parts"] = new JsonArray(new JsonObject { ["text"] = words }),
            };
        }

        return status;
    }

    private static string? WordsOf(TaskView task) =>
        task.Status == WorkStatus.Working ? task.Steps.Select(s => s.Progress).FirstOrDefault(p => p is not null) : QuestionOf(task)?.Text ?? task.Error;

    private static JsonObject? ArtifactOf(TaskView task)
    {
        if (task.EndedAt is null || task.Output is null or "null" || QuestionOf(task) is not null)
        {
            return null;
        }

        var output = StrictJson.ParseNode(task.Output);
        var isText = output!.GetValueKind() == JsonValueKind.String;
        var parts = new JsonArray(isText ? new JsonObject { ["text"] = output } : new JsonObject { ["data"] = output });
        if (!isText && task.Steps is [{ Progress: { } said }])
        {
            parts.Insert(0, new JsonObject { ["text"] = said });
        }

        return new JsonObject { ["artifactId"] = ArtifactId, ["parts"] = parts };
    }

    private static JsonObject? MemoryOf(TaskView task) =>
        task.Request.Context is { } json ? (StrictJson.ParseNode(json) as JsonObject)?["a2a"] as JsonObject : null;
}
