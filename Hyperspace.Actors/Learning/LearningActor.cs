using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Delivery.Contexts;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Reflection;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// Routes each learning message to the actor for the message's task type. The task type's name is validated first, because it becomes part of an entity id and
/// a gossip topic. This actor also starts the list of followed task types.
/// </summary>
internal sealed class LearningActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan StartInterval = TimeSpan.FromMinutes(1);

    // Gives cluster sharding time to initialize. A message that is still buffered by sharding when the peer stops early would log a warning.
    private static readonly TimeSpan StartDelay = TimeSpan.FromSeconds(3);

    private readonly IActorRef _examples;
    private readonly IActorRef _curators;
    private readonly IActorRef _followed;
    private readonly RunContexts _contexts;
    private readonly PublicExchange _exchange;
    private readonly RunCopies _copies;
    private readonly RunInventory _runs;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly LearningAccess _access;
    private readonly LessonProjection _lessons;
    private IDisposable? _lessonSubscription;
    private IDisposable? _runSubscription;

    public LearningActor(
        IReadOnlyActorRegistry registry,
        PeerOptions options,
        IRunStore store,
        RunCopies copies,
        RunInventory runs,
        TrajectoryServices services,
        LessonProjection lessonView,
        RunEntries runEntries,
        PlaybookInventory playbooks,
        RunContexts contexts
    )
    {
        var reflectors = registry.Get<LearningKeys.Reflectors>();
        var runStore = registry.Get<LearningKeys.RunStore>();
        _examples = registry.Get<LearningKeys.Examples>();
        _curators = registry.Get<LearningKeys.Curators>();
        _followed = registry.Get<LearningKeys.Followed>();
        _contexts = contexts;
        _exchange = services.Exchange;
        _copies = copies;
        _runs = runs;
        _access = services.Access;
        _lessons = lessonView;
        Receive<ITaskTypeMessage>(message =>
        {
            if (!TrajectoryRules.IsTaskType(message.TaskType))
            {
                Sender.Tell(TrajectoryRules.InvalidTaskType());
            }
            else if (message is IReflectionMessage or PlaybookChanged)
            {
                reflectors.Forward(message);
            }
            else if (message is TrajectoryCommands.Record or TrajectoryCommands.Preview)
            {
                runStore.Forward(message);
            }
            else if (message is TrajectoryCommands.Reflect lessons && TrajectoryReference.FindId(lessons.Execution) is { } runId)
            {
                CiteRun(runId, lessons.Audience, lessons.Scope, (audience, run) => lessons with { Audience = audience, Execution = run });
            }
            else if (message is LessonCommands.Add { Replaces: null, TrajectoryId: not null } add)
            {
                CiteRun(add.TrajectoryId, add.Audience, add.Scope, (audience, run) => add with { Audience = audience, TrajectoryId = run });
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
        Receive<RunCited>(cited => (cited.Result is Refusal ? Sender : _curators).Forward(cited.Result));
        Receive<TrajectoryCommands.ListTaskTypes>(_followed.Forward);
        Receive<FollowMessages.StartAll>(start =>
        {
            _followed.Tell(start);

            // The first search then need not wait, and a teammate's retraction reaches the embeddings.
            Self.Tell(new ExamplesChanged());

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
        Receive<ExamplesChanged>(_ => runEntries.UpdateAsync().LogFailure(_log, "index the runs"));
        Receive<Started>(_ =>
        {
            // A crash can come between feedback and the publication of its count.
            Task.Run(() => playbooks.PublishCountsAsync()).LogFailure(_log, "publish the holdout's counts");
            if (options.Learning.ReflectionModel is not null)
            {
                Task.Run(() => store.ListTaskTypes(includesConversations: true).ForEach(key => reflectors.Tell(new ReflectionDue(key.TaskType))))
                    .LogFailure(_log, "resume reflection");
            }
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        // Repeat periodically. Otherwise an entity that stopped after a journal failure or the loss of its process would receive no gossip until its next
        // message.
        Timers.StartPeriodicTimer(nameof(FollowMessages.StartAll), new FollowMessages.StartAll(), StartDelay, StartInterval);
        Timers.StartSingleTimer(nameof(Started), new Started(), StartDelay);

        // An outline names a followed task type only after the list has been loaded.
        _followed.Tell(new FollowMessages.StartAll());

        _lessonSubscription = _exchange.Subscribe([EnvelopeTypes.Lesson, EnvelopeTypes.LessonVote], (records, stopped) =>
            Task.Run(() => _lessons.AddPublic(records), stopped)
        );
        _runSubscription = _exchange.Subscribe(RunCopies.Types, (records, _) => _copies.CacheAsync(records));
    }

    protected override void PostStop()
    {
        _lessonSubscription?.Dispose();
        _runSubscription?.Dispose();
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
            case ILessonCommand:
                _curators.Forward(message);
                break;
            default:
                _examples.Forward(message);
                break;
        }
    }

    // Reads run on the thread pool, so that one task type cannot delay the others.
    private void Respond<T>(Func<Task<Reply<T>>> read)
        where T : class => Task.Run(read).PipeTo(Sender, Self, reply => reply.ToMessage());

    // The run can belong to another task type, so its audience is looked up here.
    private void CiteRun(string runId, Audience? requested, ProjectScope scope, Func<Audience, string?, ILessonCommand> createCommand)
    {
        _runs.FindSourceAsync(runId, scope).PipeTo(Self, Sender, Cite, e => new RunCited(RunFile.ToRefusal(e)));

        RunCited Cite((Audience Audience, string Citation)? source)
        {
            var audience = _access.GetLessonAudience(requested, scope, source?.Audience);
            return new(audience.IsRefused ? audience.Refusal : createCommand(audience.Value, source?.Citation));
        }
    }

    /// <summary>The command for the curator, or the refusal for its sender.</summary>
    private sealed record RunCited(object Result);

    private sealed record Started;
}
