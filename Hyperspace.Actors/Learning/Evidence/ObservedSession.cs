using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>The unit in which errors are counted: a coding agent's session, or a task that calls network tools.</summary>
/// <param name="Scope">The agent's scope.</param>
/// <param name="Id">The session's ID, or an empty string if the agent's errors are not observed.</param>
/// <param name="IsTask">Whether the session is a task. Tasks meet other errors than coding sessions, so they are counted apart.</param>
public sealed record ObservedSession(ProjectScope Scope, string Id = "", bool IsTask = false)
{
    /// <summary>The length of <see cref="Group"/>.</summary>
    internal const int GroupLength = 8;

    /// <summary>The key of the sessions whose errors are counted together.</summary>
    internal string Group => $"{Fnv1a.Hash($"{Scope.Project} {IsTask}"):x8}";
}
