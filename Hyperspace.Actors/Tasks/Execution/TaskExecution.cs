using System.Collections.Immutable;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tasks.Execution;

/// <summary>The result of settling a task: the cost, whether the task read private files, and whether refunds are pending.</summary>
internal sealed record TaskSettlement(Amount Spent, bool IsPrivate, bool MayBeRefunded = false);

/// <summary>
/// The state machine that decides when to start, retry and end the steps of a task. It does no I/O. Besides the persisted <see cref="TaskState"/>, it holds
/// in-memory state that is lost on a restart. That state tracks retries and the progress of reserving and charging the budget. Each method returns the next
/// state and queues the actions to perform. The caller collects these actions with <see cref="TakeEffects"/>.
/// </summary>
/// <param name="Id">The id of the task.</param>
internal sealed partial record TaskExecution(TaskId Id)
{
    private enum FundingPhase
    {
        Unfunded,
        Pending,
        Funded,
    }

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

    private bool HasReadPrivateFiles { get; init; }

    private IReadOnlyList<TaskStepView> EarlierSteps { get; init; } = [];

    private ImmutableList<ITaskEffect> Effects { get; init; } = [];

    /// <summary>
    /// Returns the queued actions, in the order in which they must be performed. Also returns a copy of the state in which the queue is empty.
    /// </summary>
    public (TaskExecution Next, ImmutableList<ITaskEffect> Effects) TakeEffects() => (this with { Effects = [] }, Effects);

    /// <summary>Applies a persisted or recovered event.</summary>
    public TaskExecution Apply(ITaskEvent evt) => this with { State = TaskState.Apply(State, evt) };

    /// <summary>Returns the view of the task that is sent to callers, or null if the task has not begun.</summary>
    public TaskView? GetView()
    {
        if (State is null)
        {
            return null;
        }

        var view = TaskProjections.ToView(State, id => ActiveSteps.GetValueOrDefault(id)?.Progress);
        return view with { Spent = State.Spent ?? SessionSpent ?? State.Cost };
    }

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

        var existing = State.Begun.Request;
        if ((existing.Input, existing.TaskType, existing.Plan, existing.SessionId) != (request.Input, request.TaskType, request.Plan, request.SessionId))
        {
            return Emit(new TaskEffects.ReplyToSender(new Refusal(ErrorCodes.Conflict, $"Task {Id} already exists with a different request. Use a new id.")));
        }

