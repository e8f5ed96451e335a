using Akka.Actor;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Workers;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Recursive;

/// <summary>
/// Opens and settles a task's account, which is a part of the session that the caller named. A task without a session gets one of its own instead. Every
/// method is safe to retry after a crash.
/// </summary>
internal sealed class TaskBudget(TaskServices services)
{
    private static readonly TimeSpan InitialPollInterval = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan WaiterDelay = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan MaxPollInterval = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Fills in the default budget and the list of ancestor tasks in a task request. Both come from the session that pays for the task. Returns the updated
    /// request or a <see cref="Refusal"/>.
    /// </summary>
    public async Task<Reply<TaskRequest>> ResolveBudgetAsync(TaskRequest request)
    {
        foreach (var parent in new[] { request.SessionId, request.HandlerSessionId }.OfType<SessionId>().Distinct())
        {
            var servesOtherPeer = await ServesOtherPeerAsync(parent).ConfigureAwait(false);
            request = request with { ServesOtherPeer = request.ServesOtherPeer || servesOtherPeer };
        }

        if (request.SessionId is not { } payer)
        {
            return request with { Budget = request.Budget ?? Amount.Zero(Currency.Usdc) };
        }

        var reply = await services
            .AskUntilAnsweredAsync<ActorKeys.Sessions, SessionView>(
                new SessionCommands.Get(payer, SessionCommands.NoSteps) { Scope = ProjectScope.Unrestricted }
            )
            .ConfigureAwait(false);
        if (reply.IsRefused)
        {
            return reply.Refusal;
        }

        var session = reply.Value;
        if (session.Status == SessionStatus.Active && !payer.IsAccount())
        {
            // The handlers of a resumed session's tasks must not count as canceled.
            services.Cancellations.Remove(payer);
        }

        var lineage = ReferenceEquals(request.Lineage, TaskLineage.None) ? WorkerInput.ParseLineage(session.Context) : request.Lineage;
        return request with
        {
            // Other reservations may be released while the task runs.
            Budget = request.Budget ?? session.Budget.Remaining + session.Budget.Reserved,
            DrawsOnSession = request.Budget is null || request.DrawsOnSession,
            HasOwnLimit = request is { Budget: not null, DrawsOnSession: true },
            BudgetRaises = session.BudgetRaises,
            Lineage = lineage,
            IsShared = request.IsShared && !lineage.IsPrivate,
            TokenId = request.TokenId ?? session.TokenId,
        };
    }

    /// <summary>Creates the command that opens a task's account.</summary>
    public static SessionCommands.Begin CreateBeginCommand(TaskEvents.Begun begun, TaskLineage subtaskLineage) =>
        new(begun.SessionId, null, begun.Budget, WorkerInput.ToSessionContext(subtaskLineage))
        {
            Scope = new ProjectScope(begun.Request.Owner).ForTenant(begun.Request.Tenant),
            TokenId = begun.Request.TokenId,
            Parent = begun.HasAccount || begun.Request.DrawsOnSession ? begun.Request.SessionId : null,
            Hold = begun.HasAccount ? CreateHold(begun) : null,
        };

    /// <summary>Opens the task's account. Returns null on success, or the refusal.</summary>
    public async Task<Refusal?> FundAsync(TaskState task)
    {
        if (task.Begun.Request.ResumedFrom is { } earlier && await UncountAsync(earlier).ConfigureAwait(false) is { } unavailable)
        {
            return unavailable;
        }

        // The budget is reserved first, so that a refused task opens nothing. An account's own command includes the hold.
        if (!task.Begun.HasAccount && CreateHold(task.Begun) is { } hold)
        {
            var held = await services.AskSessionAsync<Reserved>(hold).ConfigureAwait(false);
            if (held.IsRefused)
            {
                return held.Refusal;
            }
        }

        var begin = CreateBeginCommand(task.Begun, task.SubtaskLineage);
        var opened = await services.AskSessionAsync<SessionView>(begin).ConfigureAwait(false);
        return opened.Refusal;
    }

    /// <summary>
    /// Waits until all of the task's payments have finished, and then charges the total cost to the session that pays for the task. That session queries
    /// the task again if refunds are pending.
    /// </summary>
    /// <param name="state">The state of the ended task.</param>
    /// <param name="onDelayed">Called each time settlement has to wait, with the amount spent so far if it is known.</param>
    /// <param name="stopping">A token that is canceled when this peer stops.</param>
    /// <exception cref="OperationCanceledException">This peer is stopping. Settlement resumes after the restart.</exception>
    public async Task<TaskSettlement> SettleAsync(TaskState state, Action<Amount?> onDelayed, CancellationToken stopping)
    {
        var step = CreateStep(state);
        var end = new SessionCommands.End(state.SessionId, null, SessionCommands.NoSteps) { Scope = ProjectScope.Unrestricted, Charge = step };
        var account = await PollUntilAsync(end, IsSettled, onDelayed, stopping).ConfigureAwait(false);
        var settlement = ToSettlement(state, account.Value);
        if (account.IsRefused && state.Begun is { HasAccount: true, Request.SessionId: { } refusing } && !refusing.IsAccount())
        {
            await PollUntilAsync(new SessionCommands.CountRefusedTask(refusing, step), IsAnswered, _ => { }, stopping).ConfigureAwait(false);
        }

        if (state.Begun is { HasAccount: false, Request.SessionId: { } payer } begun)
        {
            var commit = new SessionCommands.Commit(payer, begun.Id.Value, settlement.Spent, step)
            {
                MayBeRefunded = settlement.MayBeRefunded,
                IsBilled = begun.Request.DrawsOnSession,
            };
            await PollUntilAsync(commit, IsAnswered, _ => onDelayed(settlement.Spent), stopping).ConfigureAwait(false);
        }

        return settlement;

        static bool IsSettled(Reply<SessionView> reply) => reply is { Value.Budget.Reserved.IsZero: true } or { Refusal.Code: ErrorCodes.SessionNotFound };

        static bool IsAnswered(Reply<SessionView> reply) => reply.Refusal?.Code is not (ErrorCodes.Timeout or ErrorCodes.JournalFailed);
    }

