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

/// <summary>A message that an A2A client sent, and the task that it asks for. Pure.</summary>
/// <param name="TaskId">Of the new task: the same message again is the same task.</param>
/// <param name="Request">What is to be done.</param>
internal sealed record SentMessage(TaskId TaskId, TaskRequest Request)
{
    /// <summary>What a task may cost unless its message says otherwise, in USDC.</summary>
    public const decimal DefaultBudget = 0.1m;

    // Shorter ones are made up by hand, and used again.
    private const int UniqueId = 16;
    private const int MaxContextBytes = 48 * 1024;
    private static readonly TimeSpan DefaultTime = TimeSpan.FromHours(1);

    /// <summary>Reads the parameters of SendMessage.</summary>
    /// <param name="parameters">As the client sent them.</param>
    /// <param name="agent">Who is to do it; null: whoever fits best.</param>
    /// <param name="answered">The task that the message answers; null: none.</param>
    /// <exception cref="A2aException">They can't be meant.</exception>
    public static SentMessage Read(JsonElement parameters, ToolId? agent, TaskView? answered = null)
    {
        if (
            parameters.Member("message") is not { ValueKind: JsonValueKind.Object } message
            || message.Member("parts").Items().ToList() is not { Count: > 0 } parts
        )
        {
            throw new A2aException(A2aError.InvalidParams, "'message' must be an object with one or more 'parts', as {\"parts\":[{\"text\":\"…\"}]}.");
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
            throw new A2aException(A2aError.InvalidParams, "The message's 'parts' say nothing; give one with a 'text'.");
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

    // The same message again begins no other conversation.
    private static string NewContext(string? messageId, ToolId? agent) =>
        (messageId is null ? Guid.NewGuid() : new Guid(SHA256.HashData(Encoding.UTF8.GetBytes($"{messageId}\n{agent}")).AsSpan(0, 16))).ToString();

    /// <summary>What the ids of a conversation's tasks begin with, so that they are found without a look at all tasks.</summary>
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
                "Send texts, data, or the URL of a file: files of other types don't travel with a task."
            );
    }

    // Clients have a place for metadata in the request, and in the message.
    private static JsonElement? Metadata(JsonElement parameters, JsonElement message, string name)
    {
        var value = parameters.Member("metadata")?.Member(name) ?? message.Member("metadata")?.Member(name);
        return name == "taskType" && value is { ValueKind: not JsonValueKind.String }
            ? throw new A2aException(A2aError.InvalidParams, "'metadata.taskType' must be a text, as \"research\".")
            : value;
    }

    private static Amount BudgetOf(JsonElement? budget)
    {
        if (budget is null)
        {
            return DefaultBudget.ToAmount(Currency.Usdc);
        }

        var error = "it is no number.";
        return budget is { ValueKind: JsonValueKind.Number } number && Amount.TryParseJsonNumber(number.GetRawText(), Currency.Usdc, out var amount, out error)
            ? amount
            : throw new A2aException(A2aError.InvalidParams, $"'metadata.budget' is the most that the task may cost, in USDC: {error}");
    }

    private static string HashOf(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 8));
}
