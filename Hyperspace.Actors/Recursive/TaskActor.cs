using System.Collections.Immutable;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Akka.Persistence;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Judging;
using Hyperspace.Actors.Recursive.Listing;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Recursive.Workers;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive;

/// <summary>
/// The persistent actor for one task. <see cref="TaskExecution"/> decides which actions to take next. The actor performs those actions and tracks the callers
/// that are waiting for or watching the task. The start of each step is persisted before the step is executed. After a crash, a started step is resumed with
/// its original idempotency key, so the step is not run or charged again.
/// </summary>
internal sealed class TaskActor : JournaledActor, IWithTimers
{
    private const int MaxUnbatchedSteps = 16;

    private static readonly TimeSpan WatcherDelayPerStep = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan UnstartedTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan SettledTimeout = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(60);

    private readonly TaskId _id;
    private readonly TaskServices _services;
    private readonly TaskBudget _budget;
    private readonly StepExecutor _executor;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskSubscribers _subscribers;
    private readonly StepAttempts _attempts = new();
    private bool _mayBeAwaited;
    private bool _notifiesWorkers;
    private bool _isAwaited;
    private Activity? _trace;
    private SessionCommands.ReportTask? _sentReport;
    private TaskExecution _execution;
    private (TaskExecution? Source, TaskView? View) _cachedView;

