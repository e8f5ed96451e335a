using System.Collections.Immutable;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.State;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>The result of settling a task: the cost, whether the task read private files, and whether refunds are pending.</summary>
internal sealed record TaskSettlement(Amount Spent, bool IsPrivate, bool MayBeRefunded = false);

/// <summary>The worker and input selected for a step.</summary>
/// <param name="Worker">The tool to call, or null if the step is a nested plan or an approval.</param>
/// <param name="Input">The tool's parameters or the nested plan's input, as JSON text.</param>
/// <param name="Price">The worker's price, or null if it is unknown.</param>
internal sealed record StepRouted(ToolId? Worker, string Input, Amount? Price = null);

/// <summary>
/// The state machine that decides when to start, retry and end the steps of a task. It does no I/O. Besides the persisted <see cref="TaskState"/>, it holds
/// in-memory state that is lost on a restart. That state tracks retries and the progress of reserving and charging the budget. Each method returns the next
/// state and queues the actions to perform. The caller collects these actions with <see cref="TakeEffects"/>.
/// </summary>
/// <remarks>
/// A timeout first ends the call to the worker, which yields either the late result or a refund. A result that was ready in time is thus used even if this
/// peer was suspended or stopped at the deadline. The cost of an ended task equals its session's spending, including lost calls and late refunds.
/// </remarks>
/// <param name="Id">The id of the task.</param>
internal sealed record TaskExecution(TaskId Id)
{
    // After a restart, this peer has to reconnect first, so a resumed attempt gets the longest heartbeat timeout.
    private static readonly TimeSpan ResumedAge = TimeSpan.FromMinutes(4);

    /// <summary>The persisted state, or null if the task has not begun.</summary>
    public TaskState? State { get; private init; }

    /// <summary>
    /// Whether the task has no work left. This is true once the task's final cost has been charged, and also if no task with this id was ever requested.
    /// </summary>
    public bool IsIdle => State is null ? Funding != FundingPhase.Pending : State.Spent is not null;

    /// <summary>
    /// Whether the task can be deleted. False while a refund is pending, because the paying session polls the task and would treat a deleted task as fully
    /// refunded.
    /// </summary>
    public bool CanExpire => State is { Spent: not null, MayBeRefunded: false };

    private FundingPhase Funding { get; init; }

    private bool IsRecovered { get; init; }

    private bool IsSettling { get; init; }

    /// <summary>Whether this process has settled the task, and found that no step read a private file.</summary>
    private bool MayShareRun { get; init; }

    private IReadOnlyList<TaskStepView> EarlierSteps { get; init; } = [];

    private ImmutableList<ITaskEffect> Effects { get; init; } = [];

    /// <summary>The steps that are searching for a worker, calling a worker, or waiting for a retry. The collection is empty once the task has ended.</summary>
    private ImmutableDictionary<string, ActiveStep> ActiveSteps { get; init; } = ImmutableDictionary<string, ActiveStep>.Empty;

    /// <summary>The active steps that wait for more than their turn.</summary>
    private ImmutableHashSet<string> BlockedSteps { get; init; } = [];

    private NestedPlans Nested { get; init; } = NestedPlans.None;

    /// <summary>The steps that may have become able to start since <see cref="StartSteps"/> last ran.</summary>
    private ImmutableList<string> ChangedSteps { get; init; } = [];

    private Amount Zero => Amount.Zero(State!.Begun.Budget.Currency);

    /// <summary>Whether the task's deadline has passed. If true, no new attempts start, and running attempts are being ended.</summary>
    private bool IsOverdue { get; init; }

    /// <summary>The deadline for which the timer is set, or null before the task has begun.</summary>
    private DateTimeOffset? ScheduledDeadline { get; init; }

    /// <summary>The amount that the task's session had spent when settlement last polled it, or null before the first poll.</summary>
    private Amount? SessionSpent { get; init; }

    /// <summary>
    /// Returns the queued actions, in the order in which they must be performed. Also returns a copy of the state in which the queue is empty.
    /// </summary>
    public (TaskExecution Next, ImmutableList<ITaskEffect> Effects) TakeEffects() => (this with { Effects = [] }, Effects);

    /// <summary>Applies a persisted or recovered event.</summary>
    public TaskExecution Apply(TaskEvent evt)
    {
        var state = TaskState.Apply(State, evt);
        var changed = evt switch
        {
            TaskEvents.Begun => state.Plan.Steps.Select(step => step.Id),
            TaskEvents.StepEnded ended => state.Plan.Dependents[ended.StepId].Prepend(ended.StepId),
            _ => [],
        };
        return this with { State = state, ChangedSteps = ChangedSteps.AddRange(changed) };
    }

