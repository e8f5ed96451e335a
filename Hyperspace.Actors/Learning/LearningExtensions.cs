using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Exchange;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Learning.Observations;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Reflection;
using Hyperspace.Actors.Learning.Retrieval;
using Hyperspace.Actors.Learning.Trajectories;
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
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.SelfImproving;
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
    public static AkkaConfigurationBuilder WithLearning(this AkkaConfigurationBuilder builder)
    {
        // Created together with the first shard region. LearningActor uses it too.
        LearningServices? services = null;
        return builder
            .WithJournalFormat("hyperspace-learning", SerializerIds.Learning, LearningJournal.Format)
            .WithEntities<TaskTypes>(
                Component.Learning,
                "task-types",
                (system, registry, resolver) =>
                {
                    var options = resolver.GetService<PeerOptions>();
                    var identity = resolver.GetService<PeerIdentity>();
                    var trust = resolver.GetService<ITrust>();
                    var access = CreateAccess(resolver);
                    var store = new TrajectoryStore(
                        options.DataDirectory,
                        identity.PeerId.ToString(),
                        resolver.GetService<RecordExchange>(),
                        options.Learning.Experience,
                        access.Directory
                    );
                    system.CloseAfterTermination(store.Dispose);
                    var rpc = resolver.GetService<IRpc>();
                    var network = resolver.GetService<ISwitch>();
                    var time = resolver.GetService<TimeProvider>();
                    var bodies = new RunBodyService(identity.PeerId, rpc, network, store, time);
                    rpc.Handle(RpcMethods.TrajectoriesBody, bodies.Serve);
                    var exchange = resolver.GetService<PublicExchange>();
                    var trajectories = new TrajectoryServices(identity, resolver.GetService<HybridClock>(), time, exchange, store, bodies, access)
                    {
                        SharedList = resolver.GetService<ISharedListEraser>(),
                        Vectors = resolver.GetService<VectorStore>(),
                    };
                    var catalog = resolver.GetService<LessonCatalog>();
                    var log = resolver.GetService<ILogger<LessonView>>();
                    var lessons = new LessonView(
                        identity.PeerId.ToString(),
                        resolver.GetService<RecordStore>(),
                        trajectories.Records,
                        access.Directory,
                        catalog,
                        resolver.GetService<OutcomeLog>(),
                        log
                    );
                    system.CloseAfterTermination(lessons.Dispose);
                    var runEntries = new RunEntries(trajectories, catalog, log);
                    catalog.SetUpdaters(lessons.WaitAsync, () => runEntries.UpdateAsync());
                    var workingSets = system.StartChild(
                        Component.Learning,
                        ActorProps.Create(() => new MemoryBudgetActor(options.Learning.MemoryBudgetBytes)),
                        "working-sets"
                    );
                    var ranker = new BulletRanker(trajectories.Vectors);
                    services = new LearningServices(
                        trajectories,
                        options.Learning,
                        lessons,
                        resolver.GetService<LessonSelector>(),
                        resolver.GetService<OutcomeLog>(),
                        runEntries,
                        workingSets,
                        trust,
                        ranker
                    );
                    return taskType => ActorProps.Create(() => new TaskTypeActor(taskType, services, registry));
                },
                EntityExtensions.CreateIdExtractor<ITaskTypeMessage>(message => message.TaskType)
            )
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
            .WithActors(
                (system, registry, resolver) =>
                {
                    var taskTypes = registry.Get<TaskTypes>();
                    var followed = registry.Get<FollowedTaskTypes>();
                    var model = services!.Options.ReflectionModel is { } chosen ? ModelClients.CreateChatClient(chosen, resolver.GetService<IInference>) : null;
                    var reflector = system.StartChild(Component.Learning, ActorProps.Create(() => new ReflectorActor(taskTypes, services, model)), "reflector");
                    registry.Register<ReflectorActor>(reflector);
                    registry.Register<ActorKeys.Learning>(
                        system.StartChild(Component.Learning, ActorProps.Create(() => new LearningActor(taskTypes, followed, reflector, services!)), "learning")
                    );
                }
            );
    }

    /// <summary>Registers the catalog and its readers. Their constructors are internal, like the catalog, so the container needs factories.</summary>
    internal static IServiceCollection AddLessons(this IServiceCollection services)
    {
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

    private static LearningAccess CreateAccess(IDependencyResolver resolver) =>
        new(resolver.GetService<IPeerDirectory>(), resolver.GetService<PublicTools>(), resolver.GetService<PeerOptions>().Share)
        {
            CanWrite = resolver.GetService<RecordExchange>().CanWrite,
        };

    /// <summary>The registry key of the shard region that has one entity per task type.</summary>
    internal sealed class TaskTypes;

    /// <summary>The registry key of the region that stores the list of task types that this peer subscribes to. The region has a single entity.</summary>
    internal sealed class FollowedTaskTypes;
}
