using Akka.Actor;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <summary>
/// Manages a task's budget, which involves two sessions. The paying session requested the task, and holds one reservation for it: either the explicit budget,
/// or the amount that the task has drawn so far. The task makes its payments in a session of its own. Once the cost of every step is known, the total is
/// charged to the paying session. Every method is safe to retry after a crash.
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
        if (request.SessionId is not { } payer)
        {
            return request with { Budget = request.Budget ?? Amount.Zero(Currency.Usdc) };
        }

        var reply = await services
            .AskSessionAsync<SessionView>(new SessionCommands.Get(payer, SessionCommands.NoSteps) { Scope = ProjectScope.Unrestricted })
            .ConfigureAwait(false);
        if (reply.IsRefused)
        {
            return reply.Refusal;
        }

        var session = reply.Value;
        var lineage = ReferenceEquals(request.Lineage, TaskLineage.None) ? WorkerInput.ParseLineage(session.Context) : request.Lineage;
        return request with
        {
            // Other reservations may be released while the task runs.
            Budget = request.Budget ?? session.Budget.Remaining + session.Budget.Reserved,
            DrawsOnSession = request.Budget is null || request.DrawsOnSession,
            Lineage = lineage,
            IsShared = request.IsShared && !lineage.IsPrivate,
            TokenId = request.TokenId ?? session.TokenId,
        };
    }

    /// <summary>Creates the command that reserves a task's budget in the session that pays for the task. Returns null if there is no such session.</summary>
    public static SessionCommands.Reserve? CreateReserveCommand(TaskEvents.Begun begun) =>
        begun.Request.SessionId is { } payer
            ? new SessionCommands.Reserve(
                payer,
                begun.Id.Value,
                GetInitialReservation(begun),
                GetOperationName(begun.Request),
                TaskCommands.ChannelPrefix + begun.Id
            )
            {
                Scope = ProjectScope.Unrestricted,
            }
            : null;

    /// <summary>
    /// Creates the command that begins the task's own session. That session holds the task's budget, and agents on this peer use it while they work on the
    /// task.
    /// </summary>
    public static SessionCommands.Begin CreateBeginCommand(TaskEvents.Begun begun, TaskLineage subtaskLineage) =>
        new(TaskServices.GetSessionId(begun.Id), null, begun.Budget, WorkerInput.ToSessionContext(subtaskLineage))
        {
            Scope = new ProjectScope(begun.Request.Owner).ForTenant(begun.Request.Tenant),
            TokenId = begun.Request.TokenId,
            Parent = begun.Request.DrawsOnSession ? begun.Request.SessionId : null,
        };

    /// <summary>
    /// Creates the command that charges a task's cost to the session that pays for the task. The command also releases the rest of the reserved budget. Returns
    /// null if there is no such session.
    /// </summary>
    /// <param name="begun">The event that began the task.</param>
    /// <param name="spent">The total cost of the task.</param>
    /// <param name="step">The step to record in the paying session's trace.</param>
    public static SessionCommands.Commit? CreateCommitCommand(TaskEvents.Begun begun, Amount spent, TraceStep step) =>
        begun.Request.SessionId is { } payer ? new SessionCommands.Commit(payer, begun.Id.Value, spent, step) : null;

    /// <summary>
    /// Reserves the task's budget in the session that pays for the task, and begins a separate session for the task's own spending. Returns null on success, or
    /// the refusal. Nothing is spent until both sessions have replied.
    /// </summary>
    public async Task<Refusal?> FundAsync(TaskState task)
    {
        var reserved = ReserveAsync(task.Begun);
        var opened = services.AskSessionAsync<SessionView>(CreateBeginCommand(task.Begun, task.SubtaskLineage));
        await Task.WhenAll(reserved, opened).ConfigureAwait(false);
        return await reserved.ConfigureAwait(false) ?? (await opened.ConfigureAwait(false)).Refusal;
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
        var begun = state.Begun;
        var settlement = await GetFinalCostAsync(begun, onDelayed, stopping).ConfigureAwait(false);
        var spent = settlement.Spent;
        var step = CreateStep(state, spent);
        if (CreateCommitCommand(begun, spent, step) is { } commit)
        {
            // A worker's outside costs can exceed the amount that the task could draw.
            var command = commit with { MayBeRefunded = settlement.MayBeRefunded, IsBilled = begun.Request.DrawsOnSession };
            await PollUntilAsync(command, reply => IsFinalCommitReply(reply, spent), _ => onDelayed(spent), stopping).ConfigureAwait(false);
        }

        return settlement;
    }

    /// <summary>Returns the amount that a task's session has spent.</summary>
    public async Task<Reply<TaskSettlement>> ReadCostAsync(TaskId task)
    {
        var session = await services
            .AskSessionAsync<SessionView>(
                new SessionCommands.Get(TaskServices.GetSessionId(task), SessionCommands.NoSteps) { Scope = ProjectScope.Unrestricted }
            )
            .ConfigureAwait(false);
        return session.IsRefused ? session.Refusal : ToSettlement(session.Value);
    }

    /// <summary>Notifies the paying session that the task has no more pending refunds.</summary>
    public void ReportRefund(TaskId task, SessionId payer) =>
        services.Registry.Get<ActorKeys.Sessions>().Tell(new SessionCommands.CheckRefund(payer, task.Value), ActorRefs.NoSender);

    private static bool IsFinalCommitReply(Reply<SessionView> reply, Amount spent)
    {
        if (!reply.IsRefused)
        {
            return true;
        }

        // A task whose funding failed may have no reservation.
        var isTransient = reply.Refusal.Code is ErrorCodes.Timeout or ErrorCodes.JournalFailed;
        return spent.IsZero && !isTransient;
    }

    // A worker's outside costs can exceed the task's budget, which is all that the paying session has reserved.
    private static TaskSettlement ToSettlement(SessionView session) =>
        new(session.Budget.Spent < session.Budget.Max ? session.Budget.Spent : session.Budget.Max, session.HasPrivateSteps, session.AwaitsRefunds);

    private TraceStep CreateStep(TaskState state, Amount spent)
    {
        var begun = state.Begun;
        var ended = state.Ended!;
        var duration = services.Time.GetUtcNow() - begun.At;
        var succeeded = ended.Status == WorkStatus.Completed;
        var error = ended.Error?.ToErrorText();
        return new TraceStep(0, StepKinds.Task, begun.Id.Value, begun.At, duration, spent, succeeded, error, begun.Request.Input, state.GetOutput())
        {
            Workers = WorkerLists.Union(state.Steps.Select(step => step.Workers)),
        };
    }

    private async Task<Refusal?> ReserveAsync(TaskEvents.Begun begun)
    {
        if (CreateReserveCommand(begun) is not { } reserve)
        {
            return null;
        }

        var reply = await services.AskSessionAsync<Reserved>(reserve).ConfigureAwait(false);
        return reply.Refusal;
    }

    private async Task<TaskSettlement> GetFinalCostAsync(TaskEvents.Begun task, Action<Amount?> onDelayed, CancellationToken stopping)
    {
        var session = TaskServices.GetSessionId(task.Id);
        var ended = await PollUntilAsync(
                new SessionCommands.End(session, null, SessionCommands.NoSteps) { Scope = ProjectScope.Unrestricted },
                reply => reply.Refusal is null or { Code: ErrorCodes.SessionNotFound },
                onDelayed,
                stopping
            )
            .ConfigureAwait(false);
        if (ended.IsRefused)
        {
            return new TaskSettlement(Amount.Zero(task.Budget.Currency), false);
        }

        if (IsSettled(ended))
        {
            return ToSettlement(ended.Value);
        }

        var query = new SessionCommands.Get(session, SessionCommands.NoSteps) { Scope = ProjectScope.Unrestricted };
        var settled = await PollUntilAsync(query, IsSettled, onDelayed, stopping).ConfigureAwait(false);
        return ToSettlement(settled.Value!);

        static bool IsSettled(Reply<SessionView> reply) => reply.Value is { Budget.Reserved.IsZero: true };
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
            wait = wait * 2 < MaxPollInterval ? wait * 2 : MaxPollInterval;
        }
    }

    private static Amount GetInitialReservation(TaskEvents.Begun begun) => begun.Request.DrawsOnSession ? Amount.Zero(begun.Budget.Currency) : begun.Budget;

    private static string GetOperationName(TaskRequest request) => $"{StepKinds.Task}:{request.TaskType ?? "any"}";
}
