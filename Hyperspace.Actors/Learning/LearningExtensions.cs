using System.Reflection;
using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;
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
using Hyperspace.Actors.Runtime.Models;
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
                            new FollowedTaskTypesActor(registry, resolver.GetService<PublicExchange>(), resolver.GetService<PeerOptions>().Share)
                        ),
                _ => FollowedTaskTypesActor.EntityId
            )
            .WithActors(StartRunStore)
            .WithActors(StartLearning);

    // The calls that this peer sold belong to no playbook, so the default task type's reflector reads them.
    private static string? GetTaskType(object message) => message is CallRepaired ? TaskTypes.Default : (message as ITaskTypeMessage)?.TaskType;

    private static Func<string, Props> StartExamples(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var runs = resolver.GetService<TrajectoryServices>();
        var store = resolver.GetService<IRunStore>();
        var copies = resolver.GetService<RunCopies>();
        var inventory = resolver.GetService<RunInventory>();
        var changes = resolver.GetService<RunFile>().Changes;
        var maxBytes = resolver.GetService<PeerOptions>().Learning.MemoryBudgetBytes;
        var memoryBudget = system.StartChild(Component.Learning, ActorProps.Create(() => new MemoryBudgetActor(maxBytes)), "working-sets");
        return taskType =>
            ActorProps.Create(() => new TrajectoryActor(new(taskType, store, copies, inventory, changes, runs.Access.Directory), runs, memoryBudget));
    }

    private static Func<string, Props> StartReflectors(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var runs = resolver.GetService<TrajectoryServices>();
        var options = resolver.GetService<PeerOptions>().Learning;
        var model = options.ReflectionModel is { } chosen ? ModelClients.CreateChatClient(chosen, resolver.GetService<IInference>) : null;
        var selector = resolver.GetService<LessonSelector>();
        var lessons = resolver.GetService<LessonProjection>();
        var store = resolver.GetService<IRunStore>();
        var writer = new LessonWriter(registry.Get<LearningKeys.Curators>());
        var outcomes = resolver.GetService<LessonOutcomes>();
        var budget = new ReflectionBudget(runs.Records, options.MaxReflectionTokens);
        return taskType =>
            ActorProps.Create(() =>
            {
                var failures = new FailureProposer(taskType, store, selector, writer, runs.Time);
                var feedback = new FeedbackProposer(
                    taskType,
                    store,
                    new(lessons, runs.Records, selector, writer, runs.Time),
                    options.MaxReflectionTokens,
                    runs.Time
                );
                return new ReflectorActor(taskType, failures, feedback, new SalesProposer(registry), budget, outcomes, runs.Access, options, runs.Time, model);
            });
    }

    private static void StartRunStore(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        system.CloseAfterTermination(resolver.GetService<FeedbackExchange>().Dispose);
        system.CloseAfterTermination(resolver.GetService<RunCopies>().Dispose);
        system.CloseAfterTermination(resolver.GetService<RunFile>().Dispose);
        registry.Register<LearningKeys.RunStore>(system.StartChild(Component.Learning, resolver.Props<RunStoreActor>(), "runs"));
    }

    private static Func<string, Props> StartCurators(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var lessons = resolver.GetService<LessonProjection>();
        system.CloseAfterTermination(lessons.Dispose);
        var runEntries = resolver.GetService<RunEntries>();
        var catalog = resolver.GetService<LessonCatalog>();
        catalog.SetUpdaters(lessons.WaitAsync, () => runEntries.UpdateAsync());

        var runs = resolver.GetService<TrajectoryServices>();
        return taskType =>
            ActorProps.Create(() =>
                new PlaybookCuratorActor(taskType, runs, lessons, resolver.GetService<IRunStore>(), registry.Get<LearningKeys.Followed>(), registry)
            );
    }

    private static void StartLearning(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var curators = registry.Get<LearningKeys.Curators>();
        var lessons = resolver.GetService<LessonProjection>();
        var playbooks = resolver.GetService<PlaybookInventory>();
        var contexts = ActivatorUtilities.CreateInstance<RunContexts>(resolver.GetService<IServiceProvider>(), registry.Get<LearningKeys.Examples>());
        var learning = resolver.Props<LearningActor>(contexts);
        registry.Register<ActorKeys.Learning>(system.StartChild(Component.Learning, learning, "learning"));
        lessons.Attach(curators);
        if (PeerCluster.For(system) is { } cluster)
        {
            resolver.GetService<LeaderAgents>().Register(cluster.Inbound);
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

    /// <summary>Registers the run store and its users.</summary>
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
        services.AddSingleton<IRunTraces, RunTraces>();
        services.AddSingleton<RunRestorer>().AddSingleton<RunRecorder>().AddSingleton<ExampleRecorder>().AddSingleton<RecentWording>();
        services.AddSingleton<TaskRecorder>().AddSingleton<UnreviewedTasks>().AddSingleton<FeedbackIntake>();
        services.AddSingleton<TaskPlaybooks>().AddSingleton<ITaskPlaybooks>(s => s.GetRequiredService<TaskPlaybooks>());
        services.AddSingleton<RunPublisher>();
        services.AddSingleton<RunEffects>();
        services.AddSingleton(s => ActivatorUtilities.CreateInstance<LeaderAgents>(s));
        services.AddSingleton(s => ActivatorUtilities.CreateInstance<RunCopies>(s, Runs(s).Self, s.GetRequiredService<PeerOptions>().Learning.Experience));
        services.AddSingleton(s => Create<RunInventory>(s, Runs(s).Self));
        services.AddSingleton(s => Create<ReviewDesk>(s));
        services.AddSingleton(s => Create<RunEraser>(s));
        services.AddSingleton(s => new PlaybookInventory(View(s), s.GetRequiredService<ContextBuilder>(), Log(s), Runs(s).Records, Runs(s).Access)
        {
            Reflects = s.GetRequiredService<PeerOptions>().Learning.MaxReflectionTokens > 0,
        });
        services.AddSingleton(s => Create<ContextBuilder>(s, new HoldoutGroups(Log(s)), s.GetRequiredService<PeerOptions>().Learning.HoldoutPercent / 100.0));
        services.AddSingleton<RunRater>().AddSingleton<FeedbackRecords>().AddSingleton<FeedbackExchange>();
        services.AddSingleton<LocalLeader>().AddSingleton<ILeaderState>(s => s.GetRequiredService<LocalLeader>());
        services.AddSingleton(s => Create<AgentService>(s, s.GetRequiredService<LocalLeader>()));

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
            Create<LessonProjection>(s, s.GetRequiredService<PeerIdentity>().PeerId.ToString(), s.GetRequiredService<ILogger<LessonProjection>>())
        );
        services.AddSingleton<RunEntries>();
        services.AddSingleton(s => Create<LessonSubscriptions>(s));
        services.AddSingleton<LessonCatalog>();
        services.AddSingleton<ErrorLog>();
        services.AddSingleton<HookAdvisor>();
        services.AddSingleton(s => Create<LessonInventory>(s));
        services.AddSingleton(s => new RecallSearch(
            s.GetRequiredService<LessonCatalog>(),
            s.GetRequiredService<IPeerDirectory>(),
            s.GetRequiredService<TimeProvider>(),
            s.GetService<VectorStore>(),
            s.GetService<ILogger<RecallSearch>>()
        ));
        services.AddSingleton(s => Create<LessonSelector>(s));
        services.AddSingleton(s => Create<LessonConflicts>(s));
        services.AddSingleton(s => Create<LessonOutcomes>(s));
        return services;
    }

    /// <summary>Calls a type's constructor with the given arguments, and services for the others. The container calls only public constructors.</summary>
    private static T Create<T>(IServiceProvider services, params object[] given)
    {
        var constructor = typeof(T).GetConstructors(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic).Single();
        var types = constructor.GetParameters().Select(parameter => parameter.ParameterType);
        var arguments = types.Select(type => Array.Find(given, type.IsInstanceOfType) ?? services.GetRequiredService(type));
        return (T)constructor.Invoke(BindingFlags.DoNotWrapExceptions, binder: null, [.. arguments], culture: null);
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
