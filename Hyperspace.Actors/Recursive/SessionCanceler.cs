using Akka.Actor;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive;

/// <summary>Executes <see cref="TaskCommands.CancelSession"/>. Every step is safe to repeat.</summary>
internal sealed class SessionCanceler(TaskServices services)
{
    /// <summary>Cancels a session's work, and returns the session with the costs of the canceled tasks.</summary>
    public async Task<Reply<SessionView>> CancelAsync(TaskCommands.CancelSession cancel)
    {
        // The session stops paying first, because each canceled task frees a slot for the next.
        var end = new SessionCommands.End(cancel.SessionId, null, SessionCommands.NoSteps) { Scope = cancel.Scope, Cancels = true };
        var ended = await services.AskUntilAnsweredAsync<ActorKeys.Sessions, SessionView>(end).ConfigureAwait(false);
        if (ended.IsRefused)
        {
            return ended;
        }

        services.Registry.Get<ActorKeys.Tools>().Tell(new ToolCommands.AbortWaiting(cancel.SessionId), ActorRefs.NoSender);
        var failures = await Task.WhenAll(ended.Value.TasksToCancel.Select(id => CancelAsync(new TaskId(id)))).ConfigureAwait(false);
        if (failures.OfType<Refusal>().FirstOrDefault() is { } failure)
        {
            return failure with { Message = $"The session pays for no more work, but a task could not be canceled. Repeat the request. {failure.Message}" };
        }

        var get = new SessionCommands.Get(cancel.SessionId, cancel.From) { Scope = cancel.Scope };
        return await services.AskUntilAnsweredAsync<ActorKeys.Sessions, SessionView>(get).ConfigureAwait(false);
    }

    private async Task<Refusal?> CancelAsync(TaskId task)
    {
        var reply = await services.AskUntilAnsweredAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Cancel(task)).ConfigureAwait(false);
        if (!reply.IsRefused)
        {
            reply = await services.AskUntilAnsweredAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Wait(task)).ConfigureAwait(false);
        }

        // A crash can leave the account of a task that was never persisted.
        return reply.Refusal is { Code: not ErrorCodes.NotFound } refusal ? refusal : null;
    }
}
