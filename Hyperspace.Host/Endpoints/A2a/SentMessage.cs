using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>A task request parsed from an A2A client's message.</summary>
/// <param name="TaskId">The id of the new task. Resending the same message yields the same id, which makes the request idempotent.</param>
/// <param name="Request">The task to run.</param>
internal sealed record SentMessage(TaskId TaskId, TaskRequest Request)
{
    /// <summary>The default budget for a task whose message specifies none, in USDC.</summary>
    public const decimal DefaultBudget = 0.1m;

    // Shorter ids are usually handwritten and reused.
    private const int UniqueId = 16;
    private const int MaxContextBytes = 48 * 1024;
    private static readonly TimeSpan DefaultTime = TimeSpan.FromHours(1);

    /// <summary>Parses the parameters of a SendMessage call.</summary>
    /// <param name="parameters">The parameters as the client sent them.</param>
    /// <param name="agent">The agent that should run the task, or null to use the best-matching agent.</param>
    /// <param name="answered">The task whose input request the message responds to, or null if there is none.</param>
    /// <exception cref="A2aException">The parameters are invalid.</exception>
    public static SentMessage Read(JsonElement parameters, ToolId? agent, TaskView? answered = null)
    {
        if (
            parameters.Member("message") is not { ValueKind: JsonValueKind.Object } message
            || message.Member("parts").Items().ToList() is not { Count: > 0 } parts
        )
        {
            throw new A2aException(A2aError.InvalidParams, "'message' must be an object with at least one entry in 'parts', for example {\"parts\":[{\"text\":\"…\"}]}.");
        }

        var text = string.Join('\n', parts.Select(TextOf).OfType<string>());
        var data = parts.Select(p => p.Member("data")).OfType<JsonElement>().ToList();
        var json = data.Count switch
        {
            0 => null,
            1 => JsonSerializer.SerializeToNode(data[0]),
            _ => JsonSerializer.SerializeToNode(data),
        };
        if (text.Length == 0 && json is null)
        {
            throw new A2aException(A2aError.InvalidParams, "The message's 'parts' have no content. Include a part with 'text'.");
        }

        var messageId = message.Text("messageId") is { Length: >= UniqueId } own ? own : null;
        var contextId = message.Text("contextId") is { Length: > 0 } given ? given : AgentTask.ContextOf(answered) ?? NewContext(messageId, agent);
        var worker = answered is null ? agent : AgentTask.QuestionOf(answered)!.Value.Worker;
        var request = new TaskRequest(
            InputOf(text, json, worker, contextId, answered).ToJsonString(JsonText.Plain),
            worker is null ? Metadata(parameters, message, "taskType")?.GetString() : null,
            worker is null ? null : PlanOf(worker.Value),
            null,
            BudgetOf(Metadata(parameters, message, "budget")),
            DefaultTime
        )
        {
            Context = AgentTask.Remember(contextId, message.GetRawText().Length <= MaxContextBytes ? message : null),
        };
        var unique = messageId is not null ? HashOf($"{messageId}\n{request.Input}") : Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(8));
        return new SentMessage(new TaskId($"{PrefixOf(contextId)}{unique}"), request);
    }

    // Resending the same message must not start a new conversation.
    private static string NewContext(string? messageId, ToolId? agent) =>
        (messageId is null ? Guid.NewGuid() : new Guid(SHA256.HashData(Encoding.UTF8.GetBytes($"{messageId}\n{agent}")).AsSpan(0, 16))).ToString();

    /// <summary>Returns the id prefix shared by all tasks of a context, so that they can be found without loading every task.</summary>
    public static string PrefixOf(string contextId) => $"task_{HashOf(contextId)}";

    private static JsonNode InputOf(string text, JsonNode? data, ToolId? worker, string contextId, TaskView? answered)
    {
        if (worker is null)
        {
            return data is null ? JsonValue.Create(text)
                : text.Length == 0 ? data
                : new JsonObject { ["text"] = text, ["data"] = data };
        }

        var input = new JsonObject { ["message"] = text.Length > 0 ? text : data!.ToJsonString(JsonText.Plain) };
        if (data is not null)
        {
            input["data"] = data.DeepClone();
        }

        if (answered is not null)
        {
            input["taskId"] = AgentTask.QuestionOf(answered)!.Value.TaskId;
        }
        else if (contextId.Length >= UniqueId)
        {
            input["contextId"] = contextId;
        }

        return input;
    }

    private static string PlanOf(ToolId worker) =>
        new JsonObject
        {
            ["steps"] = new JsonArray(
                new JsonObject
                {
                    ["id"] = "agent",
                    ["tool"] = worker.Value,
                    ["tries"] = 1,
                }
            ),
        }.ToJsonString();

    private static string? TextOf(JsonElement part)
    {
        if (part.Text("text") is { } text)
        {
            return text;
        }

        if (part.Text("url") is { } url)
        {
            return $"{part.Text("filename")} {url}".TrimStart();
        }

        if (part.Member("raw") is null)
        {
            return null;
        }

        return
            (part.Text("mediaType") ?? "").StartsWith("text/", StringComparison.OrdinalIgnoreCase)
            && part.Member("raw") is { ValueKind: JsonValueKind.String } raw
            && raw.TryGetBytesFromBase64(out var bytes)
            ? $"{part.Text("filename")}\n{Encoding.UTF8.GetString(bytes)}".TrimStart()
            : throw new A2aException(
                A2aError.ContentTypeNotSupported,
                "Unsupported file type: only text files can be sent inline. Send text, data or the file's URL."
            );
    }

    // Clients can put metadata in the request or in the message.
    private static JsonElement? Metadata(JsonElement parameters, JsonElement message, string name)
    {
        var value = parameters.Member("metadata")?.Member(name) ?? message.Member("metadata")?.Member(name);
        return name == "taskType" && value is { ValueKind: not JsonValueKind.String }
            ? throw new A2aException(A2aError.InvalidParams, "'metadata.taskType' must be a string, such as \"research\".")
            : value;
    }

    private static Amount BudgetOf(JsonElement? budget)
    {
        if (budget is null)
        {
            return DefaultBudget.ToAmount(Currency.Usdc);
        }

        var error = "expected a number.";
        return budget is { ValueKind: JsonValueKind.Number } number && Amount.TryParseJsonNumber(number.GetRawText(), Currency.Usdc, out var amount, out error)
            ? amount
            : throw new A2aException(A2aError.InvalidParams, $"Invalid 'metadata.budget' (the task's maximum cost in USDC): {error}");
    }

    private static string HashOf(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 8));
}
