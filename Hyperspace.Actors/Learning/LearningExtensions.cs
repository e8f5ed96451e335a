using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Delivery.Contexts;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Reflection;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning;

/// <summary>Extension methods that add the learning feature to a peer: recorded runs (trajectories) and playbooks.</summary>
public static class LearningExtensions
{
    /// <summary>
    /// Registers <see cref="ActorKeys.Learning"/> and the handler for <c>trajectories.body</c>. Call this method after the actor system is configured.
    /// Requires the peer's identity, network and directory, and a <see cref="PublicExchange"/> with <see cref="TaskTypeRecords.Kind"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithLearning(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-learning", SerializerIds.Learning, LearningJournal.Format)
            .WithEntities<RunRegion>(Component.Learning, "runs", StartRuns, GetTaskType)
            .WithEntities<CuratorRegion>(Component.Learning, "curators", StartCurators, GetTaskType)
            .WithEntities<FollowedTaskTypes>(
                Component.Learning,
                "followed-task-types",
                (_, registry, resolver) =>
                    _ =>
                        ActorProps.Create(() =>
                            new FollowedTaskTypesActor(registry, resolver.GetService<PublicExchange>(), resolver.GetService<PeerOptions>().Share)
                        ),
                _ => FollowedTaskTypesActor.EntityId
            )
            .WithActors(StartLearning);

    private static string? GetTaskType(object message) => (message as ITaskTypeMessage)?.TaskType;

    private static Func<string, Props> StartRuns(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var runs = resolver.GetService<TrajectoryServices>();
        system.CloseAfterTermination(runs.Store.Dispose);
        resolver.GetService<IRpc>().Handle(RpcMethods.TrajectoriesBody, runs.Bodies.Serve);

        var contexts = resolver.GetService<ContextLog>();
        var maxBytes = resolver.GetService<PeerOptions>().Learning.MemoryBudgetBytes;
        var memoryBudget = system.StartChild(Component.Learning, ActorProps.Create(() => new MemoryBudgetActor(maxBytes)), "working-sets");
        return taskType => ActorProps.Create(() => new TrajectoryActor(taskType, runs, contexts, registry.Get<FollowedTaskTypes>(), memoryBudget, registry));
    }

    private static Func<string, Props> StartCurators(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var lessons = resolver.GetService<LessonView>();
        system.CloseAfterTermination(lessons.Dispose);
        var runEntries = resolver.GetService<RunEntries>();
        var catalog = resolver.GetService<LessonCatalog>();
        catalog.SetUpdaters(lessons.WaitAsync, () => runEntries.UpdateAsync());
        catalog.CountDeliveries = resolver.GetService<OutcomeLog>().CountDeferred;

        var runs = resolver.GetService<TrajectoryServices>();
        return taskType =>
            ActorProps.Create(() =>
                new PlaybookCuratorActor(taskType, runs, lessons, resolver.GetService<RunLog>(), registry.Get<FollowedTaskTypes>(), registry)
            );
    }

    private static void StartLearning(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var curators = registry.Get<CuratorRegion>();
        var runs = resolver.GetService<TrajectoryServices>();
        var options = resolver.GetService<PeerOptions>().Learning;
        var model = options.ReflectionModel is { } chosen ? ModelClients.CreateChatClient(chosen, resolver.GetService<IInference>) : null;
        var selector = resolver.GetService<LessonSelector>();
        var lessons = resolver.GetService<LessonView>();
        var log = resolver.GetService<RunLog>();
        var writer = new LessonWriter(curators);
        var failures = new FailureReflector(selector, writer, runs.Access);
        var feedback = new FeedbackReflector(log, lessons, runs.Records, selector, writer, runs.Time);
        var sales = new SalesReflector(registry);
        var reflector = system.StartChild(
            Component.Learning,
            ActorProps.Create(() => new ReflectorActor(failures, feedback, sales, runs.Records, runs.Access, options, runs.Time, model)),
            "reflector"
        );
        system.EventStream.Subscribe(reflector, typeof(IRunEvent));
        system.EventStream.Subscribe(reflector, typeof(CallRepaired));
        log.Rated += rated => curators.Tell(rated, ActorRefs.NoSender);
        StartFeedback(system, registry, resolver);

        var runEntries = resolver.GetService<RunEntries>();
        var playbooks = resolver.GetService<PlaybookInventory>();
        var contexts = new RunContexts(
            registry.Get<RunRegion>(),
            runs,
            resolver.GetService<ContextBuilder>(),
            selector,
            lessons,
            resolver.GetService<ITrust>(),
            resolver.GetService<OutcomeLog>(),
            resolver.GetService<ContextLog>(),
            resolver.GetService<DeliveryLog>()
        );
        var learning = ActorProps.Create(() => new LearningActor(registry, reflector, runs, lessons, runEntries, playbooks, contexts));
        registry.Register<ActorKeys.Learning>(system.StartChild(Component.Learning, learning, "learning"));
        lessons.Attach(curators);
    }

