using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>An error from a request to an A2A agent.</summary>
/// <param name="Code">The JSON-RPC error code or HTTP status code, or 0 if there is neither.</param>
/// <param name="Message">The error message.</param>
/// <param name="IsReadable">False if the agent's response could not be parsed.</param>
internal sealed record A2aAgentError(int Code, string Message, bool IsReadable = true)
{
    /// <summary>Whether the server or its proxy is temporarily unavailable, so that a retry may succeed.</summary>
    public bool IsTransient => Code is 408 or 429 or 500 or 502 or 503 or 504;

    /// <summary>
    /// Whether the agent rejected the request as unsupported, and therefore did no work. This happens if the agent uses another protocol version or does not
    /// support streaming.
    /// </summary>
    public bool IsUnsupported => Code is -32601 or -32004 or -32009 or 404 or 405 or 501;
}

/// <summary>
/// A response from an A2A agent: a message, a task, a task update or an error. Supports A2A 1.0 and 0.3. Parsing is lenient: only the fields that this type
/// uses must be present.
/// </summary>
/// <param name="Body">The message or task. Undefined if the response is an error.</param>
/// <param name="Error">The error, or null if the request succeeded.</param>
internal sealed record A2aAgentResponse(JsonElement Body, A2aAgentError? Error)
{
    private static readonly string[] MetadataPrefixes = ["adk_", "kagent_", ""];
    private static readonly string[] Wrappers = ["task", "message", "statusUpdate", "artifactUpdate"];

    /// <summary>Returns whether a part is the agent's reasoning or one of its own tool calls. A long-running call is a question to the client.</summary>
    public static bool IsThought(JsonElement part)
    {
        var marks = part.GetPropertyOrDefault("metadata");
        return MetadataPrefixes.Any(prefix => marks.GetBooleanOrFalse($"{prefix}thought") || IsInternalCall(prefix));

        bool IsInternalCall(string prefix) =>
            marks.GetStringOrNull($"{prefix}type") is "function_call" or "function_response" && !marks.GetBooleanOrFalse($"{prefix}is_long_running");
    }

    /// <summary>Returns whether a part is a call that the client must answer.</summary>
    public static bool IsQuestion(JsonElement part) =>
        MetadataPrefixes.Any(prefix => part.GetPropertyOrDefault("metadata").GetBooleanOrFalse($"{prefix}is_long_running"));

    /// <summary>Creates an error response.</summary>
    public static A2aAgentResponse Failed(int code, string message) => new(default, new A2aAgentError(code, message));

    /// <summary>Creates an error response for a body that could not be parsed.</summary>
    public static A2aAgentResponse Unreadable(string message) => new(default, new A2aAgentError(0, message, IsReadable: false));

    /// <summary>Parses the body of an A2A response, in either the JSON-RPC or the HTTP+JSON format.</summary>
    public static A2aAgentResponse Parse(string text)
    {
        if (UntrustedJson.Sanitize(text) is not { } clean)
        {
            return Unreadable("The agent's response is not valid JSON.");
        }

        using var document = StrictJson.Parse(clean);
        var root = document.RootElement;
        if (root.ValueKind != JsonValueKind.Object)
        {
            // Some agents return only an error string.
            return root.ValueKind == JsonValueKind.String ? Failed(0, root.GetString()!) : Unreadable("The agent's response is not a JSON object.");
        }

        if (root.GetPropertyOrDefault("error") is { ValueKind: not (JsonValueKind.Undefined or JsonValueKind.Null) } error)
        {
            var number = error.GetPropertyOrDefault("code");
            var code = number.ValueKind == JsonValueKind.Number && number.TryGetInt32(out var whole) ? whole : 0;
            return Failed(code, error.GetStringOrNull("message") ?? root.GetStringOrNull("error") ?? "The agent returned no error message.");
        }

        var body = root.GetPropertyOrDefault("result") is { ValueKind: JsonValueKind.Object } result ? result : root;
        var inner = Wrappers.Select(w => body.GetPropertyOrDefault(w)).FirstOrDefault(m => m.ValueKind == JsonValueKind.Object);
        return new A2aAgentResponse((inner.ValueKind == JsonValueKind.Object ? inner : body).Clone(), null);
    }

    /// <summary>Whether the agent replied with a message instead of a task.</summary>
    public bool IsMessage => Body.GetStringOrNull("role") is not null || Body.GetPropertyOrDefault("parts").ValueKind == JsonValueKind.Array;

    /// <summary>The task id, or null if the response does not refer to a task.</summary>
    public string? TaskId => IsMessage ? null : Body.GetStringOrNull("taskId") ?? Body.GetStringOrNull("id");

    /// <summary>The conversation id, or null if the response does not include it.</summary>
    public string? ContextId => Body.GetStringOrNull("contextId");

    /// <summary>The task state, using the names from A2A 0.3, such as "working" or "input-required". Empty if the response has no state.</summary>
    public string State
    {
        get
        {
            var state = Body.GetPropertyOrDefault("status").GetStringOrNull("state") ?? "";
            return state.Replace("TASK_STATE_", "", StringComparison.Ordinal).Replace('_', '-').ToLowerInvariant();
        }
    }

    /// <summary>The message of the task's status. Undefined if the status has no message.</summary>
    public JsonElement StatusMessage => Body.GetPropertyOrDefault("status").GetPropertyOrDefault("message");

    /// <summary>Whether the task has completed or requires input, but has neither artifacts nor a status message.</summary>
    public bool LacksReply => State is "completed" or "input-required" && !Body.GetArrayOrEmpty("artifacts").Append(StatusMessage).Any(HasReplyPart);

    /// <summary>The messages that the agent sent while it worked on the call. Set only if <see cref="LacksReply"/> is true.</summary>
    public IReadOnlyList<JsonElement> EarlierMessages { get; init; } = [];

    /// <summary>Returns the agent's messages in the task's history that follow the client's last message.</summary>
    public IReadOnlyList<JsonElement> GetLastTurn() => [.. Body.GetArrayOrEmpty("history").Reverse().TakeWhile(IsFromAgent).Reverse()];

    /// <summary>Whether the task has ended without a result.</summary>
    public bool HasFailed => State is "failed" or "canceled" or "cancelled" or "rejected" or "auth-required";

    /// <summary>Whether the agent has stopped sending updates. Any further update requires a new message from the client.</summary>
    public bool IsFinal => Error is not null || IsMessage || HasFailed || State is "completed" or "input-required";

    /// <summary>Whether the response is a complete task, message or error, rather than a partial task update.</summary>
    public bool IsComplete => Error is not null || IsMessage || Body.GetStringOrNull("taskId") is null;

    private static bool HasReplyPart(JsonElement item) => item.GetArrayOrEmpty("parts").Any(part => !IsThought(part));

    private static bool IsFromAgent(JsonElement message) =>
        message.GetStringOrNull("role") is { } role && role.EndsWith("agent", StringComparison.OrdinalIgnoreCase);
}
