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

/// <summary>A task request parsed from the message of an A2A or Agent Protocol client.</summary>
/// <param name="TaskId">The id of the new task. Resending the same message yields the same id, which makes the request idempotent.</param>
/// <param name="Request">The task to run.</param>
/// <param name="Uploads">The files that the task's input refers to.</param>
internal sealed record A2aTaskSubmission(TaskId TaskId, TaskRequest Request, Uploads Uploads)
{
    /// <summary>The default budget for a task whose message specifies none, in USDC.</summary>
    public const decimal DefaultBudget = 0.1m;

    /// <summary>The minimum length of an id that is treated as unique. Shorter ids are usually handwritten and reused.</summary>
    public const int MinUniqueIdLength = 16;

    // A task id has two parts of this size, in hex: one for the context and one for the message.
    private const int IdPartBytes = 8;
    private const int GuidBytes = 16;
    private const int MaxContextBytes = 48 * 1024;

    /// <summary>The members of a client's metadata that address this peer. Workers do not receive them.</summary>
    public static string[] PeerOptions { get; } = ["budget", "taskType", "timeoutMs"];

    /// <summary>Parses the parameters of a SendMessage call.</summary>
    /// <param name="parameters">The parameters as the client sent them.</param>
    /// <param name="agent">The agent that should run the task, or null to use the best-matching agent.</param>
    /// <exception cref="A2aException">The parameters are invalid.</exception>
    public static A2aTaskSubmission Parse(JsonElement parameters, ToolId? agent)
    {
        var message = parameters.FindMember("message") ?? default;
        var uploads = new Uploads();
        var input = A2aParts.Parse(message, uploads);
        var messageId = FindUniqueMessageId(message);
        var contextId = message.FindString("contextId") is { Length: > 0 } given ? given : CreateContextId(messageId, agent);
        var request = CreateRequest(input, ParseTaskType(parameters, agent), agent, parameters) with
        {
            Context = SerializeBoundedContext(contextId, message),
            ConversationId = contextId,
        };
        return new(CreateTaskId(contextId, messageId, request.Input), request, uploads);
    }

    /// <summary>Creates the request for a message, with the budget and the deadline in the <c>metadata</c> of a call's parameters.</summary>
    /// <exception cref="A2aException">The budget or the deadline is invalid.</exception>
    public static TaskRequest CreateRequest(TaskMessage input, string? taskType, ToolId? agent, JsonElement parameters)
    {
        var max = TaskRequest.MaxTimeout;
        TimeSpan? timeout = ReadMetadata(parameters, "timeoutMs") switch
        {
            null => null,
            { ValueKind: JsonValueKind.Number } number when number.TryGetDouble(out var ms) && ms >= 1 && ms <= max.TotalMilliseconds =>
                TimeSpan.FromMilliseconds(ms),
            _ => throw new A2aException(A2aError.InvalidParams, $"Invalid 'metadata.timeoutMs': expected a number from 1 to {max.TotalMilliseconds:0}."),
        };
        var plan = agent is null ? null : CreatePlan(agent.Value);
        return new(input.ToValue(), taskType, plan, SessionId: null, ParseBudget(ReadMetadata(parameters, "budget")), timeout ?? max)
        {
            HasDeadline = timeout is not null,
        };
    }

    /// <summary>Parses the parameters of a SendMessage call as the answer to the task's current question.</summary>
    /// <exception cref="A2aException">The parameters are invalid, or the task has no open question.</exception>
    public static TaskCommands.Answer ParseAnswer(JsonElement parameters, TaskView task, Uploads uploads)
    {
        var message = parameters.FindMember("message") ?? default;
        if (message.FindString("contextId") is { Length: > 0 } contextId && contextId != A2aTaskMapper.GetContextId(task))
        {
            throw new A2aException(A2aError.InvalidParams, $"Task '{task.Id}' belongs to another context. Omit 'contextId', or use the task's contextId.");
        }

        if (task is not { Status: WorkStatus.InputRequired, Questions: [var question, ..] })
        {
            throw new A2aException(
                A2aError.UnsupportedOperation,
                $"Task '{task.Id}' {(task.EndedAt is null ? "is not waiting for input" : "has ended")}. "
                    + "To start a new task, send the message with the same contextId but without a taskId."
            );
        }

        if (ReadMetadata(parameters, "budget") is { } budget && ParseBudget(budget) != task.Budget)
        {
            throw new A2aException(A2aError.UnsupportedOperation, "An answer cannot change the task's budget. Omit 'metadata.budget'.");
        }

        return new TaskCommands.Answer(task.Id, question.StepId, A2aParts.Parse(message, uploads).ToValue());
    }