    /// <summary>Returns the view of the task that is sent to callers, or null if the task has not begun.</summary>
    public TaskView? GetView()
    {
        if (State is null)
        {
            return null;
        }

        var view = TaskProjections.ToView(State, id => ActiveSteps.GetValueOrDefault(id));
        return view with { Spent = State.Spent ?? SessionSpent ?? State.Cost };
    }

    /// <summary>Returns the report for the session that counts the task, or null if none has it open.</summary>
    public SessionCommands.ReportTask? GetReport()
    {
        if (State is not { Spent: null, Begun.Request.SessionId: { } payer } || (Funding != FundingPhase.Funded && State.Ended is null))
        {
            return null;
        }

        var activity = TaskProjections.GetActivity(State, hasRunningPlan: !Nested.Running.IsEmpty);
        return new(payer, Id.Value, activity, State.Ended is null ? FindWaitReason() : null);
    }

    /// <summary>Records the activity of one of the task's nested plans.</summary>
    public TaskExecution OnPlanReported(SessionCommands.ReportTask report) => this with { Nested = Nested.Apply(report) };

    /// <summary>Returns the account from which the task pays.</summary>
    public TaskMessages.Account GetAccount() =>
        new(State?.SessionId ?? TaskCommands.GetAccount(Id, payer: null), State?.Begun.Request.ServesOtherPeer ?? false)
        {
            Handlers = State switch
            {
                { Ended: null } => HandlerStatus.Running,
                { Ended.Status: WorkStatus.Canceled } => HandlerStatus.Canceled,
                _ => HandlerStatus.Ended,
            },
            IsInterrupted = State is { IsInterrupted: true, Ended: null },
            Parent = State is { Ended: null } ? HandlerTasks.FindParent(State) : null,
        };

    /// <summary>Returns the task or one of its steps as a run, or null if the task has not begun.</summary>
    public TaskRun? GetRun(string? stepId) => State is null ? null : TaskRuns.Get(State, stepId, MayShareRun);

    /// <summary>
    /// Returns a payment status that states how much of its reserved budget the task spent. The status is meant for the session that pays for the task. It is
    /// unknown until the task's final cost is determined.
    /// </summary>
    public PaymentStatus GetPaymentStatus(string reservationId)
    {
        if (State?.Spent is { } spent)
        {
            return new PaymentStatus(reservationId, PaymentOutcome.Accepted, spent) { MayBeRefunded = State.MayBeRefunded };
        }

        return new PaymentStatus(reservationId, IsIdle ? PaymentOutcome.Refused : PaymentOutcome.Unknown, Amount.Zero(Currency.Usdc));
    }

    /// <summary>Resumes the task after its events are replayed.</summary>
    public TaskExecution OnRecovered(DateTimeOffset now) =>
        State switch
        {
            null => this,
            { Ended: null } => (this with { IsRecovered = true }).AbandonReplaced().ScheduleDeadline(now).Continue(now),

            // A crash may have occurred before the workers received the cancellation.
            { Spent: null } => AbandonReplaced().Emit(new TaskEffects.CancelSteps([.. State.GetRunningSteps()])).Continue(now),

            // No settlement follows, so mark the final view as available to later waiters.
            _ => Emit(new TaskEffects.NotifyWaiters()).UpdateCost(),
        };

    /// <summary>
    /// Handles a request to run the task. If a task with this id already exists, the reply depends on the request. A repeat of the original request returns the
    /// existing task, and any other request is refused.
    /// </summary>
    /// <param name="request">The request.</param>
    /// <param name="earlierSteps">The steps of the task that the request resumes, or null.</param>
    public TaskExecution Run(TaskRequest request, IReadOnlyList<TaskStepView>? earlierSteps = null)
    {
        request = request with { Input = StepText.Normalize(request.Input) };
        if (State is null)
        {
            var waiting = Emit(new TaskEffects.AddRunCaller());
            if (Funding == FundingPhase.Pending)
            {
                return waiting;
            }

            return waiting.Emit(new TaskEffects.ResolveBudget(request)) with
            {
                Funding = FundingPhase.Pending,
                EarlierSteps = earlierSteps ?? [],
            };
        }

        var existing = State.Begun.Request with { Input = StepText.Normalize(State.Begun.Request.Input) };
        if ((existing.Input, existing.TaskType, existing.Plan, existing.SessionId) != (request.Input, request.TaskType, request.Plan, request.SessionId))
        {
            return Emit(new TaskEffects.ReplyToSender(new Refusal(ErrorCodes.Conflict, $"Task {Id} already exists with a different request. Use a new id.")));
        }

        var next = HandlerTasks.IsNewCaller(State, request.HandlerSessionId) ? Persist(new TaskEvents.Joined(request.HandlerSessionId)) : this;
        var canReply = Funding == FundingPhase.Funded || State.Ended is not null;
        return next.Emit(canReply ? new TaskEffects.ReplyToSender(null) : new TaskEffects.AddRunCaller());
    }

