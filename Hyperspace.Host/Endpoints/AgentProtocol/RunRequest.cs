using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// An Agent Protocol client's request to start or resume a run. A new run is the same kind of task that an A2A message with this content would create.
/// </summary>
/// <param name="AgentId">The target agent: <see cref="DefaultAgentId"/>, a task type, or a specific agent as PEER/NAME.</param>
/// <param name="Messages">The input messages. Clients such as RemoteGraph also resend the thread's earlier messages.</param>
/// <param name="Data">Additional input data, or null if there is none.</param>
/// <param name="Metadata">The client-defined metadata.</param>
/// <param name="Resume">The value of <c>command.resume</c>, or null if the request has no command.</param>
internal sealed record RunRequest(string AgentId, IReadOnlyList<ChatMessage> Messages, JsonNode? Data, JsonObject Metadata, JsonNode? Resume)
{
    /// <summary>The id of the default agent, which routes a run to the best-matching agent.</summary>
    public const string DefaultAgentId = "hyperspace";

    private const int MaxHistoryCharacters = 128 * 1024;
    private const string DefaultStreamMode = "values";
    private static readonly string[] SupportedStreamModes =
    [
        DefaultStreamMode,
        "updates",
        "messages",
        "messages-tuple",
        "custom",
        "events",
        "tasks",
        "checkpoints",
        "debug",
    ];
    private static readonly string[] WorkerFields = ["name", "tool_calls", "tool_call_id"];

    /// <summary>The tool id of the target agent, or null if the request does not name a specific agent.</summary>
    public ToolId? Agent => AgentId.Contains('/', StringComparison.Ordinal) ? new ToolId(AgentId) : null;

    /// <summary>Parses the body of a run request.</summary>
    /// <exception cref="AgentProtocolException">The request is invalid.</exception>
    public static RunRequest Parse(JsonElement body)
    {
        var input = body.FindMember("input");
        var command = body.FindMember("command") is { ValueKind: JsonValueKind.Object } given ? given : (JsonElement?)null;
        if (command is null && input?.FindString("lg_name") == "Command")
        {
            // RemoteGraph.streamEvents sends a command as the input.
            ProtocolFields.Command.Validate(input.Value, "input");
            command = input;
            input = null;
        }

        var (messages, data) = ReadInput(body, input);
        var resume = JsonSerializer.SerializeToNode(command?.FindMember("resume"));
        var hasInput = messages.Any(m => m.Text.Length > 0 || m.GetBlocks() is not null) || data is not null;
        if (command is null && !hasInput)
        {
            throw AgentProtocolException.Invalid(
                "The run has no input. Describe the task, for example {\"input\":{\"messages\":[{\"role\":\"user\",\"content\":\"…\"}]}}."
            );
        }

        if (command is not null && resume is null)
        {
            throw AgentProtocolException.Invalid("'command.resume' is required. Set it to the answer to the thread's interrupt.");
        }

        if (command is not null && hasInput)
        {
            throw AgentProtocolException.Invalid("A run cannot have both 'command' and 'input'. Put the answer in 'command.resume'.");
        }

        var agent = (body.FindString("agent_id") ?? body.FindString("assistant_id")) is { Length: > 0 } id ? id : DefaultAgentId;
        return new RunRequest(agent, messages, data, ReadMetadata(body), resume);
    }

    private static (IReadOnlyList<ChatMessage> Messages, JsonNode? Data) ReadInput(JsonElement body, JsonElement? input)
    {
        IReadOnlyList<ChatMessage> messages =
        [
            .. ChatMessage.ParseList(body.FindMember("messages")) ?? [],
            .. ChatMessage.ParseList(input?.FindMember("messages")) ?? [],
        ];
        JsonNode? data = null;
        if (input is { ValueKind: JsonValueKind.String } text)
        {
            messages = [.. messages, new ChatMessage(Guid.NewGuid().ToString(), "user", text.GetString()!)];
        }
        else if (input is not null)
        {
            data = JsonSerializer.SerializeToNode(input);
            (data as JsonObject)?.Remove("messages");
            if (data is JsonObject { Count: 0 })
            {
                data = null;
            }
        }

        return (messages, data);
    }

    /// <summary>Parses the requested stream modes. Defaults to "values".</summary>
    /// <exception cref="AgentProtocolException">A stream mode is unknown.</exception>
    public static IReadOnlyList<string> ParseStreamModes(JsonElement? given)
    {
        string[] modes = given switch
        {
            null or { ValueKind: JsonValueKind.Null } => [],
            { ValueKind: JsonValueKind.Array } => [.. given.EnumerateItems().Select(m => m.ToString()).Distinct()],
            { } one => [one.ToString()],
        };
        if (Array.Find(modes, m => !SupportedStreamModes.Contains(m)) is { } unknown)
        {
            throw AgentProtocolException.Invalid($"Unknown stream_mode '{unknown}'. Supported modes: {string.Join(", ", SupportedStreamModes)}.");
        }

        if (modes.Length == 0)
        {
            return [DefaultStreamMode];
        }

        return modes;
    }

    /// <summary>Returns the input messages that are new to a thread or whose text has changed.</summary>
    public IReadOnlyList<ChatMessage> GetNewMessages(ThreadState state) =>
        [.. Messages.Where(message => state.Messages.Find(m => m.Id == message.Id)?.Text != message.Text)];