    public TaskActor(string id, TaskServices services, TaskBudget budget, StepExecutor executor)
        : base(GetPersistenceId(id), Journals.Default)
    {
        _id = new TaskId(id);
        _services = services;
        _budget = budget;
        _executor = executor;
        _execution = new TaskExecution(_id);
        _subscribers = new TaskSubscribers(CreateReply);
        Recover<TaskEvent>(Apply);
        Recover<RecoveryCompleted>(_ => OnRecovered());

        Command<TaskCommands.Run>(Run);
        Command<TaskCommands.Get>(_ => Sender.Tell(CreateReply()));
        Command<TaskCommands.GetRun>(get => Sender.Tell(_execution.GetRun(get.StepId) ?? CreateReply()));
        Command<TaskMessages.GetAccount>(_ => Sender.Tell(_execution.GetAccount()));
        Command<TaskCommands.Wait>(_ => Wait());
        Command<TaskMessages.WaitForQuestions>(m => _subscribers.AddWaiter(Sender, _execution.State, state => state.QuestionsVersion > m.Version));
        Command<TaskCommands.Answer>(m => Execute(_execution.Answer(m.StepId, m.Input, Now, m.CanApprove, m.Round), Sender));
        Command<SubtaskAnswered>(m => Execute(_execution.OnSubtaskAnswered(m.Forward, m.Reply, Now), Sender));
        Command<TaskCommands.Watch>(_ => Watch());
        Command<TaskCommands.Cancel>(_ => Cancel());
        Command<TaskCommands.Interrupt>(m => Execute(_execution.Interrupt(m.IsInterrupted), Sender));
        Command<RateTask>(rate => Rate(rate.Rating));
        Command<TaskCommands.Resolve>(resolve => Sender.Tell(_execution.GetPaymentStatus(resolve.ReservationId)));
        Command<TaskCommands.UpdateCost>(_ => Execute(_execution.UpdateCost()));
        Command<CostRead>(m => Execute(m.Cost.Value is { } cost ? _execution.OnCostRead(cost) : _execution));
        Command<StepDue>(m => Execute(_execution.OnStepDue(m.StepId, m.Attempt)));
        Command<WatchersDue>(_ => _subscribers.NotifyWatchers());
        Command<CallEnded>(m => Execute(_execution.OnCallEnded(m.StepId, m.Attempt, m.Reply, Now)));
        Command<TaskMessages.Resume>(_ =>
        {
            ReportQuestions();
            CheckHandlers();

            // A session that has moved to another process has lost its reports.
            _sentReport = null;
            Execute(_execution.CloseStaleListEntry(Now));
        });
        Command<TaskMessages.PlanReported>(m => Execute(_execution.OnPlanReported(m.Report)));
        Command<TaskMessages.CheckHandlers>(_ => CheckHandlers());
        Command<Abandoned>(m => Execute(m.Handlers == _execution.State!.Handlers ? _execution.Cancel(Now) : _execution));
        Command<TaskMessages.Progressed>(m => Execute(_execution.OnProgressed(m.StepId, m.Peer, m.Progress)));
        Command<BudgetResolved>(m => Execute(_execution.OnBudgetResolved(m.Request, Now)));
        Command<FundingCompleted>(m => Execute(_execution.OnFunded(m.Refusal, _subscribers.HasRunCallers, Now)));
        Command<RouteCompleted>(m => Execute(_execution.OnRouted(m.Step.Step.Id, TakeTurn(m.Step, m.Route), Now)));
        Command<StepWaiting>(m =>
        {
            SetAwaited(true);
            Execute(_execution.OnWaiting(m.StepId, m.Reason));
        });
        Command<ToolReplied>(m => Execute(_execution.OnToolReplied(m.StepId, m.Attempt, m.Reply, Now, m.Call)));
        Command<BackupRouted>(m =>
        {
            _attempts.SetBackupTurn(m.Step, m.Backup.Turn!);
            Execute(_execution.OnBackupRouted(m.Step.Step.Id, m.Step.Attempt, m.Backup.Route, Now));
        });
        Command<SubtaskReplied>(m => Execute(_execution.OnSubtaskReplied(m.StepId, m.Attempt, m.Reply, Now)));
        Command<ReplacementRouted>(m => Execute(_execution.OnReplacementRouted(m.Search, TakeTurn(m.Search.Step, m.Route), Now)));
        Command<WorkerLost>(m => Execute(_execution.OnWorkerLost(m.StepId, m.Attempt)));
        Command<RetryDue>(m => Execute(_execution.OnRetryDue(m.StepId)));
        Command<ContinueDue>(_ => Execute(_execution.Continue(Now)));
        Command<DeadlinePassed>(_ => Execute(_execution.OnDeadlinePassed(Now)));
        Command<SettlementCompleted>(m => Execute(_execution.OnSettled(m.Settlement)));
        Command<SettlingDelayed>(m => Execute(_execution.OnSettlementDelayed(m.Spent)));
        Command<Terminated>(terminated => _subscribers.RemoveWatcher(terminated.ActorRef));
        Command<TrajectoryRecorded>(_ => { });
        Command<JudgementApplied>(_ => { });
        Command<BackgroundWorkEnded>(_ => { });
        Command<Refusal>(refusal => Log.Warning("Task {0}: {1} {2}", _id, refusal.Code, refusal.Message));
        Command<ExpireTask>(expire =>
            Expire<ITaskMessage>(expire, _execution.CanExpire, new Refusal(ErrorCodes.NotFound, $"Task '{_id}' was deleted after its retention period."))
        );
        Command<ReceiveTimeout>(_ => PassivateIfIdle());
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    /// <summary>Returns the persistence id of a task.</summary>
    public static string GetPersistenceId(string id) => "task-" + id;

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "The task could not be persisted. Check whether the disk is full or the database is unavailable, then request the task again. "
                + "Steps that already started are not paid for twice."
        );

    private DateTimeOffset Now => _services.Time.GetUtcNow();

    protected override void PostStop()
    {
        ReportClaims(isStopping: true);
        _attempts.EndAll();
        SetAwaited(false);
        _stopping.Cancel();
        _stopping.Dispose();
        _trace?.Dispose();
        _subscribers.NotifyFinal(
            new Refusal(ErrorCodes.PeerUnreachable, $"This peer is stopping. Task {_id} resumes when the peer restarts. Call recursive.get for its outcome.")
        );
        base.PostStop();
    }