    /// <summary>Validates a task request after its budget has been determined.</summary>
    public TaskExecution OnBudgetResolved(Reply<TaskRequest> request, DateTimeOffset now)
    {
        var refusal = request.Refusal ?? TaskValidation.Validate(request.Value!);
        if (refusal is null)
        {
            return Emit(new TaskEffects.StartTrace(request.Value!));
        }

        var unfunded = this with { Funding = FundingPhase.Unfunded };
        return unfunded.Emit(new TaskEffects.ReplyToRunCallers(refusal)).CloseStaleListEntry(now);
    }

    /// <summary>Begins the task for a valid request.</summary>
    public TaskExecution Begin(TaskRequest request, DateTimeOffset now)
    {
        // Persist and fund concurrently. If a crash interrupts this, the paying session resolves its open reservation by querying this task.
        var begun = new TaskEvents.Begun(Id, request, request.Budget!.Value, now);
        var task = TaskState.Apply(null, begun);

        // A resumed task is funded after its write, because it must exist before it replaces the earlier one.
        var next = request.ResumedFrom is null ? Fund(task) : this with { Funding = FundingPhase.Unfunded, EarlierSteps = [] };
        return next.Persist([begun, .. TaskResumption.CarryOver(EarlierSteps, task)]);
    }

    /// <summary>Handles the result of reserving the task's budget.</summary>
    /// <param name="refusal">The failure, or null if the budget is reserved.</param>
    /// <param name="hasRunCallers">Whether a caller is waiting for the result.</param>
    /// <param name="now">The current time.</param>
    public TaskExecution OnFunded(Refusal? refusal, bool hasRunCallers, DateTimeOffset now)
    {
        var unfunded = this with { Funding = FundingPhase.Unfunded };
        if (State!.Ended is not null)
        {
            // The task ended while it was being funded. Settlement releases the budget.
            return unfunded.Emit(new TaskEffects.ReplyToRunCallers(refusal)).Continue(now);
        }

        return refusal switch
        {
            null => (this with { Funding = FundingPhase.Funded, ChangedSteps = ChangedSteps.AddRange(State.GetRunningSteps().Select(step => step.Step.Id)) })
                .Emit(new TaskEffects.ReplyToRunCallers(null))
                .Continue(now),

            // The task is already persisted, so it outlasts a slow or failing store.
            { Code: ErrorCodes.JournalFailed or ErrorCodes.Timeout } => unfunded.Emit(
                new TaskEffects.ScheduleContinue(hasRunCallers ? StepRetryPolicy.InitialBackoff : StepRetryPolicy.MaxBackoff)
            ),
            _ when TaskAccounts.IsCanceled(refusal) => unfunded.Emit(new TaskEffects.ReplyToRunCallers(refusal)).Cancel(now),
            _ => unfunded.Emit(new TaskEffects.ReplyToRunCallers(refusal)).Persist(new TaskEvents.Ended(WorkStatus.Failed, refusal, now)),
        };
    }

    /// <summary>Continues the task after a batch of events has been persisted and applied.</summary>
    public TaskExecution OnPersisted(TaskEffects.Persist write, DateTimeOffset now) => HandleWrite(write).ScheduleDeadline(now).Continue(now);

    /// <summary>
    /// Advances the task. If the task has ended, charges its final cost. Otherwise reserves the task's budget if necessary, and starts the steps that are
    /// ready.
    /// </summary>
    public TaskExecution Continue(DateTimeOffset now)
    {
        if (State!.Ended is not null)
        {
            // Wait for pending funding, or its reservation could be made after the settlement and never be released.
            var canSettle = State.Spent is null && !IsSettling && Funding != FundingPhase.Pending;
            return canSettle ? Emit(new TaskEffects.Settle()) with { IsSettling = true } : this;
        }

        var next = Funding == FundingPhase.Unfunded ? Fund(State) : this;
        if (State.DecideEnd(now) is { } ended)
        {
            return next.End(ended);
        }

        if (IsOverdue && !State.GetRunningSteps().Any())
        {
            return next.End(CreateTimeout(now));
        }

        return next.StartSteps(now);
    }

    /// <summary>Cancels the task unless it has ended.</summary>
    public TaskExecution Cancel(DateTimeOffset now) => End(new TaskEvents.Ended(WorkStatus.Canceled, null, now));

    /// <inheritdoc cref="TaskCommands.Interrupt"/>
    public TaskExecution Interrupt(bool isInterrupted) =>
        State is { Ended: null } ? Persist(new TaskEvents.Interrupted(isInterrupted)) : Emit(new TaskEffects.ReplyToSender(null));

