using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Listing;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.State;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Transport;

namespace Hyperspace.Actors.Recursive.Workers;

/// <summary>
/// Manages the local agents that execute tasks. Each task type that they serve is registered as a tool of this peer. Other peers can then discover it, pay for
/// it and rate it like any other tool. An agent that disconnects has one minute to reconnect and resume its tasks.
/// A program that serves a tool has a <see cref="WorkerQueues">queue</see> in place of a task type. Its calls have no session, and never run twice.
/// </summary>
internal sealed partial class WorkersActor : HandlerActor, IWithTimers
{
    private const int MaxConcurrency = 100;
    private static readonly TimeSpan ReconnectTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan RegisterTimeout = TimeSpan.FromSeconds(20);

    // Ends before the callers' wait, so that they receive TOOL_NOT_FOUND.
    private static readonly TimeSpan DepartureTimeout = QueueLimits.RestartTimeout - TimeSpan.FromSeconds(1);
    private static readonly ProviderFilter Connected = new(IsConnected: true);
    private readonly TaskServices _services;
    private readonly TaskNetwork _network;
    private readonly ToolSlots _slots;
    private readonly Random _random;
    private readonly long _startedAt;
    private readonly Dictionary<string, Audience> _audiences = new(StringComparer.Ordinal);
    private readonly HashSet<string> _publicTypes = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Amount> _prices = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string?> _providerTokens = new(StringComparer.Ordinal);
    private readonly DeferredSessions _sessions = DeferredSessions.For(Context.System);
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly AskedTasks _asked = new();
    private WorkersState _state = new();
    private OfferBudget _offers = new();