    protected override void ReplyWriteFailed()
    {
        _subscribers.ReplyToRunCallers(WriteFailedReply);
        base.ReplyWriteFailed();
    }

    // The budget is reserved while the first event is written. If that write fails, no task exists that would release the budget.
    protected override void OnPersistFailure(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistFailure(cause, @event, sequenceNr);
        if (@event is TaskEvents.Begun { Request.SessionId: { } payer })
        {
            _services.Registry.Get<ActorKeys.Sessions>().Tell(new SessionCommands.Resolve(payer, _id.Value), ActorRefs.NoSender);
        }
    }

    private void OnRecovered()
    {
        ReportClaims();
        CheckHandlers();
        SchedulePassivation();
        Execute(_execution.OnRecovered(Now));
    }

    private void Apply(TaskEvent evt) => _execution = _execution.Apply(evt);

    /// <summary>Stores the state machine's new state and performs the actions that it has queued for the task.</summary>
    /// <param name="decided">The state after the decision.</param>
    /// <param name="waiter">A caller that receives the view once the decision is persisted, or the refusal if the write fails.</param>
    private void Execute(TaskExecution decided, IActorRef? waiter = null)
    {
        (_execution, var effects) = decided.TakeEffects();
        ReportToSession();
        foreach (var effect in effects)
        {
            Execute(effect, waiter);
        }
    }

