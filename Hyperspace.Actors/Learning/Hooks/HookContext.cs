using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Hooks;

/// <summary>The context of a coding agent that reports an event.</summary>
/// <param name="Id">The ID of the model's context. It equals the session's ID, except in a subagent.</param>
/// <param name="Session">The session's ID, which its subagents share.</param>
/// <param name="Folder">The agent's working directory, or null if it is unknown.</param>
/// <param name="Scope">The agent's scope.</param>
public sealed record HookContext(string Id, string Session, string? Folder, ProjectScope Scope)
{
    /// <summary>Whether a trigger may stop an action. Otherwise its lesson comes with the action's result.</summary>
    public required bool MayDeny { get; init; }

    /// <summary>Whether the event's tool calls this peer.</summary>
    public required bool CallsPeer { get; init; }

    /// <summary>The number of tool calls after which the client may have compacted the context unannounced, or null if it reports compactions.</summary>
    public required int? CallsPerContext { get; init; }

    /// <summary>A notice to show once for each project, or null if there is none.</summary>
    public required string? Notice { get; init; }

    /// <summary>Returns the latest prompt of a session that the peer has missed, or null if it is unknown.</summary>
    public required Func<string?> FindPrompt { get; init; }

    /// <summary>Returns whether the client has loaded a lesson's text by itself, from an instruction file.</summary>
    public required Func<string, bool> IsLoaded { get; init; }

    internal ObservedSession Observed => new(Scope, Session);
}
