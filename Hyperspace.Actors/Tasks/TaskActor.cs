using System.Diagnostics;
using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Akka.Persistence;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Telemetry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tasks;

/// <summary>Internal messages that are sent to task actors.</summary>
internal static class TaskMessages
{
    /// <summary>Resumes a task that a crash interrupted. No reply is sent.</summary>
    public sealed record Resume(TaskId TaskId) : ITaskMessage;

    /// <summary>A worker's progress report for a step. No reply is sent.</summary>
    /// <param name="TaskId">The id of the task.</param>
    /// <param name="StepId">The id of the step.</param>
    /// <param name="Peer">The id of the worker's peer.</param>
    /// <param name="Progress">A short description of the progress.</param>
    public sealed record Progressed(TaskId TaskId, string StepId, string Peer, string Progress) : ITaskMessage;
}

/// <summary>
/// The persistent actor for one task. The actor persists each step before executing it, and then persists the outcome. After a crash, a started step is resumed
/// with its original idempotency key, so it is neither run nor paid for twice.
/// </summary>
internal sealed partial class TaskActor : JournaledActor, IWithTimers
{
    private static readonly TimeSpan UnstartedTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan WorkerDiscoveryTimeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan WorkerLease = TimeSpan.FromSeconds(60);

    private readonly TaskId _id;
    private readonly TaskServices _services;
    private readonly TaskBudget _budget;
    private readonly StepExecutor _executor;
    private readonly CancellationTokenSource _stopping = new();
    private readonly List<IActorRef> _runCallers = [];
    private readonly List<IActorRef> _waiters = [];
    private readonly HashSet<IActorRef> _watchers = [];
    private readonly Dictionary<string, StepRetryState> _retryStates = new(StringComparer.Ordinal);
    private bool _isFunding;
    private bool _isFunded;
    private bool _isSettling;
    private bool _hasNotifiedWaiters;
    private Activity? _trace;
    private TaskState? _state;

    public TaskActor(string id, TaskServices services, TaskBudget budget, StepExecutor executor)
        : base(GetPersistenceId(id), Journals.Default)
    {
        (_id, _services, _budget, _executor) = (new TaskId(id), services, budget, executor);
        Recover<ITaskEvent>(evt => _state = TaskState.Apply(_state, evt));
        Recover<RecoveryCompleted>(_ => OnRecovered());

        Command<TaskCommands.Run>(Run);
        Command<TaskCommands.Get>(_ => Sender.Tell(_state is null ? NotFound() : View()));
        Command<TaskCommands.Wait>(_ => Wait());
        Command<TaskCommands.Watch>(_ => Watch());
        Command<TaskCommands.Cancel>(_ => Cancel());
        Command<TaskCommands.Resolve>(resolve => Sender.Tell(GetPaymentStatus(resolve)));
        Command<TaskMessages.Resume>(_ => CloseStaleListEntry());
        Command<TaskMessages.Progressed>(OnProgressed);
        Command<BudgetResolved>(Begin);
        Command<FundingCompleted>(OnFundingCompleted);
        Command<RouteCompleted>(OnRouteCompleted);
        Command<CallCompleted>(OnCallCompleted);
        Command<ReplacementRouted>(OnReplacementRouted);
        Command<Retry>(retry => OnRetry(retry.StepId));
        Command<DeadlinePassed>(_ => End(new TaskEvents.Ended(WorkStatus.Failed, FormatTimeoutError(), Now)));
        Command<SettlementCompleted>(OnSettlementCompleted);
        Command<SettlingDelayed>(_ => NotifyWaiters());
        Command<Terminated>(terminated =>
        {
            // Use a block body. A handler that returns false leaves Terminated unhandled, which would stop this actor when a watcher stops.
            _watchers.Remove(terminated.ActorRef);
        });
        Command<TaskListMessages.Acknowledged>(_ => { });
        Command<TrajectoryRecorded>(_ => { });
        Command<Refusal>(refusal => Log.Warning("Task {0}: {1} {2}", _id, refusal.Code, refusal.Message));
        Command<ReceiveTimeout>(_ => PassivateWhenDone());
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    /// <summary>Returns the persistence id of a task.</summary>
    public static string GetPersistenceId(string id) => "task-" + id;

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "The task could not be persisted. Free some disk space, then request the task again. Steps that already started are not paid for twice."
        );