    [SuppressMessage("Maintainability", "CA1502", Justification = "A flat table with one case per effect.")]
    private void Execute(ITaskEffect effect, IActorRef? waiter)
    {
        var state = _execution.State!;
        switch (effect)
        {
            case TaskEffects.Persist write:
                PersistAllFor<TaskEvent>(waiter ?? ActorRefs.Nobody, [.. write.Events.Select(evt => StepText.Pack(state, evt))], Apply, () =>
                    OnPersisted(write, waiter)
                );
                break;
            case TaskEffects.ResolveBudget(var request):
                PipeToSelf(_budget.ResolveBudgetAsync(request), resolved => new BudgetResolved(resolved));
                break;
            case TaskEffects.StartTrace(var request):
                // Store the traceparent so that steps stay in the task's trace after a restart.
                _trace = PeerTelemetry.StartTask(request);
                Execute(_execution.Begin(request with { Traceparent = _trace?.Id ?? request.Traceparent }, Now));
                break;
            case TaskEffects.Fund(var task):
                FundAsync(task).PipeTo(Self, success: refusal => new FundingCompleted(refusal), failure: e => new FundingCompleted(ReportException(e)));
                break;
            case TaskEffects.Route next:
                Route(state, next);
                break;
            case TaskEffects.RouteReplacement search:
                var stop = _attempts.GetToken(search.Step.Step.Id, search.Step.Attempt + 1);
                PipeToSelf(_executor.RouteReplacementAsync(state, search, stop), route => new ReplacementRouted(search, route));
                break;
            case TaskEffects.WatchWorker watch:
                WatchWorker(watch);
                break;
            case TaskEffects.Abandon abandon:
                _notifiesWorkers = true;
                _executor.AbandonAsync(state, abandon, _stopping.Token).PipeTo(Self, success: () => new BackgroundWorkEnded(), failure: ReportUnlessCanceled);
                break;
            case TaskEffects.ReportUnresponsive(var worker):
                _executor.ReportUnresponsive(state, worker);
                break;
            case TaskEffects.CallTool(var step, var worker, var delay):
                CallTool(state, step, worker, delay);
                break;
            case TaskEffects.RouteBackup(var step):
                _executor
                    .RouteBackupAsync(state, step, _attempts.GetToken(step.Step.Id, step.Attempt))
                    .PipeTo(
                        Self,
                        success: backup => backup is null ? new BackgroundWorkEnded() : new BackupRouted(step, backup),
                        failure: ReportUnlessCanceled
                    );
                break;
            case TaskEffects.EndSlowerCall end:
                _executor.EndSlowerCallAsync(state, end, _stopping.Token).PipeTo(Self, success: () => new BackgroundWorkEnded(), failure: ReportUnlessCanceled);
                break;
            case TaskEffects.ReportSlow(var worker):
                _executor.ReportSlow(worker);
                break;
            case TaskEffects.EndCall(var step, var worker):
                PipeToSelf(_executor.EndCallAsync(state, step, worker), reply => new CallEnded(step.Step.Id, step.Attempt, reply));
                break;
            case TaskEffects.ScheduleStepTimeout(var stepId, var attempt, var delay):
                Timers.StartSingleTimer($"timeout:{stepId}", new StepDue(stepId, attempt), delay);
                break;
            case TaskEffects.ReadCost:
                PipeToSelf(_budget.ReadCostAsync(state), cost => new CostRead(cost));
                break;
            case TaskEffects.ReportRefund(var payer):
                _budget.ReportRefund(_id, payer);
                break;
            case TaskEffects.RunSubtask(var step):
                PipeToSelf(_executor.RunSubtaskAsync(state, step), reply => new SubtaskReplied(step.Step.Id, step.Attempt, reply));
                break;
            case TaskEffects.ForwardAnswer forward:
                _executor
                    .ForwardAsync(forward.Answer)
                    .PipeTo(Self, Sender, reply => new SubtaskAnswered(forward, reply), e => new SubtaskAnswered(forward, ReportException(e)));
                break;
            case TaskEffects.CancelSteps(var steps):
                CancelSteps(
                    state.Ended is null ? steps : steps.AddRange(state.Steps.Where(step => step is { Status: WorkStatus.InputRequired, Worker: not null }))
                );
                break;
            case TaskEffects.Settle:
                Settle(state);
                break;
            case TaskEffects.ScheduleRetry(var stepId, var delay):
                Timers.StartSingleTimer($"step:{stepId}", new RetryDue(stepId), delay);
                break;
            case TaskEffects.ScheduleContinue(var delay):
                Timers.StartSingleTimer(nameof(ContinueDue), new ContinueDue(), delay);
                break;
            case TaskEffects.ScheduleDeadline(var delay):
                Timers.StartSingleTimer(nameof(DeadlinePassed), new DeadlinePassed(), delay);
                break;
            case TaskEffects.Finish(var ended):
                Finish(ended);
                break;
            case TaskEffects.CloseListEntry(var entry):
                _services.Registry.Get<TaskActorKeys.TaskLists>().Tell(new TaskListMessages.Close(entry), Self);
                break;
            case TaskEffects.RecordTrajectory(var command):
                if (_services.Registry.TryGet<ActorKeys.Learning>(out var learning))
                {
                    learning.Tell(command, Self);
                }

                break;
            case TaskEffects.ReplyToSender(var refusal):
                Sender.Tell(refusal ?? CreateReply());
                break;
            case TaskEffects.AddRunCaller:
                _subscribers.AddRunCaller(Sender);
                break;
            case TaskEffects.ReplyToRunCallers(var refusal):
                _subscribers.ReplyToRunCallers(refusal ?? CreateReply());
                break;
            case TaskEffects.NotifyWaiters:
                _subscribers.NotifyFinal(CreateReply());
                break;
            case TaskEffects.NotifyWatchers:
                NotifyWatchers(state);
                break;
            default:
                throw new InvalidOperationException($"Unexpected task effect: {effect.GetType().Name}.");
        }
    }

