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
internal sealed record A2aTaskSubmission(TaskId TaskId, TaskRequest Request)
{
    /// <summary>The default budget for a task whose message specifies none, in USDC.</summary>
    public const decimal DefaultBudget = 0.1m;

    // Shorter ids are usually handwritten and reused.
    private const int MinUniqueIdLength = 16;
    private const int MaxContextBytes = 48 * 1024;
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromHours(1);

    /// <summary>Parses the parameters of a SendMessage call.</summary>
    /// <param name="parameters">The parameters as the client sent them.</param>
    /// <param name="agent">The agent that should run the task, or null to use the best-matching agent.</param>
    /// <param name="awaitingInput">The task whose input request the message responds to, or null if there is none.</param>
    /// <exception cref="A2aException">The parameters are invalid.</exception>
    public static A2aTaskSubmission Parse(JsonElement parameters, ToolId? agent, TaskView? awaitingInput = null)
    {
        if (
            parameters.FindMember("message") is not { ValueKind: JsonValueKind.Object } message
            || message.FindMember("parts").EnumerateItems().ToList() is not { Count: > 0 } parts
        )
        {
            throw new A2aException(
                A2aError.InvalidParams,
                "'message' must be an object with at least one entry in 'parts', for example {\"parts\":[{\"text\":\"…\"}]}."
            );
        }

        var text = string.Join('\n', parts.Select(ReadText).OfType<string>());
        var data = parts.Select(p => p.FindMember("data")).OfType<JsonElement>().ToList();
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

        var messageId = message.FindString("messageId") is { Length: >= MinUniqueIdLength } clientId ? clientId : null;
        var contextId = message.FindString("contextId") is { Length: > 0 } given
            ? given
            : A2aTaskMapper.GetContextId(awaitingInput) ?? CreateContextId(messageId, agent);
        var worker = awaitingInput is null ? agent : A2aTaskMapper.GetInputRequest(awaitingInput)!.Value.Worker;
        var request = new TaskRequest(
            CreateInput(text, json, worker, contextId, awaitingInput).ToJsonString(JsonText.Plain),
            worker is null ? ReadMetadata(parameters, message, "taskType")?.GetString() : null,
            worker is null ? null : CreatePlan(worker.Value),
            null,
            ParseBudget(ReadMetadata(parameters, message, "budget")),
            DefaultTimeout
        )
        {
            Context = A2aTaskMapper.SerializeContext(contextId, message.GetRawText().Length <= MaxContextBytes ? message : null),
        };
        var unique = messageId is not null ? ComputeHash($"{messageId}\n{request.Input}") : Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(8));
        return new A2aTaskSubmission(new TaskId($"{GetTaskIdPrefix(contextId)}{unique}"), request);
    }

    // Resending the same message must not start a new conversation.
    private static string CreateContextId(string? messageId, ToolId? agent) =>
        (messageId is null ? Guid.NewGuid() : new Guid(SHA256.HashData(Encoding.UTF8.GetBytes($"{messageId}\n{agent}")).AsSpan(0, 16))).ToString();

    /// <summary>
    /// Returns the id prefix shared by all tasks in an A2A context. The prefix makes it possible to find those tasks without loading every task.
    /// </summary>
    public static string GetTaskIdPrefix(string contextId) => $"task_{ComputeHash(contextId)}";

    private static JsonNode CreateInput(string text, JsonNode? data, ToolId? worker, string contextId, TaskView? awaitingInput)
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

        if (awaitingInput is not null)
        {
            input["taskId"] = A2aTaskMapper.GetInputRequest(awaitingInput)!.Value.TaskId;
        }
        else if (contextId.Length >= MinUniqueIdLength)
        {
            input["contextId"] = contextId;
        }

        return input;
    }

    private static string CreatePlan(ToolId worker) =>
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

    private static string? ReadText(JsonElement part)
    {
        if (part.FindString("text") is { } text)
        {
            return text;
        }

        if (part.FindString("url") is { } url)
        {
            return $"{part.FindString("filename")} {url}".TrimStart();
        }

        if (part.FindMember("raw") is null)
        {
            return null;
        }

        return
            (part.FindString("mediaType") ?? "").StartsWith("text/", StringComparison.OrdinalIgnoreCase)
            && part.FindMember("raw") is { ValueKind: JsonValueKind.String } raw
            && raw.TryGetBytesFromBase64(out var bytes)
            ? $"{part.FindString("filename")}\n{Encoding.UTF8.GetString(bytes)}".TrimStart()
            : throw new A2aException(
                A2aError.ContentTypeNotSupported,
                "Unsupported file type: only text files can be sent inline. Send text, data or the file's URL."
            );
    }

    // Clients can put metadata in the request or in the message.
    private static JsonElement? ReadMetadata(JsonElement parameters, JsonElement message, string name)
    {
        var value = parameters.FindMember("metadata")?.FindMember(name) ?? message.FindMember("metadata")?.FindMember(name);
        return name == "taskType" && value is { ValueKind: not JsonValueKind.String }
            ? throw new A2aException(A2aError.InvalidParams, "'metadata.taskType' must be a string, such as \"research\".")
            : value;
    }

    private static Amount ParseBudget(JsonElement? budget)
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

    private static string ComputeHash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 8));
}