    private DateTimeOffset Now => _services.Time.GetUtcNow();

    protected override void PreStart()
    {
        base.PreStart();
        SetReceiveTimeout(UnstartedTimeout);
    }

    protected override void PostStop()
    {
        _stopping.Cancel();
        _stopping.Dispose();
        _trace?.Dispose();
        foreach (var waiting in _runCallers.Concat(_waiters))
        {
            waiting.Tell(
                new Refusal(
                    ErrorCodes.PeerUnreachable,
                    $"This peer is stopping. Task {_id} resumes when the peer restarts. Call recursive.get for its outcome."
                )
            );
        }

        base.PostStop();
    }

    protected override void ReplyWriteFailed()
    {
        _runCallers.ForEach(runner => runner.Tell(WriteFailedReply));
        _runCallers.Clear();
        base.ReplyWriteFailed();
    }

    private void OnRecovered()
    {
        if (_state is not null)
        {
            SetReceiveTimeout(IdleTimeout);
            StartDeadline();
            if (_state is { Ended: not null, Spent: null })
            {
                // A crash may have occurred before the workers received the cancellation.
                CancelSteps([.. _state.GetRunningSteps()]);
            }

            Continue();
        }
    }

    private void Run(TaskCommands.Run run)
    {
        if (_state is { } state)
        {
            var (existing, requested) = (state.Begun.Request, run.Request);
            if (
                (existing.Input, existing.TaskType, existing.Plan, existing.SessionId)
                != (requested.Input, requested.TaskType, requested.Plan, requested.SessionId)
            )
            {
                Sender.Tell(new Refusal(ErrorCodes.Conflict, $"Task {_id} already exists with a different request. Use a new id."));
            }
            else if (_isFunded || state.Ended is not null)
            {
                Sender.Tell(View());
            }
            else
            {
                _runCallers.Add(Sender);
            }

            return;
        }

        _runCallers.Add(Sender);
        if (!_isFunding)
        {
            _isFunding = true;
            PipeToSelf(_budget.ResolveBudgetAsync(run.Request), result => new BudgetResolved(result!));
        }
    }

    /// <summary>Advances the task. Settles an ended task; otherwise funds the task and starts the steps that are ready.</summary>
    private void Continue()
    {
        var state = _state!;
        if (state.Ended is not null)
        {
            Settle();
            return;
        }

        if (!_isFunded && !_isFunding)
        {
            Fund(state.Begun);
        }

        if (state.Steps.Exists(step => step.Status == WorkStatus.Failed))
        {
            // The task has failed, so do not start steps that are still waiting for a worker.
            state.Steps.Where(step => step.Status == WorkStatus.Waiting).ToList().ForEach(step => _retryStates.Remove(step.Step.Id));
        }

        if (_isFunded)
        {
            foreach (var step in state.GetRunningSteps().Where(step => !_retryStates.ContainsKey(step.Step.Id)).ToList())
            {
                Call(step, new StepRetryState());
            }
        }

        foreach (var step in state.GetReadySteps().Where(step => !_retryStates.ContainsKey(step.Step.Id)).ToList())
        {
            Route(step, new StepRetryState());
        }

        if (_retryStates.Count == 0 && state.DecideEnd(Now) is { } ended)
        {
            End(ended);
        }
    }

    /// <summary>
    /// Sends the final view to all waiting callers. Normally runs after the paying session has recorded the cost, so that its budget is correct for the
    /// caller's next call.
    /// </summary>
    private void NotifyWaiters()
    {
        _hasNotifiedWaiters = true;
        var view = View();
        foreach (var waiting in _runCallers.Concat(_waiters))
        {
            waiting.Tell(view);
        }

        _runCallers.Clear();
        _waiters.Clear();
        _watchers.Clear();
    }

    private void NotifyWatchers()
    {
        if (_watchers.Count > 0)
        {
            var view = View();
            foreach (var watcher in _watchers)
            {
                watcher.Tell(view);
            }
        }
    }