    private void OnPersisted(TaskEffects.Persist write, IActorRef? waiter)
    {
        if (write.Events is [TaskEvents.Begun or TaskEvents.Settled, ..])
        {
            SchedulePassivation();
        }

        if (write.Events is [TaskEvents.Begun or TaskEvents.Joined, ..])
        {
            CheckHandlers();
        }

        if (write.Events[^1] is TaskEvents.Ended ended)
        {
            ReportOutcome(_execution.State!, ended);
        }

        ReportQuestions();
        ReportClaims(write.Events[^1] as TaskEvents.StepStarted);
        _attempts.Apply(write);
        NotifyWatchers(_execution.State!);
        _subscribers.NotifyWaiters(_execution.State!);
        if (waiter is not null)
        {
            _subscribers.AddWaiter(waiter, _execution.State, _ => true);
        }

        Execute(_execution.OnPersisted(write, Now));
    }

    private void ReportOutcome(TaskState state, TaskEvents.Ended ended)
    {
        _services.Registry.Get<TaskActorKeys.TaskLists>().Tell(new TaskListMessages.ReportEnded(_id, ended.Status, ended.At), Self);
        if (state.Begun.Request.HandlerSessionId is not null)
        {
            _services.Registry.Get<ActorKeys.Tasks>().Tell(new TaskMessages.ReportHandlers(_id, []), Self);
        }

        if (ended.Status == WorkStatus.Canceled && state.Steps.Exists(step => step.Attempt > 0))
        {
            _services.Registry.Get<ActorKeys.Tasks>().Tell(new TaskMessages.SessionCanceled(state.SessionId), Self);
        }

        _services.Outcomes.Record(WorkerCredit.GetOutcomes(state, _services.Outcomes.Self));
        if (state.Begun.Request.Sharing.Reward is { } reward)
        {
            var judgement = new Judgement(new JudgedWork.OfTask(_id) { IsFromRequest = true }, reward) { Scope = state.Begun.Request.Scope };
            _services.Registry.Get<ActorKeys.Tasks>().Tell(judgement, Self);
        }

        // A handler can repeat this answer as its own.
        var handlers = new[] { state.Begun.Request.SessionId, state.Begun.Request.HandlerSessionId }.OfType<SessionId>().Where(WorkSessions.MayBeLent).ToList();
        if (handlers.Count > 0 && !state.Steps.SelectMany(TaskRuns.ListWorkerPeers).All(peer => _services.Directory.IsTrusted(peer)))
        {
            handlers.ForEach(session => _services.Registry.Get<ActorKeys.Workers>().Tell(new WorkerCommands.StrangerAnswered(session), Self));
        }
    }

    private async Task<Refusal?> FundAsync(TaskState task)
    {
        var request = task.Begun.Request;
        var entry = new TaskListEvents.Listed(_id, request.TaskType, request.SessionId, task.Begun.At, request.Owner, request.Tenant);
        var add = new TaskListMessages.Add(
            entry with
            {
                Tree = task.SubtaskLineage.Tree!.Value,
                Steps = task.Steps.Count,
                RepeatKey = request.RepeatKey,
            },
            IsSubtask: request.Lineage.Tree is not null
        );
        var listed = _services.AskAsync<TaskActorKeys.TaskLists, TaskListMessages.Acknowledged>(add, ListTimeout);
        var funded = _budget.FundAsync(task);
        await Task.WhenAll(listed, funded).ConfigureAwait(false);
        var listing = await listed.ConfigureAwait(false);
        var unfunded = await funded.ConfigureAwait(false);
        return listing.Refusal ?? unfunded;
    }

    private void Settle(TaskState state)
    {
        var self = Self;
        _budget
            .SettleAsync(state, spent => self.Tell(new SettlingDelayed(spent)), _stopping.Token)
            .PipeTo(
                Self,
                success: settlement => new SettlementCompleted(settlement),
                failure: e =>
                {
                    if (e is not OperationCanceledException)
                    {
                        Log.Error(e, "Settlement of task {0} failed; retrying.", _id);
                    }

                    return new SettlementCompleted(null);
                }
            );
    }