    /// <summary>
    /// Returns the id prefix shared by all tasks in an A2A context. The prefix makes it possible to find those tasks without loading every task.
    /// </summary>
    public static string GetTaskIdPrefix(string contextId) => $"task_{ComputeHash(contextId)}";

    private static string? FindUniqueMessageId(JsonElement message) => message.FindString("messageId") is { Length: >= MinUniqueIdLength } id ? id : null;

    // A message that is too large to store with the task still runs, but only its context id is stored.
    private static string SerializeBoundedContext(string contextId, JsonElement message)
    {
        var context = A2aTaskMapper.SerializeContext(contextId, message);
        return Encoding.UTF8.GetByteCount(context) <= MaxContextBytes ? context : A2aTaskMapper.SerializeContext(contextId, message: null);
    }

    /// <summary>Returns a new task's id. Without a unique message id, a resent message cannot be recognized, and starts another task.</summary>
    public static TaskId CreateTaskId(string contextId, string? messageId, string input)
    {
        var suffix = messageId is null ? Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(IdPartBytes)) : ComputeHash($"{messageId}\n{input}");
        return new TaskId($"{GetTaskIdPrefix(contextId)}{suffix}");
    }

    private static string? ParseTaskType(JsonElement parameters, ToolId? agent)
    {
        if (ReadMetadata(parameters, "taskType") is not { } taskType)
        {
            return null;
        }

        if (taskType.ValueKind != JsonValueKind.String)
        {
            throw new A2aException(A2aError.InvalidParams, "'metadata.taskType' must be a string, such as \"research\".");
        }

        if (agent is not null)
        {
            throw new A2aException(
                A2aError.InvalidParams,
                "'metadata.taskType' selects an agent, but the URL already names an agent. Omit taskType, or send the message to /a2a."
            );
        }

        return taskType.GetString();
    }

    // Resending the same message must not start a new conversation.
    private static string CreateContextId(string? messageId, ToolId? agent)
    {
        if (messageId is null)
        {
            return Guid.NewGuid().ToString();
        }

        var hash = SHA256.HashData(Encoding.UTF8.GetBytes($"{messageId}\n{agent}"));
        return new Guid(hash.AsSpan(0, GuidBytes)).ToString();
    }

    private static string CreatePlan(ToolId worker) =>
        new JsonObject { ["steps"] = new JsonArray(new JsonObject { ["id"] = "agent", ["tool"] = worker.Value }) }.ToJsonString();

    // Clients can put metadata in the request or in the message.
    private static JsonElement? ReadMetadata(JsonElement parameters, string name) =>
        parameters.FindMember("metadata")?.FindMember(name) ?? parameters.FindMember("message")?.FindMember("metadata")?.FindMember(name);

    private static Amount ParseBudget(JsonElement? budget)
    {
        if (budget is null)
        {
            return DefaultBudget.ToAmount(Currency.Usdc);
        }

        if (budget is not { ValueKind: JsonValueKind.Number } number)
        {
            throw InvalidBudget("expected a number.");
        }

        if (!Amount.TryParseJsonNumber(number.GetRawText(), Currency.Usdc, out var amount, out var error))
        {
            throw InvalidBudget(error);
        }

        return amount;
    }

    private static A2aException InvalidBudget(string error) =>
        new(A2aError.InvalidParams, $"Invalid 'metadata.budget' (the task's maximum cost in USDC): {error}");

    private static string ComputeHash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, IdPartBytes));
}
