using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Guard.Sharing;
using Hyperspace.Actors.Learning.Agents;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Delivery.Contexts;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Examples;
using Hyperspace.Actors.Learning.Followers;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Reflection;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning;

/// <summary>Extension methods that add the learning feature to a peer: recorded runs (trajectories) and playbooks.</summary>
public static class LearningExtensions
{
    /// <summary>
    /// Registers <see cref="ActorKeys.Learning"/>. Call this method after the actor system is configured.
    /// Requires the peer's identity, network and directory, and a <see cref="PublicExchange"/> with <see cref="TaskTypeRecords.Kind"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithLearning(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-learning", SerializerIds.Learning, LearningJournal.Format)
            .WithEntities<LearningKeys.Examples>(Component.Learning, "examples", StartExamples, GetTaskType)
            .WithEntities<LearningKeys.Curators>(Component.Learning, "curators", StartCurators, GetTaskType)
            .WithEntities<LearningKeys.Reflectors>(Component.Learning, "reflectors", StartReflectors, GetTaskType)
            .WithEntities<LearningKeys.Followed>(
                Component.Learning,
                "followed-task-types",
                (_, registry, resolver) =>
                    _ =>
                        ActorProps.Create(() =>
                            new FollowedTaskTypesActor(
                                registry,
                                resolver.GetRequiredService<PublicExchange>(),
                                resolver.GetRequiredService<TrajectoryServices>().Access
                            )
                        ),
                _ => FollowedTaskTypesActor.EntityId
            )
            .WithActors(StartRunStore)
            .WithActors(StartLearning);

    // The calls that this peer sold belong to no playbook, so the default task type's reflector reads them.
    private static string? GetTaskType(object message) => message is CallRepaired ? TaskTypes.Default : (message as ITaskTypeMessage)?.TaskType;

    private static Func<string, Props> StartExamples(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var runs = resolver.GetRequiredService<TrajectoryServices>();
        var store = resolver.GetRequiredService<IRunStore>();
        var copies = resolver.GetRequiredService<RunCopies>();
        var inventory = resolver.GetRequiredService<RunInventory>();
        var changes = resolver.GetRequiredService<RunFile>().Changes;
        var maxBytes = resolver.GetRequiredService<PeerOptions>().Learning.MemoryBudgetBytes;
        var memoryBudget = system.StartChild(Component.Learning, ActorProps.Create(() => new MemoryBudgetActor(maxBytes)), "working-sets");
        return taskType =>
            ActorProps.Create(() => new TrajectoryActor(new(taskType, store, copies, inventory, changes, runs.Access.Directory), runs, memoryBudget));
    }

    private static Func<string, Props> StartReflectors(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var runs = resolver.GetRequiredService<TrajectoryServices>();
        var options = resolver.GetRequiredService<PeerOptions>().Learning;
        var model = options.ReflectionModel is { } chosen ? ModelClient.Create(chosen, resolver.GetService<IInference>, runs.Time) : null;
        var startedAt = runs.Time.GetUtcNow();
        var selector = resolver.GetRequiredService<LessonSelector>();
        var lessons = resolver.GetRequiredService<LessonProjection>();
        var store = resolver.GetRequiredService<IRunStore>();
        var writer = resolver.GetRequiredService<LessonWriter>();
        var outcomes = resolver.GetRequiredService<LessonOutcomes>();
        var budget = resolver.GetRequiredService<ReflectionBudget>();
        return taskType =>
            ActorProps.Create(() =>
            {
                var failures = new FailureProposer(taskType, store, selector, writer, runs.Time);
                var feedback = new FeedbackProposer(
                    taskType,
                    store,
                    new(lessons, runs.Records, selector, writer, runs.Time),
                    options.MaxReflectionTokens,
                    runs.Time,
                    startedAt
                );
                return new ReflectorActor(taskType, failures, feedback, new SalesProposer(registry), budget, outcomes, runs.Access, options, runs.Time, model);
            });
    }

    private static void StartRunStore(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        system.CloseAfterTermination(resolver.GetRequiredService<FeedbackExchange>().Dispose);
        system.CloseAfterTermination(resolver.GetRequiredService<RunCopies>().Dispose);
        system.CloseAfterTermination(resolver.GetRequiredService<RunFile>().Dispose);
        registry.Register<LearningKeys.RunStore>(system.StartChild(Component.Learning, resolver.Props<RunStoreActor>(), "runs"));
    }

    private static Func<string, Props> StartCurators(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var lessons = resolver.GetRequiredService<LessonProjection>();
        system.CloseAfterTermination(lessons.Dispose);
        var runEntries = resolver.GetRequiredService<RunEntries>();
        var catalog = resolver.GetRequiredService<LessonCatalog>();
        catalog.SetUpdaters(lessons.WaitAsync, () => runEntries.UpdateAsync());

        var runs = resolver.GetRequiredService<TrajectoryServices>();
        return taskType =>
            ActorProps.Create(() =>
                new PlaybookCuratorActor(taskType, runs, lessons, resolver.GetRequiredService<IRunStore>(), registry.Get<LearningKeys.Followed>(), registry)
            );
    }

