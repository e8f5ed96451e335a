using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Exchange;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Retrieval;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Models;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Records;
using Hyperspace.Actors.Reputation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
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
        TrajectoryStore? store = null;
        return builder
            .WithJournalFormat("hyperspace-learning", SerializerIds.Learning, LearningJournal.Format)
            .WithEntities<TaskTypes>(
                "task-types",
                (system, registry, resolver) =>
                {
                    var options = resolver.GetService<PeerOptions>();
                    var identity = resolver.GetService<PeerIdentity>();
                    var trust = resolver.GetService<ITrust>();
                    var access = CreateAccess(resolver);
                    store = new TrajectoryStore(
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
                        InvalidateCatalog = StartCatalogUpdater(system, registry, resolver, store).Invalidate,
                        SharedList = resolver.GetService<ISharedListEraser>(),
                    };
                    store.Changed += changes =>
                    {
                        if (changes.Removed.Count > 0 || changes.Added.Exists(access.IsTrusted))
                        {
                            trajectories.InvalidateCatalog(changes.TaskType);
                        }
                    };
                    var workingSets = system.ActorOf(ActorProps.Create(() => new MemoryBudgetActor(options.Learning.MemoryBudgetBytes)), "working-sets");
                    var ranker = new BulletRanker();
                    system.CloseAfterTermination(ranker.Dispose);
                    var services = new LearningServices(
                        trajectories,
                        options.Learning,
                        new ContrastReflector(),
                        CreateRunReflector(options.Learning, trajectories.Time, system, resolver.GetService<IInference>),
                        workingSets,
                        trust,
                        ranker
                    );
                    return taskType => ActorProps.Create(() => new TaskTypeActor(taskType, services, registry));
                },
                EntityExtensions.CreateIdExtractor<ITaskTypeMessage>(message => message.TaskType)
            )
            .WithEntities<FollowedTaskTypes>(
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
                    var self = resolver.GetService<PeerIdentity>().PeerId;
                    var access = CreateAccess(resolver);
                    registry.Register<ActorKeys.Learning>(
                        system.ActorOf(
                            ActorProps.Create(() => new LearningActor(taskTypes, followed, self, resolver.GetService<PublicExchange>(), store!, access)),
                            "learning"
                        )
                    );
                }
            );
    }

    private static CatalogUpdater StartCatalogUpdater(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver, TrajectoryStore store)
    {
        var (options, directory) = (resolver.GetService<PeerOptions>(), resolver.GetService<IPeerDirectory>());
        var updater = new CatalogUpdater(
            resolver.GetService<LessonCatalog>(),
            new CatalogCache(options.DataDirectory),
            new CatalogSources(options, store, directory, registry),
            directory,
            resolver.GetService<TimeProvider>(),
            resolver.GetService<ILoggerFactory>().CreateLogger<CatalogUpdater>()
        );
        CoordinatedShutdown
            .Get(system)
            .AddTask(CoordinatedShutdown.PhaseServiceStop, "stop-lesson-catalog", async () =>
            {
                await updater.DisposeAsync().ConfigureAwait(false);
                return Akka.Done.Instance;
            });
        return updater;
    }

    private static LearningAccess CreateAccess(IDependencyResolver resolver) =>
        new(
            resolver.GetService<IPeerDirectory>(),
            resolver.GetService<ICircleRecords>(),
            resolver.GetService<PublicTools>(),
            resolver.GetService<PeerOptions>().Share
        )
        {
            CanWrite = resolver.GetService<RecordExchange>().CanWrite,
        };

    private static ChatReflector? CreateRunReflector(LearningOptions options, TimeProvider time, ActorSystem system, Func<IInference> getInference)
    {
        if (options.Reflector is not { } model)
        {
            return null;
        }

        var reflector = new ChatReflector(ModelClients.CreateChatClient(model, getInference), time);
        system.CloseAfterTermination(reflector.Dispose);
        return reflector;
    }

    /// <summary>The registry key of the shard region that has one entity per task type.</summary>
    internal sealed class TaskTypes;

    /// <summary>The registry key of the region that stores the list of task types that this peer subscribes to. The region has a single entity.</summary>
    internal sealed class FollowedTaskTypes;
}