    private void CallTool(TaskState state, StepState step, ToolId worker, TimeSpan delay)
    {
        var turn = _attempts.RemoveTurn(step);
        var call = new CallCircumstances(turn is { IsProbe: true }, IsStranger: turn?.Provider is WorkerCandidate { Tool.IsTrusted: false });
        _executor
            .CallToolAsync(state, step, worker, turn, delay, _attempts.GetToken(step.Step.Id, step.Attempt))
            .PipeTo(
                Self,
                success: called => new ToolReplied(step.Step.Id, step.Attempt, called.Reply, call with { Exposure = called.Exposure }),
                failure: e => new ToolReplied(step.Step.Id, step.Attempt, ReportException(e), call)
            );
    }

    private void WatchWorker(TaskEffects.WatchWorker watch)
    {
        _executor
            .WaitUntilLostAsync(watch.Worker, watch.Age, _attempts.GetToken(watch.StepId, watch.Attempt))
            .PipeTo(Self, success: isLost => isLost ? new WorkerLost(watch.StepId, watch.Attempt) : new BackgroundWorkEnded(), failure: ReportUnlessCanceled);
    }

    private void Route(TaskState state, TaskEffects.Route route)
    {
        var self = Self;
        var id = route.Step.Step.Id;
        var stop = _attempts.GetToken(id, route.Step.Attempt + 1);
        PipeToSelf(_executor.RouteAsync(state, route, reason => self.Tell(new StepWaiting(id, reason)), stop), found => new RouteCompleted(route.Step, found));
    }

    private Reply<StepRouted> TakeTurn(StepState step, Reply<Assignment> assignment)
    {
        SetAwaited(true);
        _attempts.SetNextTurn(step, assignment.Value?.Turn);
        return assignment.IsRefused ? assignment.Refusal : assignment.Value.Route;
    }

    private void Run(TaskCommands.Run run)
    {
        // Only a nested plan comes with a lineage. Any other task in a worker's session is awaited by that worker's handler.
        _mayBeAwaited |= ReferenceEquals(run.Request.Lineage, TaskLineage.None);
        _isAwaited = false;
        SetAwaited(true);
        Execute(_execution.Run(run.Request, run.EarlierSteps));
    }

    // After a restart, a handler may only wait for the subtask that it had started.
    private void Wait()
    {
        if (!_mayBeAwaited)
        {
            _mayBeAwaited = true;
            SetAwaited(true);
        }

        _subscribers.AddWaiter(Sender, _execution.State, state => !state.Questions.IsEmpty);
    }

    // The handler's slot is freed only after this task has joined the queue, so that the slot goes to a subtask instead of another parent.
    private void SetAwaited(bool isAwaited)
    {
        isAwaited &= _mayBeAwaited && _execution.State is { Ended: null };
        if (
            isAwaited != _isAwaited
            && _execution.State?.Begun.Request.SessionId is { } session
            && _services.Registry.TryGet<ActorKeys.Workers>(out var workers)
        )
        {
            _isAwaited = isAwaited;
            workers.Tell(new WorkerCommands.Awaited(session, _id, isAwaited), ActorRefs.NoSender);
        }
    }

    // A view lists every step, so a larger plan sends it less often.
    private void NotifyWatchers(TaskState state)
    {
        if (state.Ended is not null || state.Steps.Count <= MaxUnbatchedSteps)
        {
            _subscribers.NotifyWatchers();
        }
        else if (!Timers.IsTimerActive(nameof(WatchersDue)))
        {
            Timers.StartSingleTimer(nameof(WatchersDue), new WatchersDue(), WatcherDelayPerStep * state.Steps.Count);
        }
    }

    private object ReportUnlessCanceled(Exception e) => e is OperationCanceledException ? new BackgroundWorkEnded() : ReportException(e);

