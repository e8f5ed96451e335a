using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// The entity for one task type. It routes messages to its <see cref="TaskTypeChildren"/>, and stores no data itself. The children hold runs in memory, so the
/// entity stops when it is idle or when other task types need the memory (ADR-0026).
/// </summary>
internal sealed class TaskTypeActor : HandlerActor, IWithStash
{
    // The memory of four nearly empty actors.
    private const long BaseMemoryBytes = 64 * 1024;

    private static readonly Refusal ChildFailed = new(
        ErrorCodes.JournalFailed,
        "The learning service for this task type is restarting after a failure. Try again shortly."
    );
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);

    private readonly string _taskType;
    private readonly IActorRef _memoryBudget;
    private readonly TaskTypeChildren _children;
    private readonly ILoggingAdapter _log = Context.GetLogger();

    // Both are 0 until the runs are loaded.
    private long _bytes;
    private long _reportedBytes;

    public TaskTypeActor(string taskType, Func<IActorContext, TaskTypeChildren> startChildren, IActorRef memoryBudget, IReadOnlyActorRegistry registry)
    {
        _taskType = taskType;
        _memoryBudget = memoryBudget;
        _children = startChildren(Context);
        Context.SetReceiveTimeout(IdleTimeout);
        Receive<TaskTypeMessages.ResumeRuns>(_ => { });
        Receive<ITaskTypeMessage>(Route);
        Receive<TrajectoryMessages.WorkingSetChanged>(OnWorkingSetChanged);
        Receive<TrajectoryMessages.LocalRunRecorded>(_children.Contexts.Tell);
        Receive<TrajectoryMessages.TaskTypeUsed>(used =>
            registry
                .Get<LearningExtensions.FollowedTaskTypes>()
                .Tell(used.IsPublic ? new FollowMessages.AddFollowed(taskType) : new FollowMessages.AddPrivate(taskType))
        );
        Receive<Refusal>(refusal => _log.Warning("Journal write failed in a child actor of task type {0}: {1}", taskType, refusal.Message));
        Receive<MemoryBudgetActor.Evict>(_ => Passivate());
        Receive<ReceiveTimeout>(_ => Passivate());
        Receive<StopEntity>(_ => _children.Stop());
        Receive<Terminated>(OnChildStopped);
    }

    public IStash Stash { get; set; } = null!;

    // A failed child is not restarted on its own, because it would lack the messages that its siblings sent earlier.
    protected override SupervisorStrategy SupervisorStrategy() =>
        new OneForOneStrategy(exception =>
        {
            _log.Error(exception, "A child actor of task type {0} failed. The task type's actor will restart when it receives its next message.", _taskType);
            return Directive.Stop;
        });

    private void Route(ITaskTypeMessage request)
    {
        if (_bytes == 0 || _children.IsStopping)
        {
            Stash.Stash();
            return;
        }

        var child = request switch
        {
            TrajectoryCommands.Retract retract when TrajectoryRules.IsTrajectoryId(retract.Id) => _children.Runs,
            ILessonCommand or PlaybookMessages.WithdrawObsolete => _children.Playbook,
            TrajectoryCommands.GetPlaybook
            or TrajectoryCommands.GetContext
            or TrajectoryCommands.Curriculum
            or TrajectoryCommands.Record { ContextId: not null } => _children.Contexts,
            _ => _children.Runs,
        };
        child.Forward(request is TaskTypeMessages.CaughtUp caughtUp ? new TrajectoryMessages.Rank(caughtUp.Request) : request);
        ReportMemory();
    }

    private void OnWorkingSetChanged(TrajectoryMessages.WorkingSetChanged changed)
    {
        _children.Contexts.Tell(changed);
        _bytes = BaseMemoryBytes + changed.EstimatedBytes;

        // A report counts as a use, so other peers' runs cause one only if they add much memory.
        if (!_children.IsStopping && _bytes > _reportedBytes + (_reportedBytes / 8))
        {
            ReportMemory();
            Stash.UnstashAll();
        }
    }

    private void ReportMemory() => _memoryBudget.Tell(new MemoryBudgetActor.MemoryUsed(_reportedBytes = _bytes));

    private void Passivate()
    {
        if (!_children.IsStopping)
        {
            Context.Parent.Tell(new Passivate(StopEntity.Instance));
        }
    }

    private void OnChildStopped(Terminated terminated)
    {
        if (!_children.IsStopping)
        {
            Context.System.EventStream.Publish(new StoppedByJournal(Self, ChildFailed));
            Context.Stop(Self);
        }
        else if (_children.OnStopped(terminated.ActorRef))
        {
            // Return the messages that arrived during passivation to the shard, for delivery to the next incarnation.
            foreach (var request in Stash.ClearStash())
            {
                Context.Parent.Tell(request.Message, request.Sender);
            }

            Context.Stop(Self);
        }
    }
}
