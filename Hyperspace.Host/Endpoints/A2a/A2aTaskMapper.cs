using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Converts this peer's tasks to the A2A format, including tasks that were created through another API.</summary>
internal static class A2aTaskMapper
{
    private const string ArtifactId = "output";

    /// <summary>Serializes an A2A context id and the message that started a task, so that both can be stored with the task.</summary>
    public static string SerializeContext(string contextId, JsonElement? message)
    {
        var stored = message is { } original ? JsonSerializer.SerializeToNode(original) : null;
        var context = new JsonObject { ["contextId"] = contextId, ["message"] = stored };
        return new JsonObject { ["a2a"] = context }.ToJsonString(JsonText.Plain);
    }

    /// <summary>
    /// Returns a task's A2A context id. For a task that was not created through A2A, returns the session id instead. If such a task has no session, returns the
    /// task id.
    /// </summary>
    public static string? GetContextId(TaskView? task)
    {
        if (task is null)
        {
            return null;
        }

        var stored = ParseContext(task)?["contextId"]?.GetValue<string>();
        return stored ?? task.Request.SessionId?.Value ?? task.Id.Value;
    }

    /// <summary>Returns the A2A message that created a task, or null if the task was not created through A2A or the message was too large to store.</summary>
    public static JsonObject? GetOriginalMessage(TaskView task) => ParseContext(task)?["message"] as JsonObject;

    /// <summary>Returns the A2A name of the task's state.</summary>
    public static string GetState(TaskView task) =>
        task.Status switch
        {
            WorkStatus.InputRequired => "TASK_STATE_INPUT_REQUIRED",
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
        if (before.EndedAt is null && CreateArtifact(now) is { } artifact)
        {
            var update = CreateUpdate(now, "artifact", artifact);
            update["lastChunk"] = true;
            yield return new JsonObject { ["artifactUpdate"] = update };
        }

        if (GetState(before) != GetState(now) || GetStatusMessageId(before) != GetStatusMessageId(now))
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
        if (CreateStatusParts(task) is { Count: > 0 } parts)
        {
            status["message"] = new JsonObject
            {
                ["messageId"] = GetStatusMessageId(task),
                ["role"] = "ROLE_AGENT",
                ["taskId"] = task.Id.Value,
                ["contextId"] = GetContextId(task),
                ["parts"] = parts,
            };
        }

        return status;
    }

    // Clients deduplicate messages by id, so a question that is asked again needs another id.
    private static string GetStatusMessageId(TaskView task)
    {
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes($"{task.QuestionsVersion} {CreateStatusParts(task).ToJsonString()}"));
        return $"{task.Id}-{Convert.ToHexStringLower(hash.AsSpan(0, 8))}";
    }

    private static JsonArray CreateStatusParts(TaskView task)
    {
        if (task is not { Status: WorkStatus.InputRequired, Questions: [var question, ..] })
        {
            return CreateTextParts(GetStatusText(task));
        }

        var parts = CreateTextParts(question.Text);
        var blocks = task.Steps.FirstOrDefault(step => step.Id == question.StepId)?.Blocks ?? [];

        // The question's text already includes the text blocks.
        var attached = blocks.Select(A2aParts.FromBlock).Where(part => part.Value?.Text is null);
        foreach (var part in attached.Concat(question.Data is { } data ? A2aParts.FromMessage(TaskMessage.FromValue(data)) : []))
        {
            parts.Add((JsonNode)part.ToJson());
        }

        return parts;
    }

    private static string? GetStatusText(TaskView task)
    {
        if (task.Status == WorkStatus.Working)
        {
            return task.Steps.FirstOrDefault(step => step.Progress is not null)?.Progress;
        }

        return task.Error is null ? null : ErrorText.WithoutApiAdvice(task.Error);
    }

    private static JsonArray CreateTextParts(string? text) => string.IsNullOrEmpty(text) ? [] : [new JsonObject { ["text"] = text }];

    private static JsonObject? CreateArtifact(TaskView task)
    {
        if (task.EndedAt is null || A2aParts.FromOutput(task) is not { Count: > 0 } parts)
        {
            return null;
        }

        var artifact = new JsonObject { ["artifactId"] = ArtifactId, ["parts"] = new JsonArray([.. parts]) };
        if (TaskMessage.FromValue(task.Output ?? "null").Metadata is { } metadata)
        {
            artifact["metadata"] = StrictJson.ParseNode(metadata);
        }

        return artifact;
    }

    private static JsonObject? ParseContext(TaskView task) =>
        task.Request.Context is { } json ? (StrictJson.ParseNode(json) as JsonObject)?["a2a"] as JsonObject : null;
}