    public WorkersActor(TaskServices services, TaskNetwork network, ToolSlots slots, Random random)
    {
        _slots = slots;
        _services = services;
        _network = network;
        _random = random;
        _startedAt = services.Time.GetTimestamp();
        Receive<WorkerCommands.Serve>(Serve);
        Receive<Registered>(OnRegistered);
        Receive<WorkerCommands.Awaited>(OnAwaited);
        Receive<WorkerCommands.StrangerAnswered>(answered => _state = _state.Apply(answered));
        Receive<ProgressDue>(_ => ReportAwaiting());
        Receive<ProbeSlotDue>(_ => StartNext());
        Receive<WorkerCommands.Assign>(assign => Assign(_asked.Restore(assign)));
        Receive<WorkerCommands.ListSessions>(list => Sender.Tell(new LentSessions(_state.ListSessions(list.TokenId))));
        Receive<WorkerCommands.Cancel>(Cancel);
        Receive<WorkerCommands.CancelStep>(step =>
            WorkSessions.CancelAsync(_services, step).PipeTo(Self, success: calls => new StepCanceled(step.TaskType, calls))
        );
        Receive<StepCanceled>(OnStepCanceled);
        Receive<WorkerCommands.ReportProgress>(Report);
        Receive<GossipReceived>(OnOffer);
        Receive<OfferBudgetRenewed>(_ =>
        {
            _offers = new();
            UpdateSubscriptions(_publicTypes);
        });
        Receive<GossipSubscribed>(_ => { });
        Receive<WorkerCommands.Complete>(Complete);
        ReceiveDrains();
        Receive<SessionBegun>(OnSessionBegun);
        Receive<Terminated>(terminated => OnConnectionLost(terminated.ActorRef));
        Receive<WorkerCommands.Leave>(_ => OnAgentDisconnected(Sender).ForEach(WithdrawTaskType));
        Receive<ReconnectTimedOut>(timedOut => Forget(timedOut.TaskType));
        Receive<FindOrphanedTools>(_ =>
        {
            _services.AskAsync<ActorKeys.Tools, ToolList>(new ToolCommands.List(Connected), RegisterTimeout).PipeTo(Self, success: reply => reply.ToMessage());
        });
        Receive<ToolList>(WithdrawOrphanedTools);
        Receive<Refusal>(refusal => _log.Warning("Could not check whether disconnected agents still have tools registered: {0}", refusal.Message));
        Receive<IgnoredReply>(_ => { });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private TimeSpan Now => _services.Time.GetElapsedTime(_startedAt);

    // Withdraw the tools of agents that do not reconnect after a restart.
    protected override void PreStart() => ScheduleOrphanCheck();

    private void ScheduleOrphanCheck() => Timers.StartSingleTimer(typeof(FindOrphanedTools), new FindOrphanedTools(), ReconnectTimeout);

    private void Serve(WorkerCommands.Serve serve)
    {
        if (serve.Tool is null && !TaskTypes.IsTaskType(serve.TaskType))
        {
            Sender.Tell(TaskTypes.CreateRefusal());
            return;
        }

        if (serve.MaxConcurrency is < 1 or > MaxConcurrency)
        {
            Sender.Tell(
                new Refusal(ErrorCodes.InvalidParams, $"Invalid number of concurrent tasks: expected 1 to {MaxConcurrency}, but got {serve.MaxConcurrency}.")
            );
            return;
        }

        // Workers of one type share a queue, so publishing the type would publish the other workers too.
        if (serve.Audience.IsPublic && !_publicTypes.Contains(serve.TaskType) && _state.Workers.Any(worker => worker.TaskType == serve.TaskType))
        {
            Sender.Tell(new Refusal(ErrorCodes.Conflict, $"A worker that is not public serves '{serve.TaskType}'. Stop it, or publish another task type."));
            return;
        }

        var name = WorkerQueues.GetToolName(serve.TaskType);
        if (_state.Workers.Exists(worker => worker.TaskType == serve.TaskType && worker.TokenId != serve.TokenId))
        {
            Sender.Tell(ToolRegistryState.NameTaken(name));
            return;
        }

        var agent = Sender;
        var definition = serve.Tool ?? new ToolDefinition(name, serve.Description, [WorkerSelector.AgentTag, name], WorkerInput.Schema, serve.Price);
        var provider = serve.Tool is null
            ? new ToolProvider(ToolProvider.AgentType, new JsonObject { ["taskType"] = serve.TaskType }.ToJsonString())
            : new ToolProvider(ToolProvider.ConnectionType, "{}");
        var register = new ToolCommands.Register(definition, provider with { TokenId = serve.TokenId })
        {
            IsPriceOmitted = serve.IsPriceOmitted,
            Audience = serve.Audience,
        };
        _state = _state with { Registering = _state.Registering.Add(serve.TaskType) };
        RegisterAsync(register).PipeTo(Self, success: reply => new Registered(agent, serve, reply));
    }

    private async Task<Reply<WorkerRegistered>> RegisterAsync(ToolCommands.Register register)
    {
        var registered = await _services.AskAsync<ActorKeys.Tools, ToolRegistered>(register, RegisterTimeout).ConfigureAwait(false);
        return registered.IsRefused ? registered.Refusal : new WorkerRegistered(new ToolId(registered.Value.ToolId), registered.Value.Audience);
    }

    private void OnRegistered(Registered registered)
    {
        var serve = registered.Serve;
        _state = _state with { Registering = _state.Registering.Remove(serve.TaskType) };
        if (registered.Reply.Value is not { } tool)
        {
            registered.Agent.Tell(registered.Reply.Refusal);

            // This registration may have prevented the withdrawal of an earlier one.
            ScheduleOrphanCheck();
            return;
        }

        // Waiting work was meant for the name's earlier provider.
        if (_providerTokens.TryGetValue(serve.TaskType, out var earlier) && earlier != serve.TokenId)
        {
            FailWaitingWork(serve.TaskType);
        }

        _providerTokens[serve.TaskType] = serve.TokenId;
        Timers.Cancel(serve.TaskType);
        Context.Watch(registered.Agent);
        _state = _state.AddWorker(new Worker(registered.Agent, serve.TaskType, serve.MaxConcurrency, serve.TokenId, serve.ConnectionId));
        _prices[serve.TaskType] = serve.Price;
        _audiences[serve.TaskType] = tool.Audience;

        // A subscription shows the task type to every neighbor.
        _publicTypes.Remove(serve.TaskType);
        if (tool.Audience.IsPublic)
        {
            _publicTypes.Add(serve.TaskType);
        }

        UpdateSubscriptions([serve.TaskType]);
        UpdateSlots();
        registered.Agent.Tell(tool);
        Resume(registered.Agent, serve);
        StartNext();
    }

    private void UpdateSubscriptions(IEnumerable<string> taskTypes)
    {
        foreach (var taskType in taskTypes.Where(type => !WorkerQueues.HoldsCalls(type)))
        {
            var topic = Topics.Tasks(taskType);
            var isWanted = _publicTypes.Contains(taskType) && !_offers.IsExhausted;
            _services.Registry.Get<ActorKeys.Gossip>().Tell(isWanted ? new GossipCommands.Subscribe(topic) : new GossipCommands.Unsubscribe(topic));
        }
    }

    /// <summary>
    /// Bids on a task offer if an agent is available and the offered budget covers the agent's price. To limit the number of bids, this peer bids only on a
    /// random fraction of such offers. That fraction is smaller when the offer's sender already knows many workers.
    /// </summary>
    private void OnOffer(GossipReceived message)
    {
        if (_offers.IsExhausted)
        {
            return;
        }

        var now = _services.Time.GetUtcNow();
        _offers = _offers.Add(now);
        if (_offers.IsExhausted)
        {
            UpdateSubscriptions(_publicTypes);
            Timers.StartSingleTimer(typeof(OfferBudgetRenewed), new OfferBudgetRenewed(), _offers.WindowEnd - now);
        }

        if (TaskOffers.Topic.GetRecord(message, now) is not { } offer || !_prices.TryGetValue(offer.TaskType, out var price))
        {
            return;
        }

        var caller = offer.Caller.ToString();
        var canServe = _services.Directory.IsInAudience(caller, Audience.Public) && _state.FindFreeWorker(offer.TaskType, Now) is not null;
        if (!canServe || !new ToolPrice(price).IsWithin(new ToolPrice(offer.Budget)))
        {
            return;
        }

        if (_random.NextDouble() < TaskOffers.GetBidProbability(offer.WorkerCount))
        {
            _network.BidAsync(offer, WorkerSelector.GetToolName(offer.TaskType), price).PipeTo(Self, success: () => new IgnoredReply());
        }
    }

    private void Report(WorkerCommands.ReportProgress report)
    {
        if (_state.Find(report.WorkId, report.TokenId) is not { } work)
        {
            Sender.Tell(NotFound(report.WorkId));
            return;
        }

        Sender.Tell(new WorkAcknowledged(report.WorkId));
        work.Request.OnProgress?.Invoke(report.Progress);
    }

    private void OnAwaited(WorkerCommands.Awaited task)
    {
        var earlier = _state.Subtasks;
        _state = _state.Apply(task);
        if (_state.Subtasks != earlier)
        {
            ScheduleProgress();
            StartNext();
        }
    }

    // A subtask has its own timeout, so its parent is not at a standstill.
    private void ReportAwaiting()
    {
        foreach (var work in _state.WorkItems.Values.Where(work => work.Session is { } session && _state.Subtasks.ContainsKey(session.SessionId)))
        {
            work.Request.OnProgress?.Invoke("waiting for a subtask");
        }

        ScheduleProgress();
    }

    private void ScheduleProgress()
    {
        if (!_state.Subtasks.IsEmpty && !Timers.IsTimerActive(typeof(ProgressDue)))
        {
            Timers.StartSingleTimer(typeof(ProgressDue), new ProgressDue(), TaskLimits.StandstillTimeout / 4);
        }
    }

    private void Assign(Reply<WorkerCommands.Assign> work)
    {
        if (work.Value is not { } assign)
        {
            Sender.Tell(new TaskDone(null, work.Refusal!.Message) { IsRejected = true });
        }
        else if (_state.WasCanceled(assign))
        {
            // A cancellation can arrive before its call.
            Sender.Tell(new TaskDone(null, ErrorText.Format(ErrorCodes.ToolFailed, "The task was canceled.")));
        }
        else if (_state.FindByCaller(assign.Peer, assign.WorkId) is not { } known)
        {
            _state = _state.WithWork(new Work($"new_{Guid.CreateVersion7():N}", assign, null, [Sender]) { IsRetry = WorkSessions.IsRetry(assign) });
            StartNext();
        }
        else if ((known.Request.TaskType, known.Request.Message.ToValue()) == (assign.TaskType, assign.Message.ToValue()))
        {
            _state = _state.WithWork(known.Join(assign, [Sender]));
        }
        else
        {
            Sender.Tell(new TaskDone(null, ErrorText.Format(ErrorCodes.Conflict, "You already submitted a different task with this id. Use a new id.")));
        }
    }

    private void UpdateSlots()
    {
        var now = Now;
        if (_state.FindNextProbeSlot(now) is { } due)
        {
            Timers.StartSingleTimer(typeof(ProbeSlotDue), new ProbeSlotDue(), due - now);
        }

        foreach (var (taskType, audience) in _audiences)
        {
            _slots.SetCapacity(WorkerQueues.GetToolName(taskType), _state.GetCapacity(taskType, now), audience);
        }
    }

    private void StartNext()
    {
        CheckDrains();
        while (_state.FindNextAssignment(Now) is var (work, worker))
        {
            _state = _state.Start(work, worker, Now);
            if (WorkerQueues.HoldsCalls(worker.TaskType))
            {
                var call = new CallAssigned(work.Id, work.Request.Message.ToValue(), work.Request.Peer, work.Request.Traceparent);
                worker.Agent.Tell(call with { OnBehalfOf = work.Request.OnBehalfOf });
                continue;
            }

            if (work.Session is { } session)
            {
                // The previous agent disconnected, so reuse its session.
                DispatchToAgent(work with { Agent = worker.Agent }, session);
                continue;
            }

            var price = _prices.GetValueOrDefault(work.Request.TaskType, Amount.Zero(Currency.Usdc));
            WorkSessions
                .BeginAsync(_services, _sessions, work.Request, work.Request.Peer == _network.LocalPeerId.ToString(), price)
                .PipeTo(Self, success: reply => new SessionBegun(work.Id, reply), failure: e => new SessionBegun(work.Id, ReportException(e)));
        }

        UpdateSlots();
    }

    private void OnSessionBegun(SessionBegun begun)
    {
        if (!_state.WorkItems.TryGetValue(begun.WorkId, out var work))
        {
            // The work was canceled while its session was starting.
            if (begun.Reply.Value is { IsDedicated: true } unused)
            {
                EndSession(unused.SessionId);
            }
        }
        else if (begun.Reply.Value is not { } session)
        {
            End(work, new TaskDone(null, begun.Reply.Refusal!.ToErrorText()));
        }
        else if (_state.WorkItems.TryGetValue(_state.GetAttemptId(session.WorkId), out var same))
        {
            // The caller lost its call and resubmitted a step that is still running.
            _state = _state.WithoutWork(work.Id).WithWork(same.Join(work.Request, work.Waiters));
        }
        else
        {
            // Replace the temporary id with the work id, which only the agent receives.
            var named = work with { Id = _state.GetAttemptId(session.WorkId), Session = session };
            _state = _state.WithoutWork(work.Id).WithWork(named);
            if (named.Agent is null)
            {
                StartNext();
            }
            else
            {
                DispatchToAgent(named, session);
            }
        }
    }

    private static void DispatchToAgent(Work work, WorkSession session) =>
        work.Agent!.Tell(
            new TaskAssigned(work.Id, work.Request.TaskType, work.Request.Message, session.SessionId)
            {
                Answers = work.Request.Answers,
                Lessons = work.Request.Lessons,
                Caller = work.Request.Peer,
                OnBehalfOf = work.Request.OnBehalfOf,
                Traceparent = work.Request.Traceparent,
            }
        );

    private void Complete(WorkerCommands.Complete complete)
    {
        if (_state.Find(complete.WorkId, complete.TokenId) is { } work)
        {
            // A result that cannot be delivered fails the call, so that the caller is refunded immediately.
            var done = new TaskDone(complete.Output, ReportFailure(work, complete))
            {
                Blocks = complete.Blocks,
                IsRejected = complete.IsRejected,
                RunId = work.FindRun(complete.Runs, _services.Directory),
                RelaysStranger = work.RelaysStranger && _services.Directory.IsTrusted(work.Request.Peer),
            };
            var undeliverable = done.Error is null ? AgentRunner.ToResult(done).Error : null;
            Sender.Tell(undeliverable is null ? new WorkAcknowledged(complete.WorkId) : ErrorText.Parse(undeliverable));
            _asked.Add(work.Id, work.Request, done.Output);
            _state = _state.Complete(work, done, Now);
            End(work, done);
        }
        else
        {
            Sender.Tell(NotFound(complete.WorkId));
        }
    }

    /// <summary>Logs a handler's exception, and returns the error that the caller may read.</summary>
    private string? ReportFailure(Work work, WorkerCommands.Complete complete)
    {
        if (complete is not { Error: { } error, Exception: { } thrown })
        {
            return complete.Error;
        }

        const int MaxIdLength = 200;
        var origin = WorkerInput.ParseOrigin(work.Request.Origin);
        var subject = origin is { Task: { } task } ? UntrustedText.ToLine($"{task}, step {origin.Step}", MaxIdLength) : "a call";

        var details = Redactor.Apply($"{thrown}\n{complete.Stack}".TrimEnd(), Audience.Private);
        _log.Warning("The handler of '{0}' failed in {1} ({2}): {3}", WorkerQueues.GetToolName(work.Request.TaskType), subject, work.Id, details);
        return _services.Directory.IsTrusted(work.Request.Peer)
            ? $"{error} {Redactor.Apply(thrown, Audience.Public)} (For the stack, run 'hyperspace logs' at the provider.)"
            : error;
    }

    /// <summary>Cancels a work item. The caller is charged if an agent has already started the work, unless a trusted caller replaced it.</summary>
    private void Cancel(WorkerCommands.Cancel cancel)
    {
        _state = _state.Cancel(cancel);
        if (_state.FindByCaller(cancel.Peer, cancel.WorkId) is not { } work)
        {
            return;
        }

        // Failing the call would restore the allowance for strangers, although the agent may have spent the price. A stranger claims an abandoned call.
        var isFree = work.Session is null || (cancel.IsReplaced && _services.Directory.IsTrusted(cancel.Peer));
        var error = isFree ? ErrorText.Format(ErrorCodes.ToolFailed, "The task was canceled.") : null;

        // A peer that stops also aborts its work, but the callers send that work again after the restart.
        if (work.Session is { IsDedicated: true } session && !_isStopping)
        {
            WorkSessions.CancelAsync(_services, session.SessionId).PipeTo(Self, success: _ => new IgnoredReply());
        }

        work.Agent?.Tell(new TaskCanceled(work.Id));
        _state = _state.WithNotified(work.Id);
        End(work, new TaskDone(null, error));
    }

    // After a restart of this peer, an agent can still be running a call of which this actor knows nothing.
    private void OnStepCanceled(StepCanceled step)
    {
        var unknown = step.WorkIds.Where(id => !_state.WorkItems.ContainsKey(id) && !_state.Completed.Contains(id) && !_state.Notified.Contains(id)).ToList();
        foreach (var worker in _state.Workers.Where(worker => worker.TaskType == step.TaskType))
        {
            unknown.ForEach(id => worker.Agent.Tell(new TaskCanceled(id)));
        }
    }

    private void End(Work work, TaskDone done)
    {
        _state = _state.WithoutWork(work.Id);
        UpdateSlots();
        work.Waiters.ForEach(waiting => waiting.Tell(done));
        if (work.Session is { IsDedicated: true } session)
        {
            EndSession(session.SessionId);
        }

        StartNext();
    }

    /// <summary>Ends a work session and cancels any tasks that the agent left running in it.</summary>
    private void EndSession(SessionId session)
    {
        _services.Registry.Get<TaskActorKeys.TaskLists>().Tell(new TaskListMessages.CancelAll(session), ActorRefs.NoSender);
        if (_sessions.TryEnd(session))
        {
            return;
        }

        _services
            .AskSessionAsync<SessionView>(new SessionCommands.End(session, null, SessionCommands.NoSteps) { Scope = ProjectScope.Unrestricted })
            .PipeTo(Self, success: _ => new IgnoredReply());
    }

    /// <summary>Removes an agent, and returns the task types that it served.</summary>
    private List<string> OnAgentDisconnected(IActorRef agent)
    {
        // A call may have had side effects, so it fails and is refunded instead of running elsewhere.
        foreach (var call in _state.WorkItems.Values.Where(work => agent.Equals(work.Agent) && WorkerQueues.HoldsCalls(work.Request.TaskType)))
        {
            _state = _state.WithoutWork(call.Id);
            call.Waiters.ForEach(waiting => waiting.Tell(new TaskDone(null, "The program that serves the tool disconnected during the call.")));
        }

        var types = _state.Workers.Where(w => w.Agent.Equals(agent)).Select(w => w.TaskType).ToList();
        _state = _state.RemoveAgent(agent);
        foreach (var taskType in types.Where(type => !_state.Workers.Exists(w => w.TaskType == type)))
        {
            Timers.StartSingleTimer(taskType, new ReconnectTimedOut(taskType), ReconnectTimeout);
        }

        StartNext();
        return types;
    }

    private void WithdrawOrphanedTools(ToolList list)
    {
        var taskTypes = list.Tools.Select(tool => WorkerQueues.ForTool(tool.Definition.Name));

        // A running timer means that the type's agent still has time to reconnect.
        foreach (var taskType in taskTypes.Where(type => !Timers.IsTimerActive(type)))
        {
            Forget(taskType);
        }
    }

    private void WithdrawTaskType(string taskType) => WithdrawAsync(taskType).PipeTo(Self, success: () => new IgnoredReply());

    /// <summary>Withdraws a type that no agent serves. The returned task ends when the registry has replied.</summary>
    private Task WithdrawAsync(string taskType)
    {
        if (!IsOrphaned(taskType))
        {
            return Task.CompletedTask;
        }

        var name = WorkerQueues.GetToolName(taskType);
        _log.Info("Withdrawing '{0}', because no connected program serves it.", name);
        Timers.StartSingleTimer(taskType, new ReconnectTimedOut(taskType), DepartureTimeout);

        _prices.Remove(taskType);
        _publicTypes.Remove(taskType);
        UpdateSubscriptions([taskType]);
        return _services.AskAsync<ActorKeys.Tools, ToolRegistered>(new ToolCommands.Unregister(name, Connected), RegisterTimeout);
    }

    // Until now, calls have waited for a new program, even if the last one withdrew the tool.
    private void Forget(string taskType)
    {
        if (!IsOrphaned(taskType))
        {
            return;
        }

        if (_prices.ContainsKey(taskType) || !_audiences.ContainsKey(taskType))
        {
            WithdrawTaskType(taskType);
        }

        Timers.Cancel(taskType);
        FailWaitingWork(taskType);
        _providerTokens.Remove(taskType);
        _audiences.Remove(taskType);
        _slots.Remove(WorkerQueues.GetToolName(taskType));
    }

    private void FailWaitingWork(string taskType)
    {
        foreach (var work in _state.WorkItems.Values.Where(w => w.Agent is null && w.Request.TaskType == taskType).ToList())
        {
            End(work, new TaskDone(null, ErrorText.Format(ErrorCodes.ToolFailed, "The agent that was running the task disconnected.")));
        }
    }

    // The caller can be a stranger, so the exception's text goes only to the log.
    private Refusal ReportException(Exception e)
    {
        _log.Error(e, "Could not begin the session of a task.");
        return new Refusal(ErrorCodes.Internal, "The worker's peer could not begin the task. The details are in its log.");
    }

    private static Refusal NotFound(string workId) =>
        new(ErrorCodes.NotFound, $"Task '{workId}' is not awaiting a result because it has completed or was canceled. Discard the result.");

    private sealed record Registered(IActorRef Agent, WorkerCommands.Serve Serve, Reply<WorkerRegistered> Reply);

    private sealed record StepCanceled(string TaskType, List<string> WorkIds);

    private sealed record SessionBegun(string WorkId, Reply<WorkSession> Reply);

    internal sealed record ReconnectTimedOut(string TaskType);

    private sealed record FindOrphanedTools;

    private sealed record OfferBudgetRenewed;

    private sealed record ProgressDue;

    private sealed record ProbeSlotDue;

    private sealed record IgnoredReply;
}
