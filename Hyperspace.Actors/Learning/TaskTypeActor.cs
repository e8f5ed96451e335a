using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// The entity for one task type. It routes messages to the task type's runs, playbook and contexts, subscribes to its topic, and stores no data itself. The
/// <see cref="TrajectoryExchangeActor"/> always runs. The memory-intensive children (<see cref="ActiveParts"/>) start with the first request and stop when
/// other task types need the memory (ADR-0026).
/// </summary>
internal sealed partial class TaskTypeActor : HandlerActor, IWithTimers, IWithStash
{
    // The memory of four nearly empty actors, two of which are persistent.
    private const long FixedBytes = 64 * 1024;

    // The ratio of an envelope's memory use to its size. The envelope's records are also held in memory, indexed by author and by subject.
    private const long TimesInMemory = 4;

    private static readonly Refusal PartFailed = new(ErrorCodes.JournalFailed, "The task type is restarting after a failure. Try again shortly.");
    private static readonly TimeSpan IdleTime = TimeSpan.FromMinutes(2);

    private readonly string _taskType;
    private readonly string _topic;
    private readonly LearningServices _services;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly AuthorRateLimiter _rate;
    private readonly IActorRef _exchange;
    private ActiveParts? _parts;
    private bool _stopping;
    private bool _activateAgain;
    private bool _deferredDelivered;
    private IReadOnlyList<SignedEnvelope>? _sharedOfPlaybook;
    private IReadOnlyList<SignedEnvelope>? _sharedOfContexts;
    private long _footprint;
    private long _sharedBytes;
    private long _reportedBytes;

    public TaskTypeActor(string taskType, LearningServices services, IReadOnlyActorRegistry registry)
    {
        _taskType = taskType;
        _topic = Topics.Trajectories(taskType);
        _services = services;
        _registry = registry;
        _rate = new AuthorRateLimiter(services.Options.MaxRecordsPerAuthorPerMinute, window: TimeSpan.FromMinutes(1), maxAuthors: 4_096);
        _exchange = Context.Watch(
            Context.ActorOf(
                ActorProps.Create(() =>
                    new TrajectoryExchangeActor(taskType, services.Trajectories, envelope => TrajectoryTopicValidator.Check(envelope, taskType) == null)
                ),
                "exchange"
            )
        );
        WhenPassivated();
    }