    /// <summary>Handles the result of charging the task's final cost. If <paramref name="settlement"/> is null, charging failed and is retried later.</summary>
    public TaskExecution OnSettled(TaskSettlement? settlement)
    {
        var next = Emit(new TaskEffects.NotifyWaiters()) with
        {
            IsSettling = false,
            MayShareRun = settlement is { IsPrivate: false },
            SessionSpent = settlement?.Spent,
        };
        return settlement is null
            ? next.Emit(new TaskEffects.ScheduleContinue(StepRetryPolicy.MaxBackoff))
            : next.Persist(new TaskEvents.Settled(settlement.Spent, settlement.MayBeRefunded));
    }

    /// <summary>
    /// Closes this task's entry in the task list if the entry is outdated. The list may still show the task as open, although its final cost was already
    /// charged or it never began.
    /// </summary>
    public TaskExecution CloseStaleListEntry(DateTimeOffset now)
    {
        if (!IsIdle)
        {
            return this;
        }

        if (State is null)
        {
            return Emit(new TaskEffects.CloseListEntry(new(Id, WorkStatus.Failed, now)));
        }

        return CloseListEntry();
    }

    /// <summary>Handles the result of a worker search.</summary>
    public TaskExecution OnRouted(string stepId, Reply<StepRouted> route, DateTimeOffset now)
    {
        if (IsOverdue || !ActiveSteps.TryGetValue(stepId, out var active))
        {
            return this;
        }

        var step = State!.GetStep(stepId);
        if (!route.IsRefused)
        {
            var (worker, input, price) = route.Value;
            return Persist(new TaskEvents.StepStarted(stepId, step.Attempt + 1, worker, input, now) { PriceMicro = price?.MicroUnits });
        }

        // The queue cancels its waits when this peer stops, which must not fail the step.
        return route.Refusal == CallQueue.Canceled
            ? ScheduleRetry(stepId, active)
            : EndStep(step, new StepResult(StepOutcome.Fatal, null, route.Refusal, Zero), now);
    }

    /// <summary>Records what a step is waiting for.</summary>
    public TaskExecution OnWaiting(string stepId, StepWait wait) =>
        ActiveSteps.TryGetValue(stepId, out var active) && State!.GetStep(stepId).Status == WorkStatus.Waiting
            ? WithActive(stepId, active with { Progress = wait.Text, IsBlocked = wait.IsBlocked }).Emit(new TaskEffects.NotifyWatchers())
            : this;

    /// <summary>Handles a worker's reply to an attempt at a step.</summary>
    public TaskExecution OnToolReplied(string stepId, int attempt, Reply<InvocationResult> reply, DateTimeOffset now, CallCircumstances call = default)
    {
        if (attempt == StepBackups.Attempt && ActiveSteps.ContainsKey(stepId))
        {
            return OnBackupReplied(State!.GetStep(stepId), reply, call, now);
        }

        return FindActiveAttempt(stepId, attempt) is { } step ? OnResult(step, ToResult(step, reply, call), now, call) : this;
    }

    /// <summary>Starts the backup of a slow attempt, unless that attempt has ended meanwhile.</summary>
    public TaskExecution OnBackupRouted(string stepId, int attempt, StepRouted route, DateTimeOffset now) =>
        route is { Worker: { } worker, Price: { } price } && FindActiveAttempt(stepId, attempt) is { } step && !IsEnding(step) && !State!.IsInterrupted
            ? Persist(new TaskEvents.BackupStarted(stepId, worker, route.Input, price.MicroUnits, now))
            : this;

    /// <summary>Handles the reply from a subtask that was started to run a step. A subtask replies when it ends or its questions change.</summary>
    public TaskExecution OnSubtaskReplied(string stepId, int attempt, Reply<TaskView> reply, DateTimeOffset now)
    {
        if (FindActiveAttempt(stepId, attempt) is not { } step)
        {
            return this;
        }

        if (reply.Value is { EndedAt: null } live)
        {
            return EmitAll(TaskQuestions.OnSubtaskAsked(step, live, now));
        }

        return OnResult(step, StepResult.From(reply, step.Step.OutputSchema, Zero), now);
    }

    /// <summary>Handles the timeout of a worker's heartbeats by searching for a replacement. The call to the worker stays in flight.</summary>
    public TaskExecution OnWorkerLost(string stepId, int attempt) => FindActiveAttempt(stepId, attempt) is { } step ? RouteReplacement(step) : this;

