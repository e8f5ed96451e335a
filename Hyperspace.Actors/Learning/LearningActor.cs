using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Delivery.Contexts;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// Routes each learning message to the actor for the message's task type. The task type's name is validated first, because it becomes part of an entity id and
/// a gossip topic. This actor also starts the list of followed task types. After a crash, it resumes the
/// processing of recorded runs.
/// </summary>
internal sealed class LearningActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan StartInterval = TimeSpan.FromMinutes(1);

    // Gives cluster sharding time to initialize. A message that is still buffered by sharding when the peer stops early would log a warning.
    private static readonly TimeSpan StartDelay = TimeSpan.FromSeconds(3);

    private readonly IActorRef _runs;
    private readonly IActorRef _curators;
    private readonly IActorRef _followed;
    private readonly RunContexts _contexts;
    private readonly PublicExchange _exchange;
    private readonly TrajectoryStore _store;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly LearningAccess _access;
    private readonly LessonView _lessons;
    private IDisposable? _lessonSubscription;
    private IDisposable? _runSubscription;

    public LearningActor(
        IReadOnlyActorRegistry registry,
        IActorRef reflector,
        TrajectoryServices services,
        LessonView lessonView,
        RunEntries runEntries,
        PlaybookInventory playbooks,
        RunContexts contexts
    )
    {
        _runs = registry.Get<LearningExtensions.RunRegion>();
        _curators = registry.Get<LearningExtensions.CuratorRegion>();
        _followed = registry.Get<LearningExtensions.FollowedTaskTypes>();
        _contexts = contexts;
        _exchange = services.Exchange;
        _store = services.Store;
        _access = services.Access;
        _lessons = lessonView;
        Receive<ITaskTypeMessage>(message =>
        {
            if (!TrajectoryRules.IsTaskType(message.TaskType))
            {
                Sender.Tell(TrajectoryRules.InvalidTaskType());
            }
            else if (message is TrajectoryCommands.Preview preview)
            {
                var self = services.Identity.PeerId.ToString();
                var now = services.Time.GetUtcNow();
                Sender.Tell(TrajectoryMapper.Preview(preview.Run, _access, self, now).ToMessage());
            }
            else if (message is TrajectoryCommands.Reflect lessons && TrajectoryReference.FindId(lessons.Execution) is { } runId)
            {
                CheckAudience(runId, lessons.Audience, lessons.Scope, audience => lessons with { Audience = audience });
            }
            else if (message is LessonCommands.Add { Replaces: null } add && TrajectoryRules.IsTrajectoryId(add.TrajectoryId))
            {
                CheckAudience(add.TrajectoryId!, add.Audience, add.Scope, audience => add with { Audience = audience });
            }
            else if (message is TrajectoryCommands.Follow or TrajectoryCommands.GetContext)
            {
                _followed.Forward(message);
            }
            else
            {
                _followed.Tell(new FollowMessages.Used(message.TaskType));
                Route(message);
            }
        });
        Receive<LessonsChecked>(result =>
        {
            if (result.Audience.IsRefused)
            {
                Sender.Tell(result.Audience.Refusal);
            }
            else
            {
                _curators.Forward(result.CreateCommand(result.Audience.Value));
            }
        });
        Receive<PlaybookChanged>(reflector.Forward);
        Receive<IReflectionMessage>(reflector.Forward);
        Receive<TrajectoryCommands.ListTaskTypes>(_followed.Forward);
        Receive<FollowMessages.StartAll>(start =>
        {
            _followed.Tell(start);

            // An approval, the end of review or an edit on a linked device makes a report obsolete without a local command.
            _lessons.WaitAsync().LogFailure(_log, "load the lessons");
            _lessons
                .Read(state => state.Obsolete.Select(report => new PlaybookMessages.WithdrawObsolete(report.TaskType)).Distinct().ToList())
                .ForEach(_curators.Tell);

            // Agents read subscribed lessons without a message to this actor, and an unused task type would pause.
            foreach (var playbook in _lessons.Read(state => state.Subscriptions))
            {
                _followed.Tell(new FollowMessages.Used(playbook.TaskType));
            }
        });
        Receive<FollowMessages.CaughtUp>(caughtUp => Respond(() => contexts.BuildAsync(caughtUp.Request)));
        Receive<FindUnfinishedTaskTypes>(_ => _store.GetUnfinishedTaskTypesAsync().PipeTo(Self, success: found => new UnfinishedTaskTypesFound(found)));
        Receive<UnfinishedTaskTypesFound>(found =>
        {
            // A crash can come between feedback and the publication of its count.
            Task.Run(() => playbooks.PublishCountsAsync()).LogFailure(_log, "publish the holdout's counts");

            // Loaded now, so that the first search need not wait.
            runEntries.UpdateAsync().LogFailure(_log, "index the runs");
            foreach (var taskType in found.TaskTypes)
            {
                _runs.Tell(new TrajectoryMessages.Resume(taskType));
            }
        });
        Receive<Status.Failure>(failed =>
            _log.Error(
                failed.Cause,
                "Failed to read the runs that have not been fully processed. Processing of each run will resume when its task type is next used."
            )
        );
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        // Repeat periodically. Otherwise an entity that stopped after a journal failure or the loss of its process would receive no gossip until its next
        // message.
        Timers.StartPeriodicTimer(nameof(FollowMessages.StartAll), new FollowMessages.StartAll(), StartDelay, StartInterval);
        Timers.StartSingleTimer(nameof(FindUnfinishedTaskTypes), FindUnfinishedTaskTypes.Instance, StartDelay);

        _lessonSubscription = _exchange.Subscribe([EnvelopeTypes.Lesson, EnvelopeTypes.LessonVote], (records, stopped) =>
            Task.Run(() => _lessons.AddPublic(records), stopped)
        );
        _runSubscription = _exchange.Subscribe([EnvelopeTypes.Trajectory], (records, _) => _store.CacheAsync(records));
        _store.Changed += OnRunsChanged;
    }

    protected override void PostStop()
    {
        _lessonSubscription?.Dispose();
        _runSubscription?.Dispose();
        _store.Changed -= OnRunsChanged;
    }

    private void Route(ITaskTypeMessage message)
    {
        switch (message)
        {
            case TrajectoryCommands.GetStrangersLessons get:
                Respond(() => _contexts.GetAsync(get));
                break;
            case TrajectoryCommands.Curriculum curriculum:
                Respond(() => _contexts.GetCurriculumAsync(curriculum));
                break;
            case TrajectoryCommands.Retract retract when TrajectoryRules.IsTrajectoryId(retract.Id):
                _runs.Forward(message);
                break;
            case ILessonCommand:
                _curators.Forward(message);
                break;
            default:
                _runs.Forward(message);
                break;
        }
    }

    // Reads run on the thread pool, so that one task type cannot delay the others.
    private void Respond<T>(Func<Task<Reply<T>>> read)
        where T : class => Task.Run(read).PipeTo(Sender, Self, reply => reply.ToMessage());

    private void OnRunsChanged(RunChanges changes)
    {
        if (changes.Added.Exists(run => run.Audience.CircleId is not null))
        {
            _followed.Tell(new TaskTypeUsed(changes.TaskType, IsPublic: false), ActorRefs.NoSender);
        }
    }

    // The run can belong to another task type, so its audience is looked up here.
    private void CheckAudience(string runId, Audience? requested, ProjectScope scope, Func<Audience, ITaskTypeMessage> createCommand) =>
        _store
            .FindAudienceAsync(runId)
            .PipeTo(
                Self,
                Sender,
                source => new LessonsChecked(createCommand, _access.GetLessonAudience(requested, scope, source)),
                e => new LessonsChecked(createCommand, new Refusal(ErrorCodes.JournalFailed, $"Failed to read the run, so nothing was shared: {e.Message}"))
            );

    private sealed record LessonsChecked(Func<Audience, ITaskTypeMessage> CreateCommand, Reply<Audience> Audience);

    private sealed record UnfinishedTaskTypesFound(IReadOnlyList<string> TaskTypes);

    private sealed class FindUnfinishedTaskTypes
    {
        public static FindUnfinishedTaskTypes Instance { get; } = new();
    }
}