    /// <summary>Converts the run's input to an answer to a question. Returns null if the input has nothing new.</summary>
    public JsonNode? ToAnswer(ThreadState state, Uploads uploads) =>
        CreateMessage(GetNewMessages(state), history: null, uploads) is { Parts.Count: > 0 } answer ? StrictJson.ParseNode(answer.ToValue()) : null;

    /// <summary>Converts the run request to a task submission.</summary>
    /// <param name="threadId">The thread id, which identifies the conversation, or null for a run without a thread.</param>
    /// <param name="state">The thread's state before the run.</param>
    /// <param name="interrupted">The messages of the runs that this run interrupts. They stay in the thread.</param>
    public A2aTaskSubmission ToTask(string? threadId, ThreadState state, params IReadOnlyList<ChatMessage> interrupted)
    {
        // An input without new messages repeats the last request.
        state = state.Merge(interrupted, null);
        var added = GetNewMessages(state) is { Count: > 0 } fresh ? fresh : Messages.TakeLast(1).ToList();
        var conversation = state.Merge(Messages, null).Messages;
        var needsHistory = conversation.Count > 1 || added.Any(m => m.GetBlocks() is not null);
        var uploads = new Uploads();
        var input = CreateMessage(added, needsHistory ? CreateHistory(conversation, added) : null, uploads);

        // The thread already has its replies, which may contain large files. Only a new text replaces a reply.
        var changed = Messages.Where(m => added.Contains(m) || (!state.Messages.Contains(m) && !ProtocolRunMapper.IsTaskId(m.Id)));
        var contextId = threadId ?? Guid.NewGuid().ToString();
        var context = StrictJson.ParseNode(A2aTaskMapper.SerializeContext(contextId, message: null))!;
        context[ProtocolRunMapper.ContextName] = new JsonObject
        {
            ["agentId"] = AgentId,
            ["run"] = Metadata.DeepClone(),
            ["messages"] = ChatMessage.ToJson(interrupted.Concat(changed)),
        };

        var taskType = Agent is null && AgentId != DefaultAgentId ? AgentId : null;
        var request = A2aTaskSubmission.CreateRequest(input, taskType, Agent, JsonSerializer.SerializeToElement(new { metadata = Metadata })) with
        {
            Context = context.ToJsonString(JsonText.Plain),
            ConversationId = threadId,
        };
        return new(A2aTaskSubmission.CreateTaskId(contextId, messageId: null, request.Input), request, uploads);
    }

    // Only a message's own metadata reaches the worker. LangChain copies "configurable", with its keys and users, into a run's metadata.
    private TaskMessage CreateMessage(IReadOnlyList<ChatMessage> added, JsonArray? history, Uploads uploads)
    {
        var parts = added.SelectMany(message => message.ToParts(uploads)).Where(part => part.Text != "").ToList();
        var metadata = added.Select(message => message.ToJson()["metadata"] as JsonObject).LastOrDefault(given => given?.Count > 0);
        if (history is not null)
        {
            var data = Data switch
            {
                null => [],
                JsonObject members => (JsonObject)members.DeepClone(),
                _ => new JsonObject { ["data"] = Data.DeepClone() },
            };
            data[TaskMessage.HistoryName] = history;
            parts.Add(new(data.ToJsonString(JsonText.Plain), TaskMessage.HistoryMark));
        }
        else if (Data is not null)
        {
            parts.Add(new(Data.ToJsonString(JsonText.Plain)));
        }

        return new(parts, metadata?.ToJsonString(JsonText.Plain));
    }

    // As on a LangGraph server, the configuration's labels become part of the run's metadata.
    private static JsonObject ReadMetadata(JsonElement body)
    {
        var config = body.FindMember("config") ?? default;
        var metadata = ProtocolThreads.ReadMetadata(body);
        foreach (var (name, value) in ProtocolThreads.ReadMetadata(config))
        {
            metadata.TryAdd(name, value?.DeepClone());
        }

        if (config.FindMember("tags").EnumerateItems().Any())
        {
            metadata.TryAdd("tags", JsonSerializer.SerializeToNode(config.FindMember("tags")));
        }

        return metadata;
    }

    private static JsonObject ToWorkerJson(ChatMessage message, bool includesBlocks)
    {
        var json = new JsonObject { ["role"] = message.Role, ["content"] = message.Text };
        var all = message.ToJson();
        if (includesBlocks && message.GetBlocks() is { } blocks)
        {
            json["content"] = blocks.DeepClone();
        }

        foreach (var name in WorkerFields.Where(name => all[name] is not (null or JsonArray { Count: 0 })))
        {
            json[name] = all[name]!.DeepClone();
        }

        return json;
    }

    // Earlier messages are sent newest first while they fit. Blocks that do not fit are left out, but a new message's files are also its parts.
    private static JsonArray CreateHistory(IEnumerable<ChatMessage> conversation, IReadOnlyList<ChatMessage> added)
    {
        var all = new JsonArray();
        var remaining = MaxHistoryCharacters;
        foreach (var message in conversation.Reverse())
        {
            var isNew = added.Contains(message);
            var size = message.Text.Length + (message.Fields?.Length ?? 0);
            var isWhole = size <= remaining;
            remaining -= isWhole ? size : message.Text.Length;
            if (isNew || remaining >= 0)
            {
                all.Insert(0, ToWorkerJson(message, isWhole));
            }
        }

        return all;
    }
}