    private void CancelSteps(IEnumerable<StepState> steps)
    {
        foreach (var step in steps.Concat(steps.Select(StepBackups.GetCall).OfType<StepState>()))
        {
            _notifiesWorkers = true;
            _executor
                .CancelAsync(_execution.State!, step, _stopping.Token)
                .PipeTo(Self, success: () => new BackgroundWorkEnded(), failure: ReportUnlessCanceled);
        }

        if (_execution.State is { Ended.Status: WorkStatus.Canceled } canceled)
        {
            _executor.NotifyCanceled(canceled, Log);
        }

        _services.Registry.Get<TaskActorKeys.TaskLists>().Tell(new TaskListMessages.CancelAll(_execution.State!.SessionId), ActorRefs.NoSender);
    }

    private void Finish(TaskEvents.Ended ended)
    {
        var error = ended.Error?.ToErrorText();
        Log.Info("Task {0} ended: {1}{2}", _id, ended.Status, error is null ? "" : ", " + error);
        PeerTelemetry.End(_trace, ended.Status == WorkStatus.Failed ? error ?? "" : null);
        PeerTelemetry.Tasks.Add(1, new KeyValuePair<string, object?>("hyperspace.task.status", $"{ended.Status}"));
        Timers.CancelAll();
        _attempts.EndAll();
        SetAwaited(false);
    }

    /// <summary>Pipes an asynchronous reply to this actor. An unexpected exception becomes a refusal, so the task never waits forever.</summary>
    private void PipeToSelf<T>(Task<Reply<T>> task, Func<Reply<T>, object> toMessage)
        where T : class => task.PipeTo(Self, success: toMessage, failure: e => toMessage(ReportException(e)));

    private Refusal ReportException(Exception e)
    {
        Log.Error(e, "Unexpected exception in an operation of task {0}.", _id);
        return new Refusal(ErrorCodes.Internal, $"Internal error on this peer: {e.Message}");
    }

    private void Cancel()
    {
        if (_execution.State is { Ended: null })
        {
            Execute(_execution.Cancel(Now), Sender);
        }
        else
        {
            Sender.Tell(CreateReply());
        }
    }

    // The report comes first, so that a cancellation either finds this task or precedes the check.
    private void CheckHandlers()
    {
        if (_execution.State is { Ended: null, Handlers.IsEmpty: false } state && _services.Registry.TryGet<ActorKeys.Tasks>(out var tasks))
        {
            tasks.Tell(new TaskMessages.ReportHandlers(_id, state.Handlers), Self);
            _executor
                .IsAbandonedAsync(state)
                .PipeTo(Self, success: isAbandoned => isAbandoned ? new Abandoned(state.Handlers) : new BackgroundWorkEnded(), failure: ReportException);
        }
    }

    private void Rate(TaskEvents.Rated rating)
    {
        var sender = Sender;
        if (_execution.State is not { } task)
        {
            sender.Tell(CreateReply());
        }
        else if (task.ValidateRating(rating.StepId) is { } refusal)
        {
            sender.Tell(refusal);
        }
        else if (task.Ratings.IsNew(rating))
        {
            PersistAllFor<TaskEvent>(sender, [rating], Apply, () => sender.Tell(WorkerCredit.Count(_services.Outcomes, task, rating)));
        }
        else
        {
            // A crash may have lost the outcomes of the first time.
            sender.Tell(WorkerCredit.Count(_services.Outcomes, task, rating));
        }
    }

    private void Watch()
    {
        Sender.Tell(CreateReply());
        if (_execution.State is { Ended: null } && _subscribers.AddWatcher(Sender))
        {
            Context.Watch(Sender);
        }
    }

    private void ReportClaims(TaskEvents.StepStarted? started = null, bool isStopping = false)
    {
        if (_execution.State is { Spent: null } state && _services.Registry.TryGet<ActorKeys.Tasks>(out var tasks))
        {
            var steps = isStopping || state.Ended is not null ? [] : state.Steps;
            tasks.Tell(new BudgetClaims.Report(state.Begun, steps, started is null ? null : state.GetStep(started.StepId)), ActorRefs.NoSender);
        }
    }

