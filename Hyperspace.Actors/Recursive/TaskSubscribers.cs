using Akka.Actor;
using Hyperspace.Actors.Recursive.Execution;

namespace Hyperspace.Actors.Recursive;

/// <summary>The callers that wait for a task's state. Only the task's actor uses an instance.</summary>
/// <param name="createReply">Returns the task's view, or a refusal if the task has not begun.</param>
internal sealed class TaskSubscribers(Func<object> createReply)
{
    private readonly List<IActorRef> _runCallers = [];
    private readonly List<(IActorRef Caller, Func<TaskState, bool> IsReady)> _waiters = [];
    private readonly HashSet<IActorRef> _watchers = [];
    private bool _isFinal;

    /// <summary>Whether a caller is waiting for the task's budget to be reserved.</summary>
    public bool HasRunCallers => _runCallers.Count > 0;

    /// <summary>Adds a caller that waits for <see cref="ReplyToRunCallers"/>.</summary>
    public void AddRunCaller(IActorRef caller) => _runCallers.Add(caller);

    /// <summary>
    /// Adds a caller that receives the task's view as soon as the running task satisfies <paramref name="isReady"/>. If that never happens, the caller
    /// receives the final view.
    /// </summary>
    public void AddWaiter(IActorRef caller, TaskState? state, Func<TaskState, bool> isReady)
    {
        if (state is null || _isFinal || (state.Ended is null && isReady(state)))
        {
            caller.Tell(createReply());
        }
        else
        {
            _waiters.Add((caller, isReady));
        }
    }

    /// <summary>Adds a caller that receives every change. Returns false if the caller is already watching.</summary>
    public bool AddWatcher(IActorRef watcher) => _watchers.Add(watcher);

    /// <summary>Removes a watcher that has stopped.</summary>
    public void RemoveWatcher(IActorRef watcher) => _watchers.Remove(watcher);

    /// <summary>Replies to the callers that requested the task.</summary>
    public void ReplyToRunCallers(object reply)
    {
        _runCallers.ForEach(caller => caller.Tell(reply));
        _runCallers.Clear();
    }

    /// <summary>Sends the current view to the waiters whose condition holds.</summary>
    public void NotifyWaiters(TaskState state)
    {
        var ready = _waiters.FindAll(waiter => state.Ended is null && waiter.IsReady(state));
        _waiters.RemoveAll(ready.Contains);
        ready.ForEach(waiter => waiter.Caller.Tell(createReply()));
    }

    /// <summary>Sends the current view to the watchers.</summary>
    public void NotifyWatchers()
    {
        foreach (var watcher in _watchers)
        {
            watcher.Tell(createReply());
        }
    }

    /// <summary>Sends the final reply to all waiting callers. Later callers receive a reply immediately.</summary>
    public void NotifyFinal(object reply)
    {
        _isFinal = true;
        ReplyToRunCallers(reply);
        _waiters.ForEach(waiter => waiter.Caller.Tell(reply));
        _waiters.Clear();
        _watchers.Clear();
    }
}
