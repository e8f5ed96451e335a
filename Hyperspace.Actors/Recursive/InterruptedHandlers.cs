using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <summary>
/// Holds back the subtasks of a local handler whose task is interrupted. They would spend the caller's money, but canceling them would make a repeat of the
/// request pay again for the handler's earlier work.
/// </summary>
internal static class InterruptedHandlers
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RepeatTimeout = TimeSpan.FromMinutes(10);

    /// <summary>
    /// Gives up a step's turn if a task above it is interrupted, and waits for a repeat. Without one, it cancels that task.
    /// Returns whether it gave up the turn.
    /// </summary>
    public static async Task<bool> HoldAsync(TaskServices services, TaskState state, QueueTurn? turn, Action<StepWait> onWaiting, CancellationToken stop)
    {
        if (turn is null || await FindAsync(services, state).ConfigureAwait(false) is null)
        {
            return false;
        }

        turn.Dispose();
        onWaiting(new("waiting for a repeat of the canceled request"));
        var started = services.Time.GetTimestamp();
        while (!stop.IsCancellationRequested && await FindAsync(services, state).ConfigureAwait(false) is { } interrupted)
        {
            if (services.Time.GetElapsedTime(started) >= RepeatTimeout)
            {
                await services.AskUntilAnsweredAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Cancel(interrupted)).ConfigureAwait(false);
            }

            await Task.Delay(PollInterval, services.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return true;
    }

    private static async Task<TaskId?> FindAsync(TaskServices services, TaskState state)
    {
        var parent = HandlerTasks.FindParent(state);
        while (parent is { } id)
        {
            var account = await services.AskUntilAnsweredAsync<ActorKeys.Tasks, TaskMessages.Account>(new TaskMessages.GetAccount(id)).ConfigureAwait(false);
            if (account.Value is { IsInterrupted: true })
            {
                return id;
            }

            parent = account.Value?.Parent;
        }

        return null;
    }
}