    private static void StartFeedback(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var log = resolver.GetService<RunLog>();
        log.Rated += system.EventStream.Publish;
        var playbooks = resolver.GetService<PlaybookInventory>();
        var recorder = resolver.GetService<RunRecorder>();
        var options = resolver.GetService<PeerOptions>();
        var runs = resolver.GetService<TrajectoryServices>();
        var feedback = system.StartChild(Component.Learning, ActorProps.Create(() => new FeedbackActor(log, recorder, runs, options, registry)), "feedback");
        system.EventStream.Subscribe(feedback, typeof(IRunEvent));
        system.CloseAfterTermination(resolver.GetService<FeedbackExchange>().Dispose);
        system.CloseAfterTermination(log.Dispose);
        Observe(PeerTelemetry.RatedWith, holdout => holdout.With.Trials);
        Observe(PeerTelemetry.AcceptedWith, holdout => holdout.With.Successes);
        Observe(PeerTelemetry.RatedWithout, holdout => holdout.Without.Trials);
        Observe(PeerTelemetry.AcceptedWithout, holdout => holdout.Without.Successes);
        Observe(PeerTelemetry.Suspended, holdout => holdout.Verdict == HoldoutVerdict.Harm ? 1 : 0);

        void Observe(TaggedPeerCounter counter, Func<HoldoutResult, long> measure) =>
            counter.Add(system, () => playbooks.ListLoaded(ProjectScope.Unrestricted).Select(playbook => (playbook.TaskType, measure(playbook.Holdout))));
    }

    /// <summary>Registers the run log and its users. Their constructors are internal, so the container needs factories.</summary>
    private static void AddFeedback(IServiceCollection services)
    {
        services.AddSingleton(CreateRunLog);
        services.AddSingleton(s => new RunInventory(Log(s)));
        services.AddSingleton(s => new FeedbackExchange(Runs(s).Identity.PeerId.ToString(), Log(s), Runs(s).Records, Runs(s).Access.Directory, Runs(s).Clock));
        services.AddSingleton(s => new PlaybookInventory(View(s), s.GetRequiredService<ContextBuilder>(), Log(s), Runs(s).Records, Runs(s).Access));
        services.AddSingleton(s => new ContextBuilder(
            s.GetRequiredService<LessonSelector>(),
            View(s).Catalog,
            s.GetRequiredService<ContextLog>(),
            Runs(s).Access.Directory,
            s.GetRequiredService<PeerOptions>().Learning.HoldoutPercent / 100.0,
            Runs(s).Time
        ));
        services.AddSingleton(s => new RunRecorder(
            Log(s),
            s.GetRequiredService<FeedbackExchange>(),
            Runs(s).Access,
            key => View(s).GetPlaybook(key).Control.ResumedMs,
            recorded => s.GetRequiredService<ActorSystem>().EventStream.Publish(recorded),
            Runs(s).Time
        ));

        static RunLog Log(IServiceProvider provider) => provider.GetRequiredService<RunLog>();
        static LessonView View(IServiceProvider provider) => provider.GetRequiredService<LessonView>();
        static TrajectoryServices Runs(IServiceProvider provider) => provider.GetRequiredService<TrajectoryServices>();
    }

    private static RunLog CreateRunLog(IServiceProvider services)
    {
        var options = services.GetRequiredService<PeerOptions>();
        var logger = services.GetRequiredService<ILogger<RunLog>>();
        return new RunLog(
            options.DataDirectory,
            services.GetRequiredService<TimeProvider>(),
            options.Database is { } database
                ? () => StoreOutboxWriter.Start(database, RunLog.Shared, options.DataDirectory, text => logger.LogWarning("{Warning}", text))
                : null
        );
    }

