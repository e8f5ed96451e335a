using System.Collections.Immutable;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>
/// The rules for a task that a handler began with a budget or a session of its own. No canceled session refuses the steps of such a task, so it follows its
/// handlers: it is canceled with one of them, unless another caller still awaits it.
/// </summary>
internal static class HandlerTasks
{
    /// <summary>Returns the handlers of a new task.</summary>
    public static ImmutableHashSet<SessionId> GetFirst(TaskRequest request) =>
        request.HandlerSessionId is { } handler && handler != request.SessionId ? [handler] : [];

    /// <summary>Returns the local task whose handler or plan began a task, or null if there is none or another caller has joined.</summary>
    public static TaskId? FindParent(TaskState task)
    {
        var session = task.Handlers.Count == 1 ? task.Handlers.Single() : task.Begun.Request.SessionId;
        return session is { } lent ? TaskCommands.FindOwner(lent) : null;
    }

    /// <summary>Returns whether a repeated request adds a caller that the task must remember.</summary>
    public static bool IsNewCaller(TaskState task, SessionId? handler) =>
        task is { Ended: null, Handlers.IsEmpty: false } && !(handler is { } known && task.Handlers.Contains(known));

    /// <summary>Returns the handlers after another caller has joined. A task with too many handlers follows none.</summary>
    public static ImmutableHashSet<SessionId> Join(ImmutableHashSet<SessionId> handlers, SessionId? joined) =>
        joined is { } handler && handlers.Count is > 0 and < TaskLimits.MaxHandlers ? handlers.Add(handler) : [];

    /// <summary>Returns whether a task whose handlers have these states must be canceled.</summary>
    public static bool IsAbandoned(IReadOnlyCollection<HandlerStatus> handlers) =>
        handlers.Contains(HandlerStatus.Canceled) && !handlers.Contains(HandlerStatus.Running);
}