    /// <summary>Returns the amount that a task's account has spent.</summary>
    public async Task<Reply<TaskSettlement>> ReadCostAsync(TaskState task)
    {
        var get = new SessionCommands.Get(task.SessionId, SessionCommands.NoSteps) { Scope = ProjectScope.Unrestricted };
        var account = await services.AskSessionAsync<SessionView>(get).ConfigureAwait(false);
        return account.Refusal is { Code: not ErrorCodes.SessionNotFound } refusal ? refusal : ToSettlement(task, account.Value);
    }

    /// <summary>Notifies the paying session that the task has no more pending refunds.</summary>
    public void ReportRefund(TaskId task, SessionId payer) =>
        services.Registry.Get<ActorKeys.Sessions>().Tell(new SessionCommands.CheckRefund(payer, task.Value), ActorRefs.NoSender);

    private static SessionCommands.Reserve? CreateHold(TaskEvents.Begun begun)
    {
        var amount = begun.Request.DrawsOnSession ? Amount.Zero(begun.Budget.Currency) : begun.Budget;
        var operation = $"{StepKinds.Task}:{begun.Request.TaskType ?? "any"}";
        return begun.Request.SessionId is { } payer
            ? new(payer, begun.Id.Value, amount, operation, TaskCommands.ChannelPrefix + begun.Id) { Scope = ProjectScope.Unrestricted }
            : null;
    }

    private static TaskSettlement ToSettlement(TaskState task, SessionView? account)
    {
        // The account was never opened, or the session has charged and forgotten it. Nothing shows whether its steps read private files.
        if (account is null)
        {
            return new(task.Cost, IsPrivate: true);
        }

        // A worker's outside costs can exceed the task's budget, which is all that the paying session has reserved.
        return new(account.Budget.Spent < account.Budget.Max ? account.Budget.Spent : account.Budget.Max, account.HasPrivateSteps, account.AwaitsRefunds);
    }

    private static string? GetError(WorkStatus status, string? error) => status == WorkStatus.Canceled ? TraceStep.TaskCanceled : error;

    // Returns only a refusal that a retry can avoid. The earlier task and its session may have been deleted.
    private async Task<Refusal?> UncountAsync(TaskId task)
    {
        var earlier = await services.AskUntilAnsweredAsync<ActorKeys.Tasks, TaskView>(new TaskCommands.Get(task)).ConfigureAwait(false);
        var refusal = earlier.Refusal;
        if (earlier.Value is { Status: WorkStatus.Failed or WorkStatus.Canceled, Request.SessionId: { } payer } ended)
        {
            var replace = new SessionCommands.ReplaceTask(payer, task.Value, GetError(ended.Status, ended.Error));
            refusal = (await services.AskSessionAsync<SessionView>(replace).ConfigureAwait(false)).Refusal;
        }

        return refusal?.Code is ErrorCodes.Timeout or ErrorCodes.JournalFailed ? refusal : null;
    }

    private async ValueTask<bool> ServesOtherPeerAsync(SessionId session)
    {
        if (TaskCommands.FindOwner(session) is not { } parent)
        {
            return WorkSessions.IsDedicated(session);
        }

        var account = await services.AskUntilAnsweredAsync<ActorKeys.Tasks, TaskMessages.Account>(new TaskMessages.GetAccount(parent)).ConfigureAwait(false);
        return account.Value?.ServesOtherPeer ?? true;
    }

    private TraceStep CreateStep(TaskState state)
    {
        var begun = state.Begun;
        var ended = state.Ended!;
        var duration = services.Time.GetUtcNow() - begun.At;
        var succeeded = ended.Status == WorkStatus.Completed;
        var error = GetError(ended.Status, ended.Error?.ToErrorText());
        var input = TraceStep.ReferToTask(begun.Request.Input);
        return new TraceStep(
            0,
            StepKinds.Task,
            begun.Id.Value,
            begun.At,
            duration,
            state.Cost,
            succeeded,
            error,
            input,
            TraceStep.ReferToTask(state.GetOutput())
        )
        {
            Workers = WorkerLists.Union(state.Steps.Select(step => step.Workers)),
        };
    }

    private async Task<Reply<SessionView>> PollUntilAsync(
        ISessionMessage request,
        Func<Reply<SessionView>, bool> isDone,
        Action<Amount?> onDelayed,
        CancellationToken stopping
    )
    {
        var wait = InitialPollInterval;
        while (true)
        {
            var reply = await services.AskSessionAsync<SessionView>(request).ConfigureAwait(false);
            if (isDone(reply))
            {
                return reply;
            }

            // A canceled call ends within about a round trip, and its cost is worth that wait.
            if (wait >= WaiterDelay)
            {
                onDelayed(reply.Value?.Budget.Spent);
            }

            await Task.Delay(wait, services.Time, stopping).ConfigureAwait(false);
            wait = ExponentialBackoff.GetNext(wait, MaxPollInterval);
        }
    }
}
