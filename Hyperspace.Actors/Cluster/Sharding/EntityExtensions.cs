using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// Actors of which there is one for each id, and actors of which there is one. They are in the process that runs the peer, but for sharded entities in a
/// cluster (<see cref="PeerOptions.Cluster"/>).
/// </summary>
internal static class EntityExtensions
{
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Registers under <typeparamref name="TKey"/> who takes messages for entities. They are not remembered, and none is stopped behind its back:
    /// an entity asks for <c>Passivate(StopEntity.Instance)</c> by itself when it is safe.
    /// </summary>
    /// <param name="builder">The system.</param>
    /// <param name="name">What the entities are called.</param>
    /// <param name="make">Makes what makes an entity of its id.</param>
    /// <param name="idOf">The id of the entity that a message is for; a message without one is dropped.</param>
    public static AkkaConfigurationBuilder WithEntities<TKey>(
        this AkkaConfigurationBuilder builder,
        string name,
        Func<ActorSystem, IActorRegistry, IDependencyResolver, Func<string, Props>> make,
        Func<object, string?> idOf
    ) => builder.WithActors((system, registry, resolver) => registry.Register<TKey>(Keep(system, name, make(system, registry, resolver), idOf)));

    /// <summary>
    /// As <see cref="WithEntities"/>, for entities that need nothing but their journal and messages. In a cluster they are spread over all processes, and what
    /// they are told and what they answer must be of <see cref="KnownTypes"/>; no message may have an id in two regions.
    /// </summary>
    public static AkkaConfigurationBuilder WithShardedEntities<TKey>(
        this AkkaConfigurationBuilder builder,
        string name,
        Func<ActorSystem, IActorRegistry, IDependencyResolver, Func<string, Props>> make,
        Func<object, string?> idOf
    ) =>
        builder.WithActors(
            (system, registry, resolver) =>
            {
                var propsOf = make(system, registry, resolver);
                registry.Register<TKey>(
                    PeerCluster.Of(system) is { } cluster ? Shard(system, name, propsOf, idOf, cluster.UseOf<TKey>()) : Keep(system, name, propsOf, idOf)
                );
            }
        );

    /// <summary>Registers under <typeparamref name="TKey"/> the only actor of its kind.</summary>
    public static AkkaConfigurationBuilder WithOnly<TKey>(
        this AkkaConfigurationBuilder builder,
        string name,
        Func<ActorSystem, IActorRegistry, IDependencyResolver, Props> make
    ) => builder.WithActors((system, registry, resolver) => registry.Register<TKey>(Keep(system, name, make(system, registry, resolver))));

    /// <summary>The ids of messages of one type; others have none.</summary>
    public static Func<object, string?> IdOf<TMessage>(Func<TMessage, string> id)
        where TMessage : class => message => message is TMessage known ? id(known) : null;

    private static IActorRef Keep(ActorSystem system, string name, Func<string, Props> propsOf, Func<object, string?> idOf)
    {
        var region = system.ActorOf(ActorProps.Of(() => new EntityRegion(propsOf, idOf)), EntityRegion.Prefix + name);
        CoordinatedShutdown
            .Get(system)
            .AddTask(CoordinatedShutdown.PhaseClusterShardingShutdownRegion, region.Path.Name, () =>
                region.Ask<Akka.Done>(new EntityRegion.StopAll(), StopTimeout)
            );
        return region;
    }

    private static IActorRef Keep(ActorSystem system, string name, Props props)
    {
        var only = system.ActorOf(props, name);
        CoordinatedShutdown
            .Get(system)
            .AddTask(CoordinatedShutdown.PhaseClusterExiting, name, async () =>
            {
                await only.GracefulStop(StopTimeout).ConfigureAwait(false);
                return Akka.Done.Instance;
            });
        return only;
    }

    private static IActorRef Shard(ActorSystem system, string name, Func<string, Props> propsOf, Func<object, string?> idOf, ShardUse use)
    {
        var sharding = ClusterSharding.Get(system);
        var settings = ClusterShardingSettings.Create(system);
        var extractor = HashCodeMessageExtractor.Create(ClusterLimits.Shards, idOf, message => message);
        var region = sharding.Start(name, propsOf, settings, extractor, new BetweenCallsAllocation(use), StopEntity.Instance);
        system.ActorOf(ActorProps.Of(() => new DroppedMessagesActor(region, idOf)), $"dropped-{name}");
        return region;
    }
}