        var canReply = Funding == FundingPhase.Funded || State.Ended is not null;
        return Emit(canReply ? new TaskEffects.ReplyToSender(null) : new TaskEffects.AddRunCaller());
    }

    /// <summary>Validates a task request after its budget has been determined.</summary>
    public TaskExecution OnBudgetResolved(Reply<TaskRequest> request, DateTimeOffset now) =>
        (request.Refusal ?? TaskValidation.Validate(request.Value!)) is { } refusal
            ? (this with { Funding = FundingPhase.Unfunded }).Emit(new TaskEffects.ReplyToRunCallers(refusal)).CloseStaleListEntry(now)
            : Emit(new TaskEffects.StartTrace(request.Value!));

    /// <summary>Begins the task for a valid request.</summary>
    public TaskExecution Begin(TaskRequest request, DateTimeOffset now)
    {
        // Persist and fund concurrently. If a crash interrupts this, the paying session resolves its open reservation by querying this task.
        var begun = new TaskEvents.Begun(Id, request, request.Budget!.Value, now);
        var reused = TaskEndings.Reuse(EarlierSteps, begun.Budget.Currency, now);
        return (this with { EarlierSteps = [] }).Fund(begun).Persist([begun, .. reused]);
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
            return (refusal is null ? unfunded : unfunded.Emit(new TaskEffects.ReplyToRunCallers(refusal))).Continue(now);
        }

        return refusal switch
        {
            null => (this with { Funding = FundingPhase.Funded }).Emit(new TaskEffects.ReplyToRunCallers(null)).Continue(now),

            // After a restart no caller is waiting for the error, so retry the funding.
            { Code: ErrorCodes.JournalFailed or ErrorCodes.Timeout } when !hasRunCallers => unfunded.Emit(
                new TaskEffects.ScheduleContinue(StepRetryPolicy.MaxBackoff)
            ),
            _ => unfunded.Emit(new TaskEffects.ReplyToRunCallers(refusal)).Persist(new TaskEvents.Ended(WorkStatus.Failed, refusal, now)),
        };
    }

    /// <summary>Continues the task after a batch of events has been persisted and applied.</summary>
    public TaskExecution OnPersisted(TaskEffects.Persist write, DateTimeOffset now) => HandleWrite(write).ScheduleDeadline(now).Continue(now);

    private TaskExecution HandleWrite(TaskEffects.Persist write) =>
        write.Events[^1] switch
        {
            _ when write.Events[0] is TaskEvents.Begun => this,
            TaskEvents.SubtaskAsked => this,
            TaskEvents.StepStarted started when write.Events[0] is TaskEvents.StepEnded replaced => Emit(
                    new TaskEffects.Abandon(replaced.StepId, replaced.Attempt, State!.GetStep(replaced.StepId).Replaced[^1].Worker)
                )
                .OnStepStarted(started),
            TaskEvents.StepStarted started => OnStepStarted(started),
            TaskEvents.StepEnded ended => OnStepEnded(ended),
            TaskEvents.Ended ended => OnEnded(ended, write.StepsToCancel),
            TaskEvents.Settled when write.IsCorrection => ReportRefund(),
            TaskEvents.Settled => CloseListEntry().RecordTrajectory().UpdateCost(),
            var evt => throw new InvalidOperationException($"Unexpected task event: {evt.GetType().Name}."),
        };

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

        var next = (Funding == FundingPhase.Unfunded ? Fund(State.Begun) : this).StartSteps(now);
        if (State.DecideEnd(now) is { } ended)
        {
            return next.End(ended);
        }

        if (IsOverdue && !State.GetRunningSteps().Any())
        {
            return next.End(TaskEndings.CreateTimeout(State, now));
        }

        return next;
    }

    /// <summary>Cancels the task unless it has ended.</summary>
    public TaskExecution Cancel(DateTimeOffset now) => End(new TaskEvents.Ended(WorkStatus.Canceled, null, now));

    /// <summary>Handles the result of charging the task's final cost. If <paramref name="settlement"/> is null, charging failed and is retried later.</summary>
    public TaskExecution OnSettled(TaskSettlement? settlement)
    {
        var next = Emit(new TaskEffects.NotifyWaiters()) with
        {
            IsSettling = false,
            HasReadPrivateFiles = settlement is { IsPrivate: true },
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

    private TaskExecution Fund(TaskEvents.Begun begun) => Emit(new TaskEffects.Fund(begun)) with { Funding = FundingPhase.Pending };

    // A crash may have occurred before the refunds were requested.
    private TaskExecution AbandonReplaced() =>
        State!
            .Steps.SelectMany(step => step.Replaced.Select(replaced => new TaskEffects.Abandon(step.Step.Id, replaced.Attempt, replaced.Worker)))
            .Aggregate(this, (task, abandon) => task.Emit(abandon));

    // Questions and their answers move the deadline.
    private TaskExecution ScheduleDeadline(DateTimeOffset now)
    {
        if (State is { Ended: null, Deadline: var deadline } && !IsOverdue && deadline != ScheduledDeadline)
        {
            return Emit(new TaskEffects.ScheduleDeadline(deadline > now ? deadline - now : TimeSpan.Zero)) with { ScheduledDeadline = deadline };
        }

        return this;
    }

    private TaskExecution End(TaskEvents.Ended ended) =>
        State is { Ended: null } ? Emit(new TaskEffects.Persist([ended]) { StepsToCancel = [.. State.GetRunningSteps()] }) : this;

    private TaskExecution OnEnded(TaskEvents.Ended ended, ImmutableArray<StepState> running)
    {
        var next = Emit(new TaskEffects.Finish(ended)).Emit(new TaskEffects.CancelSteps(running)) with { ActiveSteps = ActiveSteps.Clear() };

        // Callers wait for the settlement, so that the task's cost is correct, and so is the session's budget for their next call.
        return State!.Begun is { Request.SessionId: null, Budget.IsZero: true } ? next.Emit(new TaskEffects.NotifyWaiters()) : next;
    }

    private TaskExecution CloseListEntry() => Emit(new TaskEffects.CloseListEntry(new(Id, State!.Ended!.Status, State.Ended.At)));

    private TaskExecution RecordTrajectory() =>
        !HasReadPrivateFiles && TaskProjections.ToTrajectory(State!) is { } command ? Emit(new TaskEffects.RecordTrajectory(command)) : this;

    private TaskExecution Persist(params ImmutableArray<ITaskEvent> events) => Emit(new TaskEffects.Persist(events));

    private TaskExecution Emit(ITaskEffect effect) => this with { Effects = Effects.Add(effect) };
}
