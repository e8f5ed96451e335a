using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>
/// Extension methods that register entities (one actor per id) and local singletons. Sharded entities are distributed across the cluster (see
/// <see cref="PeerOptions.Cluster"/>). All other entities and the singletons run in the leader process.
/// </summary>
internal static class EntityExtensions
{
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Registers a region of entities under <typeparamref name="TKey"/>. Entities are not started again automatically after a restart, and idle entities are
    /// not passivated automatically. When an entity can safely stop, it requests passivation with <c>Passivate(StopEntity.Instance)</c>.
    /// </summary>
    /// <param name="builder">The actor system's configuration builder.</param>
    /// <param name="component">The component whose root supervises the region.</param>
    /// <param name="name">The name of the region.</param>
    /// <param name="createProps">Creates the function that returns the props for an entity id.</param>
    /// <param name="getEntityId">Returns the id of the entity that a message is addressed to. Messages without an id are dropped.</param>
    public static AkkaConfigurationBuilder WithEntities<TKey>(
        this AkkaConfigurationBuilder builder,
        Component component,
        string name,
        Func<ActorSystem, IActorRegistry, IDependencyResolver, Func<string, Props>> createProps,
        Func<object, string?> getEntityId
    ) =>
        builder.WithActors(
            (system, registry, resolver) => registry.Register<TKey>(StartLocal(system, component, name, createProps(system, registry, resolver), getEntityId))
        );

    /// <summary>
    /// Registers a shard region, as <see cref="WithEntities"/> does, but spreads the entities across all processes in a cluster. An entity must depend only on
    /// its journal and the messages that it receives. All commands and replies must be listed in <see cref="KnownTypes"/>. Each message must belong to at most
    /// one region. If <paramref name="rebalances"/> is false, an entity moves only when its process leaves.
    /// </summary>
    public static AkkaConfigurationBuilder WithShardedEntities<TKey>(
        this AkkaConfigurationBuilder builder,
        Component component,
        string name,
        Func<ActorSystem, IActorRegistry, IDependencyResolver, Func<string, Props>> createProps,
        Func<object, string?> getEntityId,
        bool rebalances = true
    ) =>
        builder.WithActors(
            (system, registry, resolver) =>
            {
                var entityProps = createProps(system, registry, resolver);
                if (PeerCluster.For(system) is not { } cluster)
                {
                    registry.Register<TKey>(StartLocal(system, component, name, entityProps, getEntityId));
                    return;
                }

                var placement = new ShardPlacement(rebalances);
                cluster.Placements[typeof(TKey)] = placement;
                registry.Register<TKey>(StartSharded(system, component, name, entityProps, getEntityId, placement));
            }
        );

    /// <summary>Starts a single actor in this process and registers it under <typeparamref name="TKey"/>.</summary>
    public static AkkaConfigurationBuilder WithLocalSingleton<TKey>(
        this AkkaConfigurationBuilder builder,
        Component component,
        string name,
        Func<ActorSystem, IActorRegistry, IDependencyResolver, Props> createProps
    ) =>
        builder.WithActors(
            (system, registry, resolver) => registry.Register<TKey>(StartLocal(system, component, name, createProps(system, registry, resolver)))
        );

    /// <summary>Creates an entity id extractor that returns the id for messages of one type and null for all other messages.</summary>
    public static Func<object, string?> CreateIdExtractor<TMessage>(Func<TMessage, string> id)
        where TMessage : class => message => message is TMessage known ? id(known) : null;

    private static IActorRef StartLocal(
        ActorSystem system,
        Component component,
        string name,
        Func<string, Props> entityProps,
        Func<object, string?> getEntityId
    )
    {
        var props = ActorProps.Create(() => new EntityRegion(entityProps, getEntityId)).WithDispatcher(SenderThreadExecutor.DispatcherId);
        var region = system.StartChild(component, props, EntityRegion.NamePrefix + name);
        CoordinatedShutdown
            .Get(system)
            .AddTask(CoordinatedShutdown.PhaseClusterShardingShutdownRegion, region.Path.Name, () =>
                region.AskAsync<Akka.Done>(new EntityRegion.StopAll(), StopTimeout)
            );
        return region;
    }

    private static IActorRef StartLocal(ActorSystem system, Component component, string name, Props props)
    {
        var singleton = system.StartChild(component, props, name);
        CoordinatedShutdown
            .Get(system)
            .AddTask(CoordinatedShutdown.PhaseClusterExiting, name, async () =>
            {
                singleton.Tell(PoisonPill.Instance);
                await singleton.WatchAsync().WaitAsync(StopTimeout, system.GetClock()).ConfigureAwait(false);
                return Akka.Done.Instance;
            });
        return singleton;
    }

    private static IActorRef StartSharded(
        ActorSystem system,
        Component component,
        string name,
        Func<string, Props> entityProps,
        Func<object, string?> getEntityId,
        ShardPlacement placement
    )
    {
        var sharding = ClusterSharding.Get(system);
        var settings = ClusterShardingSettings.Create(system);
        var extractor = HashCodeMessageExtractor.Create(ClusterLimits.ShardCount, getEntityId, message => message);
        var region = sharding.Start(name, entityProps, settings, extractor, placement, StopEntity.Instance);
        system.StartChild(component, ActorProps.Create(() => new DroppedMessagesActor(region, getEntityId)), $"dropped-{name}");

        // Akka supervises shard regions under /system. The probe reaches no entity, because the peer does not depend on any one follower.
        system.GetRoot(component).Tell(new RootActor.Monitor(region, GetCurrentRegions.Instance));
        return region;
    }
}
