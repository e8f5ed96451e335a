using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>What a client wants to be run. A run is the task that A2A would make of the same words. Pure.</summary>
/// <param name="AgentId">Who is asked: <see cref="Anybody"/>, a task type, or an agent as PEER/NAME.</param>
/// <param name="Messages">What it is told.</param>
/// <param name="Data">What it is given besides; null: nothing.</param>
/// <param name="Metadata">The client's own.</param>
/// <param name="StreamModes">Which news it wants.</param>
internal sealed record RunRequest(string AgentId, IReadOnlyList<ChatMessage> Messages, JsonNode? Data, JsonObject Metadata, IReadOnlyList<string> StreamModes)
{
    /// <summary>The agent that gives a run to whoever fits best.</summary>
    public const string Anybody = "hyperspace";

    private const int MaxHistoryCharacters = 128 * 1024;
    private static readonly string[] Modes = ["values", "updates", "messages", "messages-tuple", "custom"];
    private static readonly string[] Unknown = ["command", "checkpoint", "checkpoint_id", "interrupt_before", "interrupt_after", "after_seconds", "webhook"];

    /// <summary>The agent, when one is named.</summary>
    public ToolId? Agent => AgentId.Contains('/', StringComparison.Ordinal) ? new ToolId(AgentId) : null;

    /// <summary>Reads the body of a request.</summary>
    /// <exception cref="ProtocolException">It can't be meant.</exception>
    public static RunRequest Read(JsonElement body)
    {
        if (Array.Find(Unknown, name => body.Member(name) is { ValueKind: not JsonValueKind.Null }) is { } unknown)
        {
            throw ProtocolException.Invalid($"A run takes no '{unknown}' here; leave it out.");
        }

        var input = body.Member("input");
        var messages = ChatMessage.ReadAll(body.Member("messages")) ?? ChatMessage.ReadAll(input?.Member("messages")) ?? [];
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
            ? throw ProtocolException.Invalid("Say what is to be done, as {\"input\":{\"messages\":[{\"role\":\"user\",\"content\":\"…\"}]}}.")
            : new RunRequest(
                (body.Text("agent_id") ?? body.Text("assistant_id")) is { Length: > 0 } agent ? agent : Anybody,
                messages,
                data,
                body.Member("metadata") is { ValueKind: JsonValueKind.Object } metadata ? JsonObject.Create(metadata)! : [],
                ModesOf(body.Member("stream_mode"))
            );
    }

    /// <summary>The kinds of news that a client asks for.</summary>
    /// <exception cref="ProtocolException">There is no such kind.</exception>
    public static IReadOnlyList<string> ModesOf(JsonElement? given)
    {
        string[] modes = given is { ValueKind: JsonValueKind.String } one ? [one.GetString()!] : [.. given.Items().Select(m => m.ToString())];
        return Array.Find(modes, m => !Modes.Contains(m)) is { } unknown
                ? throw ProtocolException.Invalid($"There is no stream_mode '{unknown}'; there are {string.Join(", ", Modes)}.")
            : modes.Length == 0 ? [Modes[0]]
            : modes;
    }

    /// <summary>The task.</summary>
    /// <param name="threadId">The thread, which is a conversation to A2A.</param>
    /// <param name="earlier">What the thread says already.</param>
    /// <param name="answered">The task whose question this answers; null: none.</param>
    public SentMessage ToTask(string threadId, IReadOnlyList<ChatMessage> earlier, TaskView? answered)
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

        if (Agent is null && AgentId != Anybody)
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
        var sent = SentMessage.Read(JsonSerializer.SerializeToElement(new JsonObject { ["message"] = message }), Agent, answered);

        // An agent that is named, or answered, knows the conversation by its id.
        return Agent is null && answered is null && earlier.Count + Messages.Count > 1
            ? sent with
            {
                Request = sent.Request with { Input = WithHistory(earlier) },
            }
            : sent;
    }

    private string WithHistory(IReadOnlyList<ChatMessage> earlier)
    {
        var (all, room) = (new List<ChatMessage>(Messages), MaxHistoryCharacters);
        foreach (var message in earlier.Reverse().TakeWhile(m => (room -= m.Text.Length) >= 0))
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
