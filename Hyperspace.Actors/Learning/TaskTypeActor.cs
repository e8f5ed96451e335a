using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Exchange;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// The entity for one task type. It routes messages to its child actors, but stores no data itself. The
/// children (<see cref="TaskTypeChildren"/>) use a lot of memory. They are therefore started
/// only when a request arrives, and are stopped when other task types need the memory (ADR-0026).
/// </summary>
internal sealed class TaskTypeActor : HandlerActor, IWithStash
{
    // The memory of four nearly empty actors, two of which are persistent.
    private const long BaseMemoryBytes = 64 * 1024;

    // The ratio of an envelope's memory use to its size. The envelope's records are also held in memory, indexed by author and by subject.
    private const long EnvelopeMemoryFactor = 4;

    private static readonly Refusal ChildFailed = new(
        ErrorCodes.JournalFailed,
        "The learning service for this task type is restarting after a failure. Try again shortly."
    );
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);

    private readonly string _taskType;
    private readonly LearningServices _services;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private TaskTypeChildren? _children;
    private bool _isStopping;
    private IReadOnlyList<SignedEnvelope>? _playbookEnvelopes;
    private long _footprint;
    private long _sharedBytes;
    private long _reportedBytes;

    public TaskTypeActor(string taskType, LearningServices services, IReadOnlyActorRegistry registry)
    {
        _taskType = taskType;
        _services = services;
        _registry = registry;
        WhenPassivated();
    }

    public IStash Stash { get; set; } = null!;

    protected override void PreStart()
    {
        Context.SetReceiveTimeout(IdleTimeout);
    }

    // A failed child is not restarted on its own, because it would lack the messages that its siblings sent earlier.
    protected override SupervisorStrategy SupervisorStrategy() =>
        new OneForOneStrategy(exception =>
        {
            _log.Error(exception, "A child actor of task type {0} failed. The task type's actor will restart when it receives its next message.", _taskType);
            return Directive.Stop;
        });

    private void WhenPassivated()
    {
        RegisterCommonHandlers();
        Receive<ITaskTypeMessage>(_ =>
        {
            Stash.Stash();
            Activate();
        });
    }

    /// <summary>
    /// The actor's behavior while its children are starting or stopping. Requests are stashed until the runs are loaded and all records received in the
    /// meantime have been applied to the playbook.
    /// </summary>
    private void InTransition()
    {
        RegisterCommonHandlers();
        Receive<ITaskTypeMessage>(_ => Stash.Stash());
    }

    private void WhenActive()
    {
        RegisterCommonHandlers();
        Receive<TrajectoryCommands.Record>(record => ForwardTo(record.ContextId is null ? _children!.Runs : _children!.Contexts, record));
        Receive<TrajectoryCommands.Query>(query => ForwardTo(_children!.Runs, query));
        Receive<TrajectoryCommands.Curriculum>(ask => ForwardTo(_children!.Contexts, ask));
        Receive<TrajectoryCommands.Reflect>(reflect => ForwardTo(_children!.Playbook, reflect));
        Receive<ILessonCommand>(command => ForwardTo(_children!.Playbook, command));
        Receive<TrajectoryCommands.GetPlaybook>(get => ForwardTo(_children!.Playbook, get));
        Receive<TrajectoryCommands.GetContext>(get => ForwardTo(_children!.Contexts, get));
        Receive<TaskTypeMessages.CaughtUp>(caughtUp => ForwardTo(_children!.Runs, new TrajectoryMessages.Rank(caughtUp.Request)));
        Receive<TrajectoryCommands.Retract>(retract => ForwardTo(TrajectoryRules.IsTrajectoryId(retract.Id) ? _children!.Runs : _children!.Playbook, retract));
        Receive<TaskTypeMessages.GetCatalogEntries>(_ => _children!.Runs.Forward(new TrajectoryMessages.BuildCatalogEntries()));
        Receive<TaskTypeMessages.CircleRecordsReceived>(received => _children!.Playbook.Tell(new TaskTypeMessages.Ingest(received.Envelopes, Sender)));
        Receive<TrajectoryCommands.Get>(get => ForwardTo(_children!.Runs, get));
    }

    /// <summary>
    /// Registers the handlers that apply in every state. They handle messages from the child actors, and requests that can be answered without starting more
    /// children.
    /// </summary>
    private void RegisterCommonHandlers()
    {
        Receive<TrajectoryCommands.Preview>(preview =>
            Sender.Tell(
                (object?)
                    TrajectoryMapper.Preview(
                        preview.Run,
                        _services.Trajectories.Access,
                        _services.Trajectories.Identity.PeerId.ToString(),
                        _services.Trajectories.Time.GetUtcNow(),
                        out var refusal
                    )
                    ?? refusal!
            )
        );
        Receive<TrajectoryMessages.WorkingSetChanged>(OnExperienceChanged);
        Receive<TrajectoryMessages.LocalRunRecorded>(kept => _children?.Contexts.Tell(kept));
        Receive<TrajectoryMessages.LocalRunReflected>(reflected =>
        {
            _children?.Contexts.Tell(reflected);
            _children?.Runs.Tell(reflected);
        });
        Receive<TaskTypeMessages.ResumeRuns>(_ => Activate());
        Receive<TrajectoryMessages.SharedEnvelopesChanged>(OnSharedEnvelopesChanged);
        Receive<TrajectoryMessages.BuildCatalogEntries>(build => _children!.Playbook.Forward(build));
        Receive<TrajectoryMessages.Publish>(publish =>
            _ =
                publish.Envelope.Audience.IsPublic ? _services.Trajectories.Exchange.Records.PublishAsync(publish.Envelope)
                : publish.Envelope.Audience.IsPrivate ? Task.CompletedTask
                : _services.Trajectories.Access.Circles.PublishAsync(publish.Envelope)
        );
        Receive<TrajectoryMessages.TaskTypeUsed>(used =>
            _registry
                .Get<LearningExtensions.FollowedTaskTypes>()
                .Tell(used.IsPublic ? new FollowMessages.AddFollowed(_taskType) : new FollowMessages.AddPrivate(_taskType))
        );
        Receive<Refusal>(refusal => _log.Warning("Journal write failed in a child actor of task type {0}: {1}", _taskType, refusal.Message));
        RegisterPassivationHandlers();
    }

    private void ForwardTo(IActorRef child, object request)
    {
        child.Forward(request);
        ReportMemory(used: true);
    }

    private void OnExperienceChanged(TrajectoryMessages.WorkingSetChanged changed)
    {
        _children!.Playbook.Tell(changed);
        _children.Contexts.Tell(changed);
        var first = _footprint == 0;
        _footprint = BaseMemoryBytes + changed.EstimatedBytes;
        ReportMemory(used: false);
        if (first)
        {
            BecomeActiveWhenReady();
        }
    }

    private void BecomeActiveWhenReady()
    {
        if (_footprint > 0 && !_children!.IsStopping)
        {
            // Report usage first, so that the task type is not evicted before it answers the request that activated it.
            ReportMemory(used: true);
            Become(WhenActive);
            Stash.UnstashAll();
        }
    }

    private void OnSharedEnvelopesChanged(TrajectoryMessages.SharedEnvelopesChanged changed)
    {
        _playbookEnvelopes = changed.Envelopes;
        _sharedBytes = EnvelopeMemoryFactor * changed.Envelopes.Sum(envelope => (long)envelope.Bytes.Length);
        ReportMemory(used: false);
    }

    private void Activate()
    {
        if (_children is null && !_isStopping)
        {
            _children = new TaskTypeChildren(Context, _taskType, _services, _registry);
            Become(InTransition);
        }
    }

    private void Passivate()
    {
        _children!.Stop();
        Become(InTransition);
    }

    private void RegisterPassivationHandlers()
    {
        Receive<MemoryBudgetActor.Evict>(_ =>
        {
            if (_children is not { IsStopping: false })
            {
                return;
            }

            // Stay active if this is a duplicate eviction request.
            if (_reportedBytes == 0)
            {
                ReportMemory(used: true);
            }
            else
            {
                Context.Parent.Tell(new Passivate(StopEntity.Instance));
            }
        });
        Receive<ReceiveTimeout>(_ => Context.Parent.Tell(new Passivate(StopEntity.Instance)));
        Receive<StopEntity>(_ =>
        {
            _isStopping = true;
            if (_children is null)
            {
                Context.Stop(Self);
            }
            else
            {
                Passivate();
            }
        });
        Receive<Terminated>(terminated =>
        {
            if (_children is not { IsStopping: true })
            {
                Context.System.EventStream.Publish(new StoppedByJournal(Self, ChildFailed));
                Context.Stop(Self);
            }
            else if (_children.OnStopped(terminated.ActorRef))
            {
                OnPassivated();
            }
        });
    }

    private void OnPassivated()
    {
        // Strangers' lessons were held only in memory.
        if (_playbookEnvelopes?.Any(_services.Trajectories.Access.IsFromStranger) == true)
        {
            _services.Trajectories.Exchange.Invalidate(TaskTypeRecords.Kind, _taskType);
        }

        (_children, _playbookEnvelopes) = (null, null);
        (_footprint, _sharedBytes, _reportedBytes) = (0, 0, 0);
        if (_isStopping)
        {
            // Return the messages that arrived during passivation to the shard, for delivery to the next incarnation.
            foreach (var request in Stash.ClearStash())
            {
                Context.Parent.Tell(request.Message, request.Sender);
            }

            Context.Stop(Self);
            return;
        }

        _services.MemoryBudget.Tell(new MemoryBudgetActor.MemoryFreed());
        Become(WhenPassivated);
        Stash.UnstashAll();
    }

    /// <summary>
    /// Reports this task type's memory usage to the actor that enforces the memory limit. A task type counts as recently used when it gets a request, but not
    /// when it receives records from other peers. Task types that get no requests are therefore unloaded first.
    /// </summary>
    private void ReportMemory(bool used)
    {
        var bytes = _footprint + _sharedBytes;
        if (used || (_reportedBytes > 0 && bytes > _reportedBytes + (_reportedBytes / 8)))
        {
            _reportedBytes = bytes;
            _services.MemoryBudget.Tell(new MemoryBudgetActor.MemoryUsed(bytes));
        }
    }
}