    /// <summary>Registers the catalog and its readers. Their constructors are internal, like the catalog, so the container needs factories.</summary>
    internal static IServiceCollection AddLessons(this IServiceCollection services)
    {
        services.AddSingleton(CreateRunServices);
        AddFeedback(services);
        services.AddSingleton(s => new ContextLog(
            s.GetRequiredService<TrajectoryServices>().Store.Database,
            s.GetRequiredService<OutcomeLog>(),
            s.GetRequiredService<TimeProvider>()
        ));
        services.AddSingleton(s => new LessonView(
            s.GetRequiredService<PeerIdentity>().PeerId.ToString(),
            s.GetRequiredService<RecordStore>(),
            s.GetRequiredService<RecordExchange>(),
            Peers(s),
            Catalog(s),
            s.GetRequiredService<OutcomeLog>(),
            s.GetRequiredService<ILogger<LessonView>>()
        ));
        services.AddSingleton(s => new RunEntries(s.GetRequiredService<TrajectoryServices>(), Catalog(s), s.GetRequiredService<ILogger<LessonView>>()));
        services.AddSingleton(s => new LessonSubscriptions(s.GetRequiredService<PublicExchange>(), s.GetRequiredService<LessonView>()));
        services.AddSingleton<LessonCatalog>();
        services.AddSingleton<ErrorLog>();
        services.AddSingleton<DeliveryLog>();
        services.AddSingleton<HookAdvisor>();
        services.AddSingleton(s => new LessonInventory(Catalog(s), Peers(s)));
        services.AddSingleton(s => new RecallSearch(
            Catalog(s),
            Peers(s),
            s.GetRequiredService<TimeProvider>(),
            s.GetService<VectorStore>(),
            s.GetService<ILogger<RecallSearch>>()
        ));
        services.AddSingleton(s => new LessonSelector(Catalog(s), Search(s), Peers(s)));
        services.AddSingleton(s => new LessonConflicts(Search(s), Catalog(s), Peers(s)));
        services.AddSingleton(s => new LessonOutcomes(
            s.GetRequiredService<OutcomeLog>(),
            Catalog(s),
            Peers(s),
            Search(s),
            s.GetRequiredService<ErrorLog>(),
            s.GetRequiredService<DeliveryLog>()
        ));
        return services;

        static LessonCatalog Catalog(IServiceProvider provider) => provider.GetRequiredService<LessonCatalog>();
        static IPeerDirectory Peers(IServiceProvider provider) => provider.GetRequiredService<IPeerDirectory>();
        static RecallSearch Search(IServiceProvider provider) => provider.GetRequiredService<RecallSearch>();
    }

    private static TrajectoryServices CreateRunServices(IServiceProvider services)
    {
        var options = services.GetRequiredService<PeerOptions>();
        var identity = services.GetRequiredService<PeerIdentity>();
        var records = services.GetRequiredService<RecordExchange>();
        var time = services.GetRequiredService<TimeProvider>();
        var directory = services.GetRequiredService<IPeerDirectory>();
        var access = new LearningAccess(directory, services.GetRequiredService<PublicTools>(), options.Share) { CanWrite = records.CanWrite };
        var store = new TrajectoryStore(options.DataDirectory, identity.PeerId.ToString(), records, options.Learning.Experience, directory);
        var bodies = new RunBodyService(identity.PeerId, services.GetRequiredService<IRpc>(), services.GetRequiredService<ISwitch>(), store, time);
        return new(identity, services.GetRequiredService<HybridClock>(), time, services.GetRequiredService<PublicExchange>(), store, bodies, access)
        {
            SharedList = services.GetService<ISharedListEraser>(),
            Vectors = services.GetService<VectorStore>(),
        };
    }

    /// <summary>The registry key of the region that has one <see cref="TrajectoryActor"/> per task type.</summary>
    internal sealed class RunRegion;

    /// <summary>The registry key of the region that has one <see cref="PlaybookCuratorActor"/> per task type.</summary>
    internal sealed class CuratorRegion;

    /// <summary>The registry key of the region that stores the list of task types that this peer subscribes to. The region has a single entity.</summary>
    internal sealed class FollowedTaskTypes;
}