    /// <summary>
    /// Handles the result of a search for a replacement for an unreachable worker. If a replacement is available, one journal write ends the current
    /// attempt and starts the next. Otherwise the step stays with the unreachable worker.
    /// </summary>
    public TaskExecution OnReplacementRouted(TaskEffects.RouteReplacement search, Reply<StepRouted> route, DateTimeOffset now)
    {
        var id = search.Step.Step.Id;
        if (FindActiveAttempt(id, search.Step.Attempt) is not { } step || IsEnding(step))
        {
            return this;
        }

        if (route.Value is not { Worker: { } other } replacement || other == step.Worker || State!.IsInterrupted)
        {
            return Watch(step, now - ActiveSteps[id].StartedAt);
        }

        var error = new Refusal(ErrorCodes.PeerUnreachable, $"The worker {step.Worker} was unreachable and was replaced.");

        return Emit(new TaskEffects.ReportUnresponsive(step.Worker!.Value))
            .Persist(
                new TaskEvents.StepEnded(id, step.Attempt, StepOutcome.Replaced, null, error, Zero, now),
                new TaskEvents.StepStarted(id, step.Attempt + 1, other, replacement.Input, now) { PriceMicro = replacement.Price?.MicroUnits }
            );
    }

    /// <summary>Retries a step after the retry delay has passed, either by calling the worker again or by searching for a worker again.</summary>
    public TaskExecution OnRetryDue(string stepId)
    {
        if (!ActiveSteps.TryGetValue(stepId, out var active))
        {
            return this;
        }

        if (State!.GetStep(stepId) is not { Status: WorkStatus.Working } running)
        {
            return Route(State.GetStep(stepId), active);
        }

        return IsEnding(running) ? this : Call(running, active);
    }

    /// <summary>Records a progress report. Reports from any peer other than the step's worker are ignored.</summary>
    public TaskExecution OnProgressed(string stepId, string peer, string progress)
    {
        if (!ActiveSteps.TryGetValue(stepId, out var active))
        {
            return this;
        }

        var step = State!.GetStep(stepId);
        if (step is not { Status: WorkStatus.Working, Worker: { } worker } || worker.GetProvider() != peer)
        {
            return this;
        }

        var next = WithActive(stepId, active with { Progress = progress.Length > 0 ? progress : active.Progress }).Emit(new TaskEffects.NotifyWatchers());
        return step.Step.Timeout is null ? next.StartTimeout(step) : next;
    }

    /// <summary>
    /// Handles the task's deadline by ending the calls of the running steps and starting a grace period. The task fails when the grace period ends, or
    /// immediately if no step is running.
    /// </summary>
    public TaskExecution OnDeadlinePassed(DateTimeOffset now)
    {
        if (IsOverdue || State!.Ended is not null || !State.GetRunningSteps().Any())
        {
            return End(CreateTimeout(now));
        }

        var overdue = Emit(new TaskEffects.ScheduleDeadline(TaskLimits.DeadlineGracePeriod)) with { IsOverdue = true };
        foreach (var step in State.GetRunningSteps().Where(step => ActiveSteps.ContainsKey(step.Step.Id)))
        {
            overdue = overdue.EndCall(step);
        }

        return overdue;
    }

    /// <summary>Ends an attempt that has exceeded the step's timeout, or whose worker has stopped reporting progress.</summary>
    public TaskExecution OnStepDue(string stepId, int attempt) => FindActiveAttempt(stepId, attempt) is { } step ? EndCall(step) : this;

    /// <summary>
    /// Handles the last reply for an attempt that timed out. If the worker was unreachable, the refund is claimed when the worker is reachable again.
    /// </summary>
    public TaskExecution OnCallEnded(string stepId, int attempt, Reply<InvocationResult> reply, DateTimeOffset now)
    {
        if (FindActiveAttempt(stepId, attempt) is not { } step)
        {
            return this;
        }

        var result = StepResult.From(reply, step.Step, Zero);
        if (!reply.IsRefused && result is { End: not null, Error: not { Code: ErrorCodes.Timeout } })
        {
            return EndStep(step, result, now);
        }

        var error = IsOverdue ? TaskEndings.CreateTimeout(State!, now).Error : StepRetryPolicy.CreateStepTimeout(step);
        var failed = new StepResult(StepOutcome.Failed, null, error, result.Cost) { IsUndeliverable = result.End is null || result.IsUndeliverable };
        var isUnsent = reply.Refusal is { Code: ErrorCodes.NotFound };
        if (isUnsent || (IsOverdue && StepRetryPolicy.IsCutShort(now - ActiveSteps[stepId].StartedAt, State!.Begun.Request.Timeout)))
        {
            return EndStep(step, failed with { IsExcused = true }, now);
        }

        var reported = IsOverdue ? this : Emit(new TaskEffects.ReportSlow(step.Worker!.Value));
        return reported.Emit(new TaskEffects.ReportUnresponsive(step.Worker!.Value)).EndStep(step, failed, now);
    }

    /// <summary>Handles the caller's answer. The answer is persisted, forwarded to the subtask that asked, or refused.</summary>
    /// <param name="stepId">The step that asked, or null if only one question is open.</param>
    /// <param name="input">The answer as JSON text.</param>
    /// <param name="now">The current time.</param>
    /// <param name="canApprove">Whether the answer may decide an approval.</param>
    /// <param name="round">The round of the question, or null for the open one.</param>
    public TaskExecution Answer(string? stepId, string input, DateTimeOffset now, bool canApprove = false, int? round = null) =>
        State is null
            ? Emit(new TaskEffects.ReplyToSender(null))
            : EmitAll(TaskQuestions.Answer(State, new(Id, stepId, input) { CanApprove = canApprove, Round = round }, IsOverdue, now));

