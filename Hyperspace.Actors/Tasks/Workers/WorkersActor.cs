using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Replication;
using Hyperspace.Actors.Tasks.Routing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tasks.Workers;

/// <summary>
/// Manages the local agents that execute tasks. Each served task type is registered as a tool of this peer, so other peers discover, pay and rate it like any
/// other tool. An agent that disconnects has one minute to reconnect and resume its tasks.
/// </summary>
internal sealed class WorkersActor : HandlerActor, IWithTimers
{
    private const int MaxAtOnce = 100;
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan RegisterTimeout = TimeSpan.FromSeconds(20);
    private readonly TaskServices _services;
    private readonly TaskNetwork _network;
    private readonly Random _random;
    private readonly AuthorRateLimiter _offers = new(perWindow: 60, window: TimeSpan.FromMinutes(1), maxAuthors: 1024);
    private readonly Dictionary<string, Amount> _prices = new(StringComparer.Ordinal);
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private WorkersState _state = new();

    public WorkersActor(TaskServices services, TaskNetwork network, Random random)
    {
        (_services, _network, _random) = (services, network, random);
        Receive<WorkerCommands.Serve>(Serve);
        Receive<Registered>(OnRegistered);
        Receive<WorkerCommands.CheckAvailability>(ask => Sender.Tell(_state.WhyBusy(ask.TaskType) ?? (object)new WorkerAvailable(ask.TaskType)));
        Receive<WorkerCommands.Assign>(Assign);
        Receive<WorkerCommands.Cancel>(cancel =>
        {
            _state = _state.Cancel(cancel);
            Cancel(_state.FindAsked(cancel.Peer, cancel.WorkId));
        });
        Receive<WorkerCommands.ReportProgress>(Report);
        Receive<GossipReceived>(Answer);
        Receive<GossipSubscribed>(_ => { });
        Receive<WorkerCommands.Complete>(Complete);
        Receive<SessionBegun>(OnSessionBegun);
        Receive<Terminated>(gone => Lose(gone.ActorRef));
        Receive<LeaseExpired>(over => EndLease(over.TaskType));
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult(null)));
        Receive<FindLeft>(_ =>
        {
            _services.AskAsync<ActorKeys.Tools>(new ToolCommands.List(), RegisterTimeout).PipeTo(Self);
        });
        Receive<ToolList>(WithdrawLeft);
        Receive<Refusal>(refusal => _log.Warning("Could not check for tools of disconnected agents: {0}", refusal.Message));
        Receive<Forgotten>(_ => { });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    // Withdraw the tools of agents that do not reconnect after a restart.
    protected override void PreStart() => Timers.StartSingleTimer(nameof(FindLeft), new FindLeft(), Lease);

    private void Serve(WorkerCommands.Serve serve)
    {
        if (!TaskTypes.IsTaskType(serve.TaskType))
        {
            Sender.Tell(TaskTypes.CreateRefusal());
            return;
        }

        if (serve.MaxConcurrency is < 1 or > MaxAtOnce)
        {
            Sender.Tell(new Refusal(ErrorCodes.InvalidParams, $"Invalid number of concurrent tasks: expected 1 to {MaxAtOnce}, but got {serve.MaxConcurrency}."));
            return;
        }

        var (agent, name) = (Sender, WorkerSearch.NameOf(serve.TaskType));
        var definition = new ToolDefinition(name, serve.Description, [WorkerSearch.AgentTag, name], WorkerInput.Schema, serve.Price);
        var register = new ToolCommands.Register(definition, new ToolProvider("agent", new JsonObject { ["taskType"] = serve.TaskType }.ToJsonString()))
        {
            IsPriceOmitted = serve.IsPriceOmitted,
        };
        _services.AskAsync<ActorKeys.Tools>(register, RegisterTimeout).PipeTo(Self, success: answer => new Registered(agent, serve, answer));
    }

    private void OnRegistered(Registered registered)
    {
        if (registered.Answer is not ToolRegistered tool)
        {
            registered.Agent.Tell(registered.Answer);
            return;
        }

        var serve = registered.Serve;
        Timers.Cancel(serve.TaskType);
        Context.Watch(registered.Agent);
        _state = _state.Serve(new Worker(registered.Agent, serve.TaskType, serve.MaxConcurrency));
        _prices[serve.TaskType] = serve.Price;
        _services.Registry.Get<ActorKeys.Gossip>().Tell(new GossipCommands.Subscribe(Topics.Tasks(serve.TaskType)));
        registered.Agent.Tell(new WorkerRegistered(new ToolId(tool.ToolId)));
        StartNext();
    }

    /// <summary>
    /// Bids on an offer if an agent is free and the offer covers its price. The bid is sent with a probability derived from the caller's worker count.
    /// </summary>
    private void Answer(GossipReceived message)
    {
        var now = _services.Time.GetUtcNow();
        if (
            TaskOffers.Topic.GetRecord(message, now) is { } offer
            && _offers.TryAcquire(offer.Asker.ToString(), now)
            && _state.WhyBusy(offer.TaskType) is null
            && _prices.TryGetValue(offer.TaskType, out var price)
            && new ToolPrice(price).IsWithin(new ToolPrice(offer.Budget))
            && _random.NextDouble() < TaskOffers.ChanceOf(offer.Able)
        )
        {
            _network.BidAsync(offer, WorkerSearch.NameOf(offer.TaskType), price).PipeTo(Self, success: () => new Forgotten());
        }
    }

    private void Report(WorkerCommands.ReportProgress report)
    {
        if (!_state.Works.TryGetValue(report.WorkId, out var work))
        {
            Sender.Tell(NotFound(report.WorkId));
            return;
        }

        Sender.Tell(new WorkAcknowledged(report.WorkId));
        if (WorkerInput.OriginOf(work.Asked.Origin) is { Task: { } task, Step: { } step } && PeerId.TryParse(work.Asked.Peer, out var asker))
        {
            if (asker == _network.Self)
            {
                var progressed = new TaskMessages.Progressed(new TaskId(task), step, work.Asked.Peer, report.Progress);
                _services.Registry.Get<ActorKeys.Tasks>().Tell(progressed, ActorRefs.NoSender);
            }
            else
            {
                _network.ReportAsync(asker, task, step, report.Progress).PipeTo(Self, success: () => new Forgotten());
            }
        }
    }

    private void Assign(WorkerCommands.Assign assign)
    {
        if (_state.WasCanceled(assign))
        {
            // A cancellation can arrive before its call.
            Sender.Tell(new TaskDone(null, $"{ErrorCodes.ToolFailed}: The task was canceled."));
        }
        else if (_state.FindAsked(assign.Peer, assign.WorkId) is not { } known)
        {
            _state = _state.With(new Work($"new_{Guid.CreateVersion7():N}", assign, null, [Sender]));
            StartNext();
        }
        else if ((known.Asked.TaskType, known.Asked.Message, known.Asked.Data) == (assign.TaskType, assign.Message, assign.Data))
        {
            _state = _state.With(known with { Waiting = known.Waiting.Add(Sender) });
        }
        else
        {
            Sender.Tell(new TaskDone(null, $"{ErrorCodes.Conflict}: You already submitted a different task with this id. Use a new id."));
        }
    }

    private void StartNext()
    {
        while (_state.Next() is var (work, worker))
        {
            _state = _state.With(work with { Agent = worker.Agent });
            if (work.Session is { } session)
            {
                // The previous agent disconnected, so reuse its session.
                Bring(work with { Agent = worker.Agent }, session);
                continue;
            }

            var price = _prices.GetValueOrDefault(work.Asked.TaskType, Amount.Zero(Currency.Usdc));
            WorkSessions
                .BeginAsync(_services, work.Asked, work.Asked.Peer == _network.Self.ToString(), price)
                .PipeTo(
                    Self,
                    success: answer => new SessionBegun(work.Id, answer),
                    failure: e => new SessionBegun(work.Id, new Refusal(ErrorCodes.Internal, e.Message))
                );
        }
    }

    private void OnSessionBegun(SessionBegun begun)
    {
        if (!_state.Works.TryGetValue(begun.WorkId, out var work))
        {
            // The work was canceled while its session was starting.
            if (begun.Answer is WorkSession { IsOwn: true } unused)
            {
                EndSession(unused.SessionId);
            }
        }
        else if (begun.Answer is not WorkSession session)
        {
            var refusal = (Refusal)begun.Answer;
            End(work, new TaskDone(null, $"{refusal.Code}: {refusal.Message}"));
        }
        else if (_state.Works.TryGetValue(session.WorkId, out var same))
        {
            // The caller lost its call and resubmitted a step that is still running.
            _state = _state.Without(work.Id).With(same with { Waiting = same.Waiting.AddRange(work.Waiting) });
        }
        else
        {
            // Replace the temporary id with the work id, which only the agent receives.
            var named = work with { Id = session.WorkId, Session = session };
            _state = _state.Without(work.Id).With(named);
            if (named.Agent is null)
            {
                StartNext();
            }
            else
            {
                Bring(named, session);
            }
        }
    }

    private static void Bring(Work work, WorkSession session) =>
        work.Agent!.Tell(
            new TaskAssigned(work.Id, work.Asked.TaskType, work.Asked.Message, work.Asked.Data, session.SessionId) { Traceparent = work.Asked.Traceparent }
        );

    private void Complete(WorkerCommands.Complete complete)
    {
        if (_state.Works.TryGetValue(complete.WorkId, out var work))
        {
            Sender.Tell(new WorkAcknowledged(complete.WorkId));
            End(work, new TaskDone(complete.Output, complete.Error));
        }
        else
        {
            Sender.Tell(NotFound(complete.WorkId));
        }
    }

    /// <summary>Cancels a work item. Work that an agent has started is charged, and work that has not started is refunded.</summary>
    private void Cancel(Work? work)
    {
        if (work is not null)
        {
            work.Agent?.Tell(new TaskCanceled(work.Id));
            End(work, new TaskDone(null, work.Session is null ? $"{ErrorCodes.ToolFailed}: The task was canceled." : null));
        }
    }

    private void End(Work work, TaskDone done)
    {
        _state = _state.Without(work.Id);
        work.Waiting.ForEach(waiting => waiting.Tell(done));
        if (work.Session is { IsOwn: true } session)
        {
            EndSession(session.SessionId);
        }

        StartNext();
    }

    /// <summary>Ends a work session and cancels any tasks that the agent left running in it.</summary>
    private void EndSession(SessionId session)
    {
        _services.Registry.Get<TasksExtensions.TaskLists>().Tell(new TaskListMessages.CancelAll(session), ActorRefs.NoSender);
        _services.AskSessionAsync(new SessionCommands.End(session, null)).PipeTo(Self, success: _ => new Forgotten());
    }

    private void Lose(IActorRef agent)
    {
        var types = _state.Workers.Where(w => w.Agent.Equals(agent)).Select(w => w.TaskType).ToList();
        _state = _state.Lose(agent);
        foreach (var taskType in types.Where(type => !_state.Workers.Exists(w => w.TaskType == type)))
        {
            Timers.StartSingleTimer(taskType, new LeaseExpired(taskType), Lease);
        }

        StartNext();
    }

    private void WithdrawLeft(ToolList list)
    {
        var served = _state.Workers.Select(w => WorkerSearch.NameOf(w.TaskType)).ToHashSet();
        foreach (
            var name in list
                .Tools.Select(t => t.Definition.Name)
                .Where(n => n.StartsWith(WorkerSearch.NamePrefix, StringComparison.Ordinal) && !served.Contains(n))
        )
        {
            EndLease(name[WorkerSearch.NamePrefix.Length..]);
        }
    }

    private void EndLease(string taskType)
    {
        _log.Info("No agent is serving task type '{0}'; withdrawing its tool.", taskType);
        foreach (var work in _state.Works.Values.Where(w => w.Agent is null && w.Asked.TaskType == taskType).ToList())
        {
            End(work, new TaskDone(null, $"{ErrorCodes.ToolFailed}: The agent that was running the task disconnected."));
        }

        _services
            .AskAsync<ActorKeys.Tools>(new ToolCommands.Unregister(WorkerSearch.NameOf(taskType)), RegisterTimeout)
            .PipeTo(Self, success: _ => new Forgotten());
        _services.Registry.Get<ActorKeys.Gossip>().Tell(new GossipCommands.Unsubscribe(Topics.Tasks(taskType)));
    }

    private static Refusal NotFound(string workId) =>
        new(ErrorCodes.NotFound, $"Task '{workId}' is not awaiting a result because it has completed or was canceled. Discard the result.");

    private sealed record Registered(IActorRef Agent, WorkerCommands.Serve Serve, object Answer);

    private sealed record SessionBegun(string WorkId, object Answer);

    private sealed record LeaseExpired(string TaskType);

    private sealed record FindLeft;

    private sealed record Forgotten;
}
