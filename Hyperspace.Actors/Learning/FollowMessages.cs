using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning;

/// <summary>The messages of the actor that maintains the list of followed task types.</summary>
internal static class FollowMessages
{
    /// <summary>Returns a request for a context to the learning actor, after the task type's public records were read from the index.</summary>
    public sealed record CaughtUp(TrajectoryCommands.GetContext Request);

    /// <summary>Reports a request for a task type. If the task type is followed, its public records are kept up to date. There is no reply.</summary>
    public sealed record Used(string TaskType);

    /// <summary>A message that starts the actor, which then subscribes to the followed task types.</summary>
    public sealed record StartAll;
}
