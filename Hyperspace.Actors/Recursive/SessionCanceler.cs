using Akka.Actor;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Recursive;

/// <summary>Executes <see cref="TaskCommands.CancelSession"/>. Every step is safe to repeat.</summary>
internal sealed class SessionCanceler(TaskServices services)
{
    private static readonly TimeSpan InitialPollInterval = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan MaxPollInterval = TimeSpan.FromSeconds(4);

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

        services.Registry.Get<ActorKeys.Tasks>().Tell(new TaskMessages.SessionCanceled(cancel.SessionId), ActorRefs.NoSender);
        var failures = await Task.WhenAll(ended.Value.TasksToCancel.Select(id => CancelAsync(new TaskId(id)))).ConfigureAwait(false);
        if (failures.OfType<Refusal>().FirstOrDefault() is { } failure)
        {
            return failure with { Message = $"The session pays for no more work, but a task could not be canceled. Repeat the request. {failure.Message}" };
        }

        await WaitForCallsAsync(cancel).ConfigureAwait(false);
        var get = new SessionCommands.Get(cancel.SessionId, cancel.From) { Scope = cancel.Scope };
        return await services.AskUntilAnsweredAsync<ActorKeys.Sessions, SessionView>(get).ConfigureAwait(false);
    }

    /// <inheritdoc cref="ToolCommands.CancelAll"/>
    public void StopCalls(SessionId session) => services.Registry.Get<ActorKeys.Tools>().Tell(new ToolCommands.CancelAll(session), ActorRefs.NoSender);

    // A canceled call ends within about a round trip, and the reply should show its refund.
    private async Task WaitForCallsAsync(TaskCommands.CancelSession cancel)
    {
        var get = new SessionCommands.Get(cancel.SessionId, SessionCommands.NoSteps) { Scope = cancel.Scope };
        for (var delay = InitialPollInterval; delay < MaxPollInterval; delay = ExponentialBackoff.GetNext(delay, MaxPollInterval))
        {
            var session = await services.AskSessionAsync<SessionView>(get).ConfigureAwait(false);
            if (session.Value is not { RunningCalls: > 0 })
            {
                return;
            }

            await Task.Delay(delay, services.Time).ConfigureAwait(false);
        }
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
