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

    /// <summary>The minimum length of an id that is treated as unique. Shorter ids are usually handwritten and reused.</summary>
    public const int MinUniqueIdLength = 16;

    // A task id has two parts of this size, in hex: one for the context and one for the message.
    private const int IdPartBytes = 8;
    private const int GuidBytes = 16;
    private const int MaxContextBytes = 48 * 1024;

    /// <summary>Parses the parameters of a SendMessage call.</summary>
    /// <param name="parameters">The parameters as the client sent them.</param>
    /// <param name="agent">The agent that should run the task, or null to use the best-matching agent.</param>
    /// <exception cref="A2aException">The parameters are invalid.</exception>
    public static A2aTaskSubmission Parse(JsonElement parameters, ToolId? agent)
    {
        var message = parameters.FindMember("message") ?? default;
        var parts = A2aParts.Parse(message);
        var taskType = ParseTaskType(parameters, agent);
        var messageId = FindUniqueMessageId(message);
        var contextId = message.FindString("contextId") is { Length: > 0 } given ? given : CreateContextId(messageId, agent);
        var input = parts.ToInput().ToJsonString(JsonText.Plain);
        var context = SerializeBoundedContext(contextId, message);
        var plan = agent is null ? null : CreatePlan(agent.Value);
        var budget = ParseBudget(ReadMetadata(parameters, "budget"));
        var request = new TaskRequest(input, taskType, plan, SessionId: null, budget, TaskRequest.MaxTimeout)
        {
            Context = context,
            ConversationId = contextId,
            HasDeadline = false,
        };
        return new A2aTaskSubmission(CreateTaskId(contextId, messageId, input), request);
    }

    /// <summary>Parses the parameters of a SendMessage call as the answer to the task's current question.</summary>
    /// <exception cref="A2aException">The parameters are invalid, or the task has no open question.</exception>
    public static TaskCommands.Answer ParseAnswer(JsonElement parameters, TaskView task)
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

        var answer = A2aParts.Parse(message).ToInput();
        return new TaskCommands.Answer(task.Id, question.StepId, answer.ToJsonString(JsonText.Plain));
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

    // Without a unique message id, a resent message cannot be recognized, so every message starts a new task.
    private static TaskId CreateTaskId(string contextId, string? messageId, string input)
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
