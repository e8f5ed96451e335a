namespace Hyperspace.Actors.Recursive.Common;

/// <summary>The registry keys of the actors that are internal to task execution.</summary>
internal static class TaskActorKeys
{
    /// <summary>The registry key of the task region.</summary>
    public sealed class TaskRegion;

    /// <summary>The registry key of the task list region.</summary>
    public sealed class TaskLists;
}
