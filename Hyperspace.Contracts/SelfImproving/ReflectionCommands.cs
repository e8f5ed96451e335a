using Hyperspace.Contracts.Circles;

namespace Hyperspace.Contracts.SelfImproving;

/// <summary>The agent whose run a framework adapter records.</summary>
/// <param name="Model">The name of the agent's model. By default, only this model reflects on the run.</param>
/// <param name="Tools">The names of the tools that the model was offered.</param>
public sealed record AdapterRun(string Model, IReadOnlyList<string> Tools)
{
    /// <summary>The end user's ID in the application, or null.</summary>
    public string? User { get; init; }

    /// <summary>An ID that is equal for all runs of one conversation, or null.</summary>
    public string? Conversation { get; init; }

    /// <summary>The <see cref="ToolSignature"/> of each tool whose parameters are known, or null.</summary>
    public IReadOnlyDictionary<string, string>? Signatures { get; init; }
}

/// <summary>A message for the actor that draws lessons from this peer's runs.</summary>
public interface IReflectionMessage;

/// <summary>Commands by which an adapter lends its model to the peer. Any command can be answered with a <see cref="Refusal"/>.</summary>
public static class ReflectionCommands
{
    /// <summary>Requests a prompt about the new failures in one model's runs. Replies with <see cref="ReflectionBegun"/>.</summary>
    public sealed record Begin(string TaskType, string Model) : ScopedCommand, IReflectionMessage;

    /// <summary>Submits the model's answer, or null if it failed, and the tokens used, if known. Replies with <see cref="ReflectionEnded"/>.</summary>
    public sealed record End(string Id, string? Answer, int? Tokens) : ScopedCommand, IReflectionMessage;
}

/// <summary>A prompt, its limit of output tokens and an optional notice for the developer. The ID and the prompt are null if there is nothing to do.</summary>
public sealed record ReflectionBegun(string? Id, string? Prompt, int MaxTokens, string? Notice);

/// <summary>The lessons that were saved from a model's answer, and the reason for each rejection.</summary>
public sealed record ReflectionEnded(IReadOnlyList<BulletView> Lessons, IReadOnlyList<string> Rejected)
{
    /// <summary>Whether the answer was not in the requested format.</summary>
    public bool IsUnreadable { get; init; }
}