    private void Cancel()
    {
        if (_state is null)
        {
            Sender.Tell(NotFound());
            return;
        }

        if (_state.Ended is not null)
        {
            Sender.Tell(View());
            return;
        }

        End(new TaskEvents.Ended(WorkStatus.Canceled, null, Now), Sender);
    }

    private void End(TaskEvents.Ended ended, IActorRef? replyTo = null)
    {
        if (_state is not { Ended: null } state)
        {
            return;
        }

        var running = state.GetRunningSteps().ToList();
        PersistEvent(
            [ended],
            () =>
            {
                if (replyTo is not null)
                {
                    _waiters.Add(replyTo);
                }

                OnEnded(running);
            },
            replyTo
        );
    }

    private void OnEnded(List<StepState> running)
    {
        Log.Info("Task {0} ended: {1}{2}", _id, _state!.Ended!.Status, _state.Ended.Error is { } error ? ", " + error : "");
        PeerTelemetry.End(_trace, _state.Ended.Status == WorkStatus.Failed ? _state.Ended.Error ?? "" : null);
        PeerTelemetry.Tasks.Add(1, new KeyValuePair<string, object?>("hyperspace.task.status", $"{_state.Ended.Status}"));
        _retryStates.Clear();
        Timers.CancelAll();
        CancelSteps(running);
        if (_state!.Begun.Request.SessionId is null)
        {
            NotifyWaiters();
        }
    }

    /// <summary>Pipes an asynchronous result to this actor. An unexpected exception becomes a refusal, so the task never waits forever.</summary>
    private void PipeToSelf<T>(Task<T> task, Func<object?, object> message) =>
        task.PipeTo(
            Self,
            success: result => message(result),
            failure: e =>
            {
                Log.Error(e, "Unexpected exception in an operation of task {0}.", _id);

                return message(new Refusal(ErrorCodes.Internal, $"Internal error on this peer: {e.Message}"));
            }
        );

    private void PipeToSelf(Task task, Func<object?, object> message) =>
        task.PipeTo(Self, success: () => message(null), failure: e => message(new Refusal(ErrorCodes.Internal, e.Message)));

    private void Wait()
    {
        if (_state is null)
        {
            Sender.Tell(NotFound());
        }
        else if (_state.Ended is not null && _hasNotifiedWaiters)
        {
            Sender.Tell(View());
        }
        else
        {
            _waiters.Add(Sender);
        }
    }

    private void Watch()
    {
        Sender.Tell(_state is null ? NotFound() : View());
        if (_state is { Ended: null } && _watchers.Add(Sender))
        {
            Context.Watch(Sender);
        }
    }

    private void PersistEvent(ITaskEvent evt, Action? onPersisted = null) => PersistEvent([evt], onPersisted);

    private void PersistEvent(IReadOnlyCollection<ITaskEvent> events, Action? onPersisted, IActorRef? replyTo = null) =>
        PersistAllFor(
            replyTo ?? ActorRefs.Nobody,
            events,
            written => _state = TaskState.Apply(_state, written),
            () =>
            {
                NotifyWatchers();

                onPersisted?.Invoke();

                Continue();
            }
        );

    private void StartDeadline()
    {
        if (_state is { Ended: null } state)
        {
            var remaining = state.Begun.At + state.Begun.Request.Timeout - Now;
            Timers.StartSingleTimer(nameof(DeadlinePassed), new DeadlinePassed(), remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero);
        }
    }

    private void PassivateWhenDone()
    {
        if (_state is null ? !_isFunding : _state.Spent is not null)
        {
            Context.Parent.Tell(new Passivate(StopEntity.Instance));
        }
    }

    private TaskView View() => TaskProjections.ToView(_state!, id => _retryStates.GetValueOrDefault(id)?.Progress);

    private Refusal NotFound() => new(ErrorCodes.NotFound, $"Task '{_id}' was not found on this peer. Call recursive.list to list the tasks.");

    private string FormatTimeoutError() =>
        $"{ErrorCodes.Timeout}: The task did not complete within {_state!.Begun.Request.Timeout.TotalMilliseconds:0} ms. "
        + $"Its output contains the results of the completed steps.";

    private sealed record SettlingDelayed : INotInfluenceReceiveTimeout;

    private sealed record DeadlinePassed;
}
