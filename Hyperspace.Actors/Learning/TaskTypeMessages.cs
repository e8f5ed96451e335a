using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning;

/// <summary>Internal messages between the learning actors.</summary>
internal static class TaskTypeMessages
{
    /// <summary>A request for a context, for which new runs were just read from the index. The runs are ranked before the request is served.</summary>
    public sealed record CaughtUp(string TaskType, TrajectoryCommands.GetContext Request) : ITaskTypeMessage;

    /// <summary>A message that tells a task type's actor to finish processing the runs that were recorded before a crash.</summary>
    public sealed record ResumeRuns(string TaskType) : ITaskTypeMessage;
}

/// <summary>A message for the actor that maintains the list of followed task types.</summary>
internal interface IFollowMessage;

/// <summary>The messages of the actor that maintains the list of followed task types.</summary>
internal static class FollowMessages
{
    /// <summary>A message that permanently adds a task type to those that this peer follows (subscribes to). There is no reply.</summary>
    public sealed record AddFollowed(string TaskType) : IFollowMessage;

    /// <summary>A message that lists a task type locally without subscribing to it, so that strangers do not learn its name. There is no reply.</summary>
    public sealed record AddPrivate(string TaskType) : IFollowMessage;

    /// <summary>Reports a request for a task type. If the task type is followed, its public records are kept up to date. There is no reply.</summary>
    public sealed record Used(string TaskType) : IFollowMessage;

    /// <summary>A message that starts the actor, which then subscribes to the followed task types.</summary>
    public sealed record StartAll : IFollowMessage;
}