    /// <summary>
    /// Handles a subtask's reply to a forwarded answer. This task removes the answered question from its own list before it replies to the caller.
    /// </summary>
    public TaskExecution OnSubtaskAnswered(TaskEffects.ForwardAnswer forward, Reply<TaskView> reply, DateTimeOffset now) =>
        Emit(TaskQuestions.OnSubtaskAnswered(State, forward, reply, now));

    /// <summary>
    /// Handles a settlement that is delayed because a payment's outcome is still unknown. Waiting callers receive the task with its cost so far.
    /// </summary>
    public TaskExecution OnSettlementDelayed(Amount? spent) => Emit(new TaskEffects.NotifyWaiters()) with { SessionSpent = spent ?? SessionSpent };

    /// <summary>Reads the cost of a settled task again if refunds were pending.</summary>
    public TaskExecution UpdateCost() => State is { MayBeRefunded: true } ? Emit(new TaskEffects.ReadCost()) : this;

    /// <summary>
    /// Corrects the cost of a settled task after a refund. A settled cost can only decrease, so a higher amount comes from an outdated reply.
    /// </summary>
    public TaskExecution OnCostRead(TaskSettlement cost) =>
        State is { MayBeRefunded: true, Spent: { } spent } && (cost.Spent < spent || !cost.MayBeRefunded)
            ? Emit(new TaskEffects.Persist([new TaskEvents.Settled(cost.Spent, cost.MayBeRefunded)]) { IsCorrection = true })
            : this;

    private TaskExecution HandleWrite(TaskEffects.Persist write) =>
        write.Events[^1] switch
        {
            _ when write.Events[0] is TaskEvents.Begun => this,
            TaskEvents.SubtaskAsked or TaskEvents.Joined or TaskEvents.Interrupted => this,
            TaskEvents.BackupStarted backup => CallBackup(State!.GetStep(backup.StepId)),
            TaskEvents.StepStarted started when write.Events[0] is TaskEvents.StepEnded replaced => OnWorkerReplaced(replaced, started),
            TaskEvents.StepStarted started => OnStepStarted(started),
            TaskEvents.StepEnded ended => OnStepEnded(ended),
            TaskEvents.Ended ended => OnEnded(ended, write.StepsToCancel),
            TaskEvents.Settled when write.IsCorrection => ReportRefund(),
            TaskEvents.Settled => CloseListEntry().RecordTrajectory().UpdateCost(),
            var evt => throw new InvalidOperationException($"Unexpected task event: {evt.GetType().Name}."),
        };

    private TaskExecution Fund(TaskState task) => Emit(new TaskEffects.Fund(task)) with { Funding = FundingPhase.Pending };

    // A crash may have occurred before the refunds were requested.
    private TaskExecution AbandonReplaced()
    {
        var next = this;
        foreach (var step in State!.Steps)
        {
            next = step.Status == WorkStatus.Working ? next : next.EmitAll(StepBackups.EndOtherCall(step, TimeSpan.Zero));
            foreach (var (attempt, worker) in step.Replaced)
            {
                next = next.Emit(new TaskEffects.Abandon(step.Step.Id, attempt, worker));
            }
        }

        return next;
    }

    // Questions and their answers move the deadline.
    private TaskExecution ScheduleDeadline(DateTimeOffset now)
    {
        if (State is { Ended: null, Deadline: var deadline } && !IsOverdue && deadline != ScheduledDeadline)
        {
            return Emit(new TaskEffects.ScheduleDeadline(deadline > now ? deadline - now : TimeSpan.Zero)) with { ScheduledDeadline = deadline };
        }

        return this;
    }

    private TaskEvents.Ended CreateTimeout(DateTimeOffset now) =>
        TaskEndings.CreateTimeout(
            State!,
            now,
            FindWaitReason() ?? ActiveSteps.Where(step => State!.GetStep(step.Key).IsReady).Max(step => step.Value.Progress)
        );

    private string? FindWaitReason() => BlockedSteps.Select(id => ActiveSteps[id].Progress).Concat(Nested.WaitReasons.Values).FirstOrDefault();

    private TaskExecution End(TaskEvents.Ended ended) =>
        State is { Ended: null } ? Emit(new TaskEffects.Persist([ended]) { StepsToCancel = [.. State.GetRunningSteps()] }) : this;

