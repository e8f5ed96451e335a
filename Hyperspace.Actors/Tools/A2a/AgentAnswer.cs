using System.Text.Json;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>Why an agent did not do what it was asked.</summary>
/// <param name="Code">Of JSON-RPC, or the HTTP status; 0: none.</param>
/// <param name="Message">A sentence.</param>
/// <param name="IsReadable">False when what it answered can't be read.</param>
internal sealed record AgentError(int Code, string Message, bool IsReadable = true)
{
    /// <summary>The server is too busy, or what stands before it is: the same question may be answered a moment later.</summary>
    public bool IsPassing => Code is 408 or 429 or 500 or 502 or 503 or 504;

    /// <summary>The agent does not know the call, so it did nothing: it speaks another version, or does not stream.</summary>
    public bool IsNotUnderstood => Code is -32601 or -32004 or -32009 or 404 or 405 or 501;
}

/// <summary>
/// What an agent said: a message, a task, news of a task, or an error. Reads A2A 1.0 and 0.3 alike, and asks for no member that it doesn't need; pure.
/// </summary>
/// <param name="Body">The message or the task; undefined after an error.</param>
/// <param name="Error">Why there is none.</param>
internal sealed record AgentAnswer(JsonElement Body, AgentError? Error)
{
    private static readonly string[] Wrappers = ["task", "message", "statusUpdate", "artifactUpdate"];

    /// <summary>An answer that says why there is none.</summary>
    public static AgentAnswer Failed(int code, string message) => new(default, new AgentError(code, message));

    /// <summary>An answer that can't be read.</summary>
    public static AgentAnswer Unreadable(string message) => new(default, new AgentError(0, message, IsReadable: false));

    /// <summary>The answer in a text of either binding.</summary>
    public static AgentAnswer Read(string text)
    {
        if (OutsideJson.Clean(text) is not { } clean)
        {
            return Unreadable("The agent's answer is no JSON that can be read.");
        }

        using var document = StrictJson.Parse(clean);
        var root = document.RootElement;
        if (root.ValueKind != JsonValueKind.Object)
        {
            // Some send the reason alone.
            return root.ValueKind == JsonValueKind.String ? Failed(0, root.GetString()!) : Unreadable("The agent's answer is no JSON object.");
        }

        if (root.MemberOf("error") is { ValueKind: not (JsonValueKind.Undefined or JsonValueKind.Null) } error)
        {
            var code = error.MemberOf("code") is { ValueKind: JsonValueKind.Number } number && number.TryGetInt32(out var whole) ? whole : 0;
            return Failed(code, error.TextOf("message") ?? root.TextOf("error") ?? "It did not say why.");
        }

        var body = root.MemberOf("result") is { ValueKind: JsonValueKind.Object } result ? result : root;
        var inner = Wrappers.Select(w => body.MemberOf(w)).FirstOrDefault(m => m.ValueKind == JsonValueKind.Object);
        return new AgentAnswer((inner.ValueKind == JsonValueKind.Object ? inner : body).Clone(), null);
    }

    /// <summary>Whether the agent answered without a task.</summary>
    public bool IsMessage => Body.TextOf("role") is not null || Body.MemberOf("parts").ValueKind == JsonValueKind.Array;

    /// <summary>The task that this is about; null when there is none.</summary>
    public string? TaskId => IsMessage ? null : Body.TextOf("taskId") ?? Body.TextOf("id");

    /// <summary>The conversation that it belongs to; null when it does not say.</summary>
    public string? ContextId => Body.TextOf("contextId");

    /// <summary>How the task is, as A2A 0.3 writes it: "working", "input-required"; empty when this does not tell.</summary>
    public string State
    {
        get
        {
            var state = Body.MemberOf("status").TextOf("state") ?? "";
            return state.Replace("TASK_STATE_", "", StringComparison.Ordinal).Replace('_', '-').ToLowerInvariant();
        }
    }

    /// <summary>Whether nothing more comes by itself.</summary>
    public bool IsAtRest =>
        Error is not null || IsMessage || State is "completed" or "failed" or "canceled" or "cancelled" or "rejected" or "input-required" or "auth-required";

    /// <summary>Whether this is all that there is to know, and no news of a task.</summary>
    public bool IsWhole => Error is not null || IsMessage || Body.TextOf("taskId") is null;
}