    private static void StartLearning(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var curators = registry.Get<LearningKeys.Curators>();
        var lessons = resolver.GetRequiredService<LessonProjection>();
        var playbooks = resolver.GetRequiredService<PlaybookInventory>();
        var learning = resolver.Props<LearningActor>(resolver.GetRequiredService<RunContexts>());
        registry.Register<ActorKeys.Learning>(system.StartChild(Component.Learning, learning, "learning"));
        lessons.Attach(curators);
        if (PeerCluster.For(system) is { } cluster)
        {
            resolver.GetRequiredService<LeaderAgents>().Register(cluster.Inbound);
        }

        system.EventStream.Subscribe(registry.Get<LearningKeys.Reflectors>(), typeof(CallRepaired));

        Observe(PeerTelemetry.RatedWith, holdout => holdout.With.Trials);
        Observe(PeerTelemetry.AcceptedWith, holdout => (long)holdout.With.Successes);
        Observe(PeerTelemetry.RatedWithout, holdout => holdout.Without.Trials);
        Observe(PeerTelemetry.AcceptedWithout, holdout => (long)holdout.Without.Successes);
        Observe(PeerTelemetry.Suspended, holdout => holdout.Verdict == HoldoutVerdict.Harm ? 1 : 0);

        void Observe(TaggedPeerCounter counter, Func<HoldoutResult, long> measure) =>
            counter.Add(system, () => playbooks.ListLoaded(ProjectScope.Unrestricted).Select(playbook => (playbook.TaskType, measure(playbook.Holdout))));
    }

    /// <summary>Registers the run store and its users. The container calls only public constructors, so a type with an internal one has a factory.</summary>
    private static void AddRuns(IServiceCollection services)
    {
        services.AddSingleton(s => new RunFile(s.GetRequiredService<PeerOptions>().DataDirectory));
        services.AddSingleton<IRunDatabase>(s =>
            s.GetRequiredService<PeerOptions>().Database is { } database ? new PostgresRunDatabase(database.Url) : s.GetRequiredService<RunFile>()
        );
        services.AddSingleton<IRunStore>(s => new SqlRunStore(
            s.GetRequiredService<IRunDatabase>(),
            s.GetRequiredService<RunFile>().Changes,
            s.GetRequiredService<TimeProvider>()
        )
        {
            Lifetime = new(Math.Min(RunLogLimits.RunLifetime.Ticks, s.GetRequiredService<PeerOptions>().Retention.Traces.Ticks)),
        });
        services.AddSingleton<IRunTraces, RunTraces>().AddSingleton<RunWorkEraser>().AddSingleton<BegunErasures>();
        services.AddSingleton<RunRestorer>().AddSingleton<RunRecorder>().AddSingleton<ExampleRecorder>().AddSingleton<RecentWording>();
        services.AddSingleton<TaskRecorder>().AddSingleton<PlanSteps>().AddSingleton<UnreviewedTasks>().AddSingleton<FeedbackIntake>();
        services.AddSingleton<TaskPlaybooks>().AddSingleton<ITaskPlaybooks>(s => s.GetRequiredService<TaskPlaybooks>());
        services.AddSingleton<RunPublisher>();
        services.AddSingleton<RunEffects>();
        services.AddSingleton<LeaderAgents>();
        services.AddSingleton(s => ActivatorUtilities.CreateInstance<RunCopies>(s, Runs(s).Self, s.GetRequiredService<PeerOptions>().Learning.Experience));
        services.AddSingleton(s => new RunInventory(
            Runs(s).Self,
            Log(s),
            s.GetRequiredService<RunCopies>(),
            s.GetRequiredService<RecordStore>(),
            s.GetRequiredService<IPeerDirectory>()
        ));
        services.AddSingleton(s => new ReviewDesk(
            Log(s),
            s.GetRequiredService<RunInventory>(),
            s.GetRequiredService<UnreviewedTasks>(),
            s.GetRequiredService<FeedbackIntake>()
        ));
        services.AddSingleton(s => new RunExporter(
            Log(s),
            s.GetRequiredService<RunInventory>(),
            s.GetRequiredService<RunCopies>(),
            s.GetRequiredService<TaskRecorder>(),
            s.GetRequiredService<PlanSteps>()
        ));
        services.AddSingleton(s => new RunEraser(
            Log(s),
            s.GetRequiredService<RunInventory>(),
            s.GetRequiredService<RunCopies>(),
            s.GetRequiredService<RunEffects>(),
            s.GetRequiredService<IRunTraces>(),
            s.GetRequiredService<RunWorkEraser>(),
            s.GetRequiredService<BegunErasures>(),
            s.GetRequiredService<TaskRecorder>(),
            s.GetRequiredService<FeedbackRecords>(),
            s.GetServices<IErasureParticipant>(),
            Runs(s)
        ));
        services.AddSingleton(s => new PlaybookInventory(View(s), s.GetRequiredService<ContextBuilder>(), Log(s), Runs(s).Records, Runs(s).Access)
        {
            Reflects = s.GetRequiredService<PeerOptions>().Learning.MaxReflectionTokens > 0,
            HasModel = s.GetRequiredService<PeerOptions>().Learning.ReflectionModel is not null,
        });
        services.AddSingleton(s => new ContextBuilder(
            s.GetRequiredService<LessonSelector>(),
            s.GetRequiredService<LessonCatalog>(),
            s.GetRequiredService<IPeerDirectory>(),
            new HoldoutGroups(Log(s)),
            s.GetRequiredService<PeerOptions>().Learning.HoldoutPercent / 100.0,
            s.GetRequiredService<TimeProvider>()
        ));
        services.AddSingleton<RunRater>().AddSingleton<FeedbackRecords>().AddSingleton<FeedbackExchange>();
        services.AddSingleton<LocalLeader>().AddSingleton<ILeaderState>(s => s.GetRequiredService<LocalLeader>());
        services.AddSingleton(s => new AgentService(
            s.GetRequiredService<RunRecorder>(),
            s.GetRequiredService<RunRater>(),
            s.GetRequiredService<LocalLeader>(),
            s.GetRequiredService<ILogger<AgentService>>()
        ));

        static IRunStore Log(IServiceProvider provider) => provider.GetRequiredService<IRunStore>();
        static LessonProjection View(IServiceProvider provider) => provider.GetRequiredService<LessonProjection>();
        static TrajectoryServices Runs(IServiceProvider provider) => provider.GetRequiredService<TrajectoryServices>();
    }