    public IStash Stash { get; set; } = null!;

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        Context.SetReceiveTimeout(IdleTime);
        RequestFollowStatus();
    }

    // A failed child is not restarted on its own, because it would lack the messages that its siblings sent earlier.
    protected override SupervisorStrategy SupervisorStrategy() =>
        new OneForOneStrategy(exception =>
        {
            _log.Error(exception, "A child actor of task type {0} failed. The task type will restart with its next message.", _taskType);
            return Directive.Stop;
        });

    private void WhenPassivated()
    {
        InEveryState();
        Receive<ITaskTypeMessage>(_ =>
        {
            Stash.Stash();
            Activate();
        });
    }

    /// <summary>Stashes requests until the runs are loaded and the playbook has ingested the deferred envelopes.</summary>
    private void InTransition()
    {
        InEveryState();
        Receive<ITaskTypeMessage>(_ => Stash.Stash());
    }

    private void WhenActive()
    {
        InEveryState();
        Receive<TrajectoryCommands.Record>(record => ForwardTo(record.ContextId is null ? _parts!.Runs : _parts!.Contexts, record));
        Receive<TrajectoryCommands.Query>(query => ForwardTo(_parts!.Runs, query));
        Receive<TrajectoryCommands.Curriculum>(ask => ForwardTo(_parts!.Contexts, ask));
        Receive<TrajectoryCommands.Reflect>(reflect => ForwardTo(_parts!.Playbook, reflect));
        Receive<TrajectoryCommands.GetPlaybook>(get => ForwardTo(_parts!.Playbook, get));
        Receive<TrajectoryCommands.GetContext>(OnGetContext);
    }

    /// <summary>Registers the handlers that apply in every state: messages that do not need the active children, and messages from those children.</summary>
    private void InEveryState()
    {
        Receive<TrajectoryCommands.Preview>(preview =>
            Sender.Tell(
                (object?)
                    TrajectoryWire.Preview(
                        preview.Run,
                        _services.Trajectories.Identity.PeerId.ToString(),
                        _services.Trajectories.Time.GetUtcNow(),
                        out var refusal
                    )
                    ?? refusal!
            )
        );
        Receive<TrajectoryCommands.Get>(_exchange.Forward);
        Receive<TaskTypeMessages.Compare>(compare => _exchange.Forward(new TrajectoryMessages.Compare(compare.Request)));
        Receive<TrajectoryMessages.ExperienceChanged>(OnExperienceChanged);
        Receive<TrajectoryMessages.OwnRunKept>(kept => _parts?.Contexts.Tell(kept));
        Receive<TrajectoryMessages.OwnRunReflected>(reflected =>
        {
            _parts?.Contexts.Tell(reflected);
            _parts?.Runs.Tell(reflected);
        });
        Receive<TaskTypeMessages.ResumeRuns>(_ => Activate());
        Receive<TrajectoryMessages.SharedEnvelopesChanged>(OnSharedEnvelopesChanged);
        Receive<TrajectoryMessages.RunsStored>(stored =>
        {
            if (_parts is { IsStopping: false })
            {
                _parts.Runs.Tell(stored);
            }
        });
        Receive<TrajectoryMessages.ReceivedEnvelopes>(Ingest);
        Receive<TrajectoryMessages.ActivationRequested>(_ =>
        {
            _activateAgain = _parts is { IsStopping: true };
            Activate();
        });
        Receive<TrajectoryMessages.DeferredDelivered>(_ =>
        {
            _deferredDelivered = true;
            BecomeActiveWhenReady();
        });
        Gossip();
        Following();
        Passivation();
    }

    private void ForwardTo(IActorRef part, object question)
    {
        part.Forward(question);
        ReportMemory(used: true);
    }

    private void OnExperienceChanged(TrajectoryMessages.ExperienceChanged changed)
    {
        _parts!.Playbook.Tell(changed);
        _parts.Contexts.Tell(changed);
        var first = _footprint == 0;
        _footprint = FixedBytes + changed.Footprint;
        ReportMemory(used: false);
        if (first)
        {
            BecomeActiveWhenReady();
        }
    }

    private void BecomeActiveWhenReady()
    {
        if (_deferredDelivered && _footprint > 0 && !_parts!.IsStopping)
        {
            // Report usage first, so that the task type is not evicted before it answers the request that activated it.
            ReportMemory(used: true);
            Become(WhenActive);
            Stash.UnstashAll();
        }
    }

    private void OnSharedEnvelopesChanged(TrajectoryMessages.SharedEnvelopesChanged also)
    {
        (_sharedOfPlaybook, _sharedOfContexts) = Sender.Equals(_parts!.Playbook) ? (also.Envelopes, _sharedOfContexts) : (_sharedOfPlaybook, also.Envelopes);
        if (_sharedOfPlaybook is not null && _sharedOfContexts is not null)
        {
            IReadOnlyList<SignedEnvelope> all = [.. _sharedOfPlaybook, .. _sharedOfContexts];
            _exchange.Tell(new TrajectoryMessages.SharedEnvelopesChanged(all));
            _sharedBytes = TimesInMemory * all.Sum(envelope => (long)envelope.Bytes.Length);
            ReportMemory(used: false);
        }
    }

    /// <summary>
    /// Passes received envelopes other than runs to the child that persists them. While the task type is passivated, the exchange actor buffers them instead.
    /// </summary>
    private void Ingest(TrajectoryMessages.ReceivedEnvelopes received)
    {
        if (_parts is { IsStopping: false })
        {
            _parts.RecipientOf(received.Envelopes[0].Type).Tell(new TaskTypeMessages.Ingest(received.Envelopes, received.ReplyTo));
        }
        else
        {
            _exchange.Tell(new TrajectoryMessages.Defer(received));
        }
    }

    private void Activate()
    {
        if (_parts is null && !_stopping)
        {
            _parts = new ActiveParts(Context, _taskType, _services, _registry);
            _deferredDelivered = false;
            _exchange.Tell(new TrajectoryMessages.DeliverDeferred());
            Become(InTransition);
        }
    }

    private void Passivate()
    {
        AnswerContexts();
        _parts!.Stop();
        Become(InTransition);
    }

    private void Passivation()
    {
        Receive<MemoryBudgetActor.Evict>(_ =>
        {
            if (_parts is not { IsStopping: false })
            {
                return;
            }

            // Stay active if this is a duplicate eviction request or if context requests are waiting for neighbors.
            if (_reportedBytes == 0 || _contexts.Count > 0)
            {
                ReportMemory(used: true);
            }
            else if (_following)
            {
                Passivate();
            }
            else
            {
                Context.Parent.Tell(new Passivate(StopEntity.Instance));
            }
        });
        Receive<ReceiveTimeout>(_ => Context.Parent.Tell(new Passivate(StopEntity.Instance)));
        Receive<StopEntity>(_ =>
        {
            _stopping = true;
            if (_parts is null)
            {
                Context.Stop(Self);
            }
            else
            {
                Passivate();
            }
        });
        Receive<Terminated>(ended =>
        {
            if (_parts is not { IsStopping: true } || ended.ActorRef.Equals(_exchange))
            {
                Context.System.EventStream.Publish(new StoppedByJournal(Self, PartFailed));
                _followers.ForEach(follower => follower.Tell(PartFailed));
                _contexts.ForEach(waiting => waiting.ReplyTo.Tell(PartFailed));
                Context.Stop(Self);
            }
            else if (_parts.OnStopped(ended.ActorRef))
            {
                OnPassivated();
            }
        });
    }

    private void OnPassivated()
    {
        (_parts, _sharedOfPlaybook, _sharedOfContexts) = (null, null, null);
        (_footprint, _sharedBytes, _reportedBytes) = (0, 0, 0);
        if (_stopping)
        {
            // Return the messages that arrived during passivation to the shard, for delivery to the next incarnation.
            foreach (var question in Stash.ClearStash())
            {
                Context.Parent.Tell(question.Message, question.Sender);
            }

            Context.Stop(Self);
            return;
        }

        _exchange.Tell(new TrajectoryMessages.Passivated());
        _services.MemoryBudget.Tell(new MemoryBudgetActor.Freed());
        Become(WhenPassivated);
        Stash.UnstashAll();
        if (_activateAgain)
        {
            _activateAgain = false;
            Activate();
        }
    }

    /// <summary>Reports memory usage to the memory budget. Receiving records does not count as use, so a task type without requests is evicted first.</summary>
    private void ReportMemory(bool used)
    {
        var bytes = _footprint + _sharedBytes;
        if (used || (_reportedBytes > 0 && bytes > _reportedBytes + (_reportedBytes / 8)))
        {
            _reportedBytes = bytes;
            _services.MemoryBudget.Tell(new MemoryBudgetActor.Used(bytes));
        }
    }
}