    private void ReportToSession()
    {
        var report = _execution.GetReport();

        // A session assumes that a task waits.
        var isAssumed = _sentReport is null && report is { Activity: TaskActivity.Waiting, WaitReason: null };
        if (report is null || report == _sentReport || isAssumed || !_services.Registry.TryGet<ActorKeys.Sessions>(out var sessions))
        {
            return;
        }

        _sentReport = report;
        sessions.Tell(report, ActorRefs.NoSender);
        if (_execution.State!.Begun.Request.Plan is not null && TaskCommands.FindOwner(report.SessionId) is { } parent)
        {
            _services.Registry.Get<TaskActorKeys.TaskRegion>().Tell(new TaskMessages.PlanReported(parent, report), ActorRefs.NoSender);
        }
    }

    // The task list does not persist this status, so the periodic resume message reports it again.
    private void ReportQuestions()
    {
        if (_execution.State is { QuestionsVersion: > 0 } state)
        {
            _services.Registry.Get<TaskActorKeys.TaskLists>().Tell(new TaskListMessages.ReportQuestions(_id, !state.Questions.IsEmpty), Self);
        }
    }

    // A settled task stays for the reads and ratings that follow its result, and longer if it may still be sending cancellations.
    private void SchedulePassivation() =>
        SetReceiveTimeout(
            _execution.State switch
            {
                null => UnstartedTimeout,
                { Spent: null } => null,
                { MayBeRefunded: false } when !_notifiesWorkers => SettledTimeout,
                _ => IdleTimeout,
            }
        );

    private void PassivateIfIdle()
    {
        if (_execution.IsIdle)
        {
            Context.Parent.Tell(new Passivate(StopEntity.Instance));
        }
    }

    /// <summary>Returns the task's view, or a refusal if the task has not begun.</summary>
    private object CreateReply()
    {
        if (!ReferenceEquals(_cachedView.Source, _execution))
        {
            _cachedView = (_execution, _execution.GetView());
        }

        return _cachedView.View ?? (object)new Refusal(ErrorCodes.NotFound, $"Task '{_id}' was not found on this peer. Call recursive.list to list the tasks.");
    }

    private sealed record BudgetResolved(Reply<TaskRequest> Request);

    private sealed record Abandoned(ImmutableHashSet<SessionId> Handlers) : INoSerializationVerificationNeeded;

    private sealed record FundingCompleted(Refusal? Refusal);

    private sealed record RouteCompleted(StepState Step, Reply<Assignment> Route);

    private sealed record StepWaiting(string StepId, StepWait Reason);

    private sealed record ReplacementRouted(TaskEffects.RouteReplacement Search, Reply<Assignment> Route);

    private sealed record WorkerLost(string StepId, int Attempt);

    private sealed record ToolReplied(string StepId, int Attempt, Reply<InvocationResult> Reply, CallCircumstances Call);

    private sealed record BackupRouted(StepState Step, Assignment Backup);

    private sealed record SubtaskReplied(string StepId, int Attempt, Reply<TaskView> Reply);

    private sealed record SubtaskAnswered(TaskEffects.ForwardAnswer Forward, Reply<TaskView> Reply);

    private sealed record SettlementCompleted(TaskSettlement? Settlement);

    private sealed record CallEnded(string StepId, int Attempt, Reply<InvocationResult> Reply);

    private sealed record StepDue(string StepId, int Attempt);

    private sealed record WatchersDue;

    private sealed record CostRead(Reply<TaskSettlement> Cost);

    private sealed record SettlingDelayed(Amount? Spent) : INotInfluenceReceiveTimeout;

    private sealed record RetryDue(string StepId) : INotInfluenceReceiveTimeout;

    private sealed record ContinueDue : INotInfluenceReceiveTimeout;

    private sealed record DeadlinePassed;

    /// <summary>The result of a piped operation that requires no action.</summary>
    private sealed record BackgroundWorkEnded;
}