    /// <summary>Registers the catalog and its readers.</summary>
    internal static IServiceCollection AddLessons(this IServiceCollection services)
    {
        services.AddSingleton(CreateRunServices);
        AddRuns(services);
        services.AddSingleton(s => ActivatorUtilities.CreateInstance<ContextLog>(s, s.GetRequiredService<RunFile>().Database));
        services.AddSingleton(s =>
            ActivatorUtilities.CreateInstance<LessonProjection>(
                s,
                s.GetRequiredService<PeerIdentity>().PeerId.ToString(),
                s.GetRequiredService<ILogger<LessonProjection>>()
            )
        );
        services.AddSingleton<RunEntries>();
        services.AddSingleton(s => new LessonSubscriptions(s.GetRequiredService<PublicExchange>(), s.GetRequiredService<LessonProjection>()));
        services.AddSingleton<LessonCatalog>();
        services.AddSingleton<ErrorLog>();
        services.AddSingleton<RunContexts>();
        services.AddSingleton<LessonWriter>();
        services.AddSingleton(s => new ReflectionBudget(
            s.GetRequiredService<RecordExchange>(),
            s.GetRequiredService<PeerOptions>().Learning.MaxReflectionTokens
        ));
        services.AddSingleton<HookAdvisor>();
        services.AddSingleton(s => new LessonInventory(Catalog(s), Directory(s)));
        services.AddSingleton(s => new LessonControls(s.GetRequiredService<LessonProjection>(), s.GetRequiredService<TrajectoryServices>().Access));
        services.AddSingleton<LessonSearch>();
        services.AddSingleton(s => new RecallSearch(
            s.GetRequiredService<LessonCatalog>(),
            s.GetRequiredService<IPeerDirectory>(),
            s.GetRequiredService<TimeProvider>(),
            s.GetService<VectorStore>(),
            s.GetService<ILogger<RecallSearch>>()
        ));
        services.AddSingleton(s => new LessonSelector(Catalog(s), Search(s), Directory(s), s.GetService<SharedLog>()));
        services.AddSingleton(s => new LessonConflicts(Search(s), Catalog(s), Directory(s)));
        services.AddSingleton(s => new LessonOutcomes(
            s.GetRequiredService<OutcomeLog>(),
            s.GetRequiredService<UsageLog>(),
            Catalog(s),
            Directory(s),
            Search(s),
            s.GetRequiredService<ErrorLog>()
        ));
        return services;

        static LessonCatalog Catalog(IServiceProvider provider) => provider.GetRequiredService<LessonCatalog>();
        static IPeerDirectory Directory(IServiceProvider provider) => provider.GetRequiredService<IPeerDirectory>();
        static RecallSearch Search(IServiceProvider provider) => provider.GetRequiredService<RecallSearch>();
    }

    private static TrajectoryServices CreateRunServices(IServiceProvider services)
    {
        var options = services.GetRequiredService<PeerOptions>();
        var identity = services.GetRequiredService<PeerIdentity>();
        var records = services.GetRequiredService<RecordExchange>();
        var time = services.GetRequiredService<TimeProvider>();
        var directory = services.GetRequiredService<IPeerDirectory>();
        var access = new LearningAccess(directory, services.GetRequiredService<IPublicTools>(), options.Share) { CanWrite = records.CanWrite };
        return new(identity, services.GetRequiredService<HybridClock>(), time, services.GetRequiredService<PublicExchange>(), access)
        {
            SharedList = services.GetService<ISharedListEraser>(),
            Vectors = services.GetService<VectorStore>(),
        };
    }
}