    private TaskExecution OnEnded(TaskEvents.Ended ended, ImmutableArray<StepState> running)
    {
        var next = Emit(new TaskEffects.Finish(ended)).Emit(new TaskEffects.CancelSteps(running)) with { ActiveSteps = ActiveSteps.Clear(), BlockedSteps = [] };
        next = Funding == FundingPhase.Unfunded ? next.Emit(new TaskEffects.ReplyToRunCallers(null)) : next;

        // Callers wait for the settlement, so that the task's cost is correct, and so is the session's budget for their next call.
        return State!.Begun is { Request.SessionId: null, Budget.IsZero: true } ? next.Emit(new TaskEffects.NotifyWaiters()) : next;
    }

    private TaskExecution CloseListEntry() => Emit(new TaskEffects.CloseListEntry(new(Id, State!.Ended!.Status, State.Ended.At)));

    private TaskExecution RecordTrajectory() =>
        MayShareRun && TaskRuns.FindShared(State!) is { } command ? Emit(new TaskEffects.RecordTrajectory(command)) : this;

    private TaskExecution StartSteps(DateTimeOffset now)
    {
        var next = this with { ChangedSteps = [] };
        var age = IsRecovered ? ResumedAge : TimeSpan.Zero;
        foreach (var step in ChangedSteps.Distinct().Where(id => !ActiveSteps.ContainsKey(id)).Select(State!.GetStep))
        {
            if (step.Status == WorkStatus.Working && Funding == FundingPhase.Funded)
            {
                next = next.Call(step, new ActiveStep { StartedAt = now - age }).Watch(step, age).StartTimeout(step).CallBackup(step).AwaitBackup(step);
            }
            else if (step.IsReady && !IsOverdue)
            {
                next = next.Route(step, new ActiveStep());
            }
        }

        return next;
    }

    // Without a reserved budget the step becomes inactive, and StartSteps calls its worker after funding. An approval has no worker.
    private TaskExecution OnStepStarted(TaskEvents.StepStarted started)
    {
        if (Funding != FundingPhase.Funded || State!.GetStep(started.StepId) is not { Status: WorkStatus.Working } step)
        {
            return WithoutActive(started.StepId);
        }

        var previous = ActiveSteps.GetValueOrDefault(started.StepId) ?? new ActiveStep();
        var active = previous with { Backoff = StepRetryPolicy.InitialBackoff, Progress = null, IsBlocked = false, StartedAt = started.At };
        return Call(step, active).Watch(step, TimeSpan.Zero).StartTimeout(step).AwaitBackup(step);
    }

    private TaskExecution OnWorkerReplaced(TaskEvents.StepEnded replaced, TaskEvents.StepStarted started)
    {
        var lostWorker = State!.GetStep(replaced.StepId).Replaced[^1].Worker;
        return Emit(new TaskEffects.Abandon(replaced.StepId, replaced.Attempt, lostWorker)).OnStepStarted(started);
    }

    private TaskExecution OnStepEnded(TaskEvents.StepEnded ended)
    {
        if (!IsOverdue && ActiveSteps.TryGetValue(ended.StepId, out var active) && State!.GetStep(ended.StepId) is { Status: WorkStatus.Waiting } step)
        {
            return Route(step, active, StepRetryPolicy.GetRetryDelay(step, ended.End));
        }

        return WithoutActive(ended.StepId);
    }

    private TaskExecution OnResult(StepState step, StepResult result, DateTimeOffset now, CallCircumstances call = default)
    {
        var id = step.Step.Id;
        var active = ActiveSteps[step.Step.Id];
        if (TaskAccounts.IsCanceled(result.Error))
        {
            // The task's own cancellation is still in flight, or was lost in a crash.
            return Cancel(now);
        }

        if (IsEnding(step) && result.End is not (StepOutcome.Done or StepOutcome.Asked))
        {
            // The call was aborted. OnCallEnded receives its outcome.
            return this;
        }

        if (result.End is null)
        {
            // The call may still be running or already paid for, so repeat the same call to get its outcome.
            return ScheduleRetry(id, active);
        }

        var (judged, excludesWorker) = StepRetryPolicy.Judge(step, TaskResumption.ExplainUnpaidAnswer(State!, step, result), call);
        return (excludesWorker ? WithActive(id, active with { Declined = active.Declined.Add(step.Worker!.Value) }) : this).EndStep(step, judged, now);
    }

    private StepResult ToResult(StepState step, Reply<InvocationResult> reply, CallCircumstances call) =>
        StepResult.From(reply, step.Step, Zero) with
        {
            Exposure = call.Exposure,
        };

    // A backup's failure never affects its step.
    private TaskExecution OnBackupReplied(StepState step, Reply<InvocationResult> reply, CallCircumstances call, DateTimeOffset now) =>
        ToResult(step, reply, call) switch
        {
            _ when step.Backup is null => this,
            { End: StepOutcome.Done } done => Emit(new TaskEffects.ReportSlow(step.Worker!.Value)).EndStep(step, done with { IsFromBackup = true }, now),
            { End: StepOutcome.Declined } when step.Status == WorkStatus.Working => AwaitBackup(step with { Backup = null }),
            { End: null } => CallBackup(step, QueueLimits.MinLateAge),
            _ => this,
        };

