using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// An Agent Protocol client's request to start a run. The request creates the same kind of task that an A2A message with this content would create.
/// </summary>
/// <param name="AgentId">The target agent: <see cref="DefaultAgentId"/>, a task type, or a specific agent as PEER/NAME.</param>
/// <param name="Messages">The input messages.</param>
/// <param name="Data">Additional input data, or null if there is none.</param>
/// <param name="Metadata">The client-defined metadata.</param>
/// <param name="StreamModes">The stream modes that the client requested.</param>
internal sealed record RunRequest(string AgentId, IReadOnlyList<ChatMessage> Messages, JsonNode? Data, JsonObject Metadata, IReadOnlyList<string> StreamModes)
{
    /// <summary>The id of the default agent, which routes a run to the best-matching agent.</summary>
    public const string DefaultAgentId = "hyperspace";

    private const int MaxHistoryCharacters = 128 * 1024;
    private static readonly string[] SupportedStreamModes = ["values", "updates", "messages", "messages-tuple", "custom"];
    private static readonly string[] UnsupportedFields =
    [
        "command",
        "checkpoint",
        "checkpoint_id",
        "interrupt_before",
        "interrupt_after",
        "after_seconds",
        "webhook",
    ];

    /// <summary>The tool id of the target agent, or null if the request does not name a specific agent.</summary>
    public ToolId? Agent => AgentId.Contains('/', StringComparison.Ordinal) ? new ToolId(AgentId) : null;

    /// <summary>Parses the body of a run request.</summary>
    /// <exception cref="AgentProtocolException">The request is invalid.</exception>
    public static RunRequest Parse(JsonElement body)
    {
        if (Array.Find(UnsupportedFields, name => body.FindMember(name) is { ValueKind: not JsonValueKind.Null }) is { } unknown)
        {
            throw AgentProtocolException.Invalid($"'{unknown}' is not supported for runs. Remove it from the request.");
        }

        var input = body.FindMember("input");
        var messages = ChatMessage.ParseList(body.FindMember("messages")) ?? ChatMessage.ParseList(input?.FindMember("messages")) ?? [];
        JsonNode? data = null;
        if (input is { ValueKind: JsonValueKind.String } text)
        {
            messages = [.. messages, new ChatMessage(Guid.NewGuid().ToString(), "user", text.GetString()!)];
        }
        else if (input is { ValueKind: not JsonValueKind.Null } given)
        {
            data = JsonSerializer.SerializeToNode(given);
            (data as JsonObject)?.Remove("messages");
            data = data is JsonObject { Count: 0 } ? null : data;
        }

        return messages.All(m => m.Text.Length == 0) && data is null
            ? throw AgentProtocolException.Invalid(
                "The run has no input. Describe the task, for example {\"input\":{\"messages\":[{\"role\":\"user\",\"content\":\"…\"}]}}."
            )
            : new RunRequest(
                (body.FindString("agent_id") ?? body.FindString("assistant_id")) is { Length: > 0 } agent ? agent : DefaultAgentId,
                messages,
                data,
                body.FindMember("metadata") is { ValueKind: JsonValueKind.Object } metadata ? JsonObject.Create(metadata)! : [],
                ParseStreamModes(body.FindMember("stream_mode"))
            );
    }

    /// <summary>Parses the requested stream modes. Defaults to "values".</summary>
    /// <exception cref="AgentProtocolException">A stream mode is unknown.</exception>
    public static IReadOnlyList<string> ParseStreamModes(JsonElement? given)
    {
        string[] modes = given is { ValueKind: JsonValueKind.String } one ? [one.GetString()!] : [.. given.EnumerateItems().Select(m => m.ToString())];
        return Array.Find(modes, m => !SupportedStreamModes.Contains(m)) is { } unknown
                ? throw AgentProtocolException.Invalid($"Unknown stream_mode '{unknown}'. Supported modes: {string.Join(", ", SupportedStreamModes)}.")
            : modes.Length == 0 ? [SupportedStreamModes[0]]
            : modes;
    }

    /// <summary>Converts the run request to a task submission.</summary>
    /// <param name="threadId">The thread id, which is used as the A2A context id.</param>
    /// <param name="earlier">The thread's existing messages.</param>
    /// <param name="awaitingInput">The task whose input request this run responds to, or null if there is none.</param>
    public A2aTaskSubmission ToTask(string threadId, IReadOnlyList<ChatMessage> earlier, TaskView? awaitingInput)
    {
        var parts = new JsonArray([
            .. Messages.Select(m => new JsonObject
            {
                ["text"] = m.Text,
                ["metadata"] = new JsonObject { ["id"] = m.Id, ["role"] = m.Role },
            }),
        ]);
        if (Data is not null)
        {
            parts.Add((JsonNode)new JsonObject { ["data"] = Data.DeepClone() });
        }

        var metadata = new JsonObject { ["agentId"] = AgentId, ["run"] = Metadata.DeepClone() };
        if (Metadata["budget"] is { } budget)
        {
            metadata["budget"] = budget.DeepClone();
        }

        if (Agent is null && AgentId != DefaultAgentId)
        {
            metadata["taskType"] = AgentId;
        }

        var message = new JsonObject
        {
            ["messageId"] = Guid.NewGuid().ToString(),
            ["contextId"] = threadId,
            ["role"] = "ROLE_USER",
            ["parts"] = parts,
            ["metadata"] = metadata,
        };
        var sent = A2aTaskSubmission.Parse(JsonSerializer.SerializeToElement(new JsonObject { ["message"] = message }), Agent, awaitingInput);

        // A named agent, or an agent that requested input, tracks the conversation by its id and needs no history.
        return Agent is null && awaitingInput is null && earlier.Count + Messages.Count > 1
            ? sent with
            {
                Request = sent.Request with { Input = WithHistory(earlier) },
            }
            : sent;
    }

    private string WithHistory(IReadOnlyList<ChatMessage> earlier)
    {
        var (all, remaining) = (new List<ChatMessage>(Messages), MaxHistoryCharacters);
        foreach (var message in earlier.Reverse().TakeWhile(m => (remaining -= m.Text.Length) >= 0))
        {
            all.Insert(0, message);
        }

        var input = Data as JsonObject is { } data ? (JsonObject)data.DeepClone() : [];
        if (Data is not null and not JsonObject)
        {
            input["data"] = Data.DeepClone();
        }

        input["messages"] = new JsonArray([.. all.Select(m => new JsonObject { ["role"] = m.Role, ["content"] = m.Text })]);
        return input.ToJsonString(JsonText.Plain);
    }
}