    private TaskExecution AwaitBackup(StepState step) =>
        step.Backup is null && StepBackups.IsAllowed(State!.Begun.Request, step) ? Emit(new TaskEffects.RouteBackup(step)) : this;

    private TaskExecution CallBackup(StepState step, TimeSpan delay = default) =>
        StepBackups.GetCall(step) is { Worker: { } worker } call ? Emit(new TaskEffects.CallTool(call, worker, delay)) : this;

    private TaskExecution EndStep(StepState step, StepResult result, DateTimeOffset now) => EmitAll(TaskEndings.EndStep(State!, step, result, IsOverdue, now));

    private TaskExecution Route(StepState step, ActiveStep active, TimeSpan delay = default) =>
        WithActive(step.Step.Id, active).Emit(new TaskEffects.Route(step, active.Declined, delay));

    private TaskExecution Call(StepState step, ActiveStep active) =>
        WithActive(step.Step.Id, active).Emit(step.Worker is { } worker ? new TaskEffects.CallTool(step, worker) : new TaskEffects.RunSubtask(step));

    private TaskExecution Watch(StepState step, TimeSpan age) =>
        step is { Worker: { } worker, IsPinned: false } ? Emit(new TaskEffects.WatchWorker(step.Step.Id, step.Attempt, worker, age)) : this;

    private TaskExecution RouteReplacement(StepState step) =>
        Emit(new TaskEffects.RouteReplacement(step, ActiveSteps[step.Step.Id].Declined.Union(step.FailedWorkers).Add(step.Worker!.Value)));

    private TaskExecution ScheduleRetry(string stepId, ActiveStep active) =>
        WithActive(stepId, active with { Backoff = StepRetryPolicy.GetNextBackoff(active.Backoff) })
            .Emit(new TaskEffects.ScheduleRetry(stepId, active.Backoff));

    // Returns null for a late reply to an earlier attempt or to an ended task.
    private StepState? FindActiveAttempt(string stepId, int attempt)
    {
        if (!ActiveSteps.ContainsKey(stepId))
        {
            return null;
        }

        var step = State!.GetStep(stepId);
        return step.Attempt == attempt && step.Status == WorkStatus.Working ? step : null;
    }

    private TaskExecution WithActive(string stepId, ActiveStep active) =>
        this with
        {
            ActiveSteps = ActiveSteps.SetItem(stepId, active),
            BlockedSteps = active.IsBlocked ? BlockedSteps.Add(stepId) : BlockedSteps.Remove(stepId),
        };

    private TaskExecution WithoutActive(string stepId) => this with { ActiveSteps = ActiveSteps.Remove(stepId), BlockedSteps = BlockedSteps.Remove(stepId) };

    // An explicit timeout, of the step or of the task, replaces the standstill timeout.
    private TaskExecution StartTimeout(StepState step)
    {
        if (IsOverdue)
        {
            return EndCall(step);
        }

        TimeSpan? defaultTimeout = State!.Begun.Request.HasDeadline ? null : TaskLimits.StandstillTimeout;
        var timeout = step.Step.Timeout ?? defaultTimeout;
        if (step.Worker is not null && timeout is { } delay)
        {
            return Emit(new TaskEffects.ScheduleStepTimeout(step.Step.Id, step.Attempt, delay));
        }

        return this;
    }

    // A nested plan has no call to end. Its subtask has its own deadline.
    private TaskExecution EndCall(StepState step)
    {
        if (step.Worker is not { } worker || IsEnding(step))
        {
            return this;
        }

        var ending = ActiveSteps[step.Step.Id] with { EndingAttempt = step.Attempt };
        return WithActive(step.Step.Id, ending).Emit(new TaskEffects.EndCall(step, worker));
    }

    private bool IsEnding(StepState step) => ActiveSteps[step.Step.Id].EndingAttempt == step.Attempt;

    private TaskExecution ReportRefund() =>
        State is { MayBeRefunded: false, Begun.Request.SessionId: { } payer } ? Emit(new TaskEffects.ReportRefund(payer)) : this;

    private TaskExecution Persist(params ImmutableArray<TaskEvent> events) => Emit(new TaskEffects.Persist(events));

    private TaskExecution Emit(ITaskEffect effect) => this with { Effects = Effects.Add(effect) };

    private TaskExecution EmitAll(IEnumerable<ITaskEffect> effects) => this with { Effects = Effects.AddRange(effects) };

    private enum FundingPhase
    {
        Unfunded,
        Pending,
        Funded,
    }
}
