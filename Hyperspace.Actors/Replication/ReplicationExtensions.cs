using System.Collections.Frozen;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Replication;

/// <summary>Extension methods that add replicated sets to a peer.</summary>
internal static class ReplicationExtensions
{
    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(4);

    /// <summary>
    /// Keeps sets of gossiped records in sync among neighbors, and registers the handler for <c>records.sync</c>. Call this method after registering the actors
    /// that receive the records. Requires the services <see cref="PeerOptions"/>, <see cref="ISwitch"/>, <see cref="IRpc"/>,
    /// <see cref="IPeerDirectory"/> and <see cref="TimeProvider"/>.
    /// </summary>
    /// <param name="builder">The peer's Akka configuration builder.</param>
    /// <param name="sets">A factory for the sets to replicate.</param>
    public static AkkaConfigurationBuilder WithReplicatedSets(this AkkaConfigurationBuilder builder, Func<IActorRegistry, IReadOnlyList<ReplicatedSet>> sets) =>
        builder.WithActors(
            (system, registry, resolver) =>
            {
                var (options, rpc, network) = (resolver.GetService<PeerOptions>(), resolver.GetService<IRpc>(), resolver.GetService<ISwitch>());
                var services = new ReplicationServices(
                    options.DataDirectory,
                    network,
                    new SyncClient(
                        rpc,
                        network,
                        RpcMethods.RecordsSync,
                        BackgroundWork.For(system, typeof(AntiEntropyActor), resolver.GetService<TimeProvider>()),
                        "ratings and settlements"
                    ),
                    registry.Get<ActorKeys.Gossip>(),
                    resolver.GetService<IPeerDirectory>(),
                    options.Learning.SyncInterval,
                    resolver.GetService<TimeProvider>(),
                    Random.Shared
                );
                var actors = sets(registry)
                    .ToFrozenDictionary(
                        set => set.Name,
                        set => system.ActorOf(ActorProps.Create(() => new AntiEntropyActor(set, services)), "records-" + set.Name)
                    );
                var service = new SyncService<SetSyncRequest, SetSyncReply>(
                    SetSyncRequest.Parser,
                    SetReconciliation.IsValid,
                    // A set that this peer does not store, such as settlements on a light peer, is reported as empty.
                    (request, cancellationToken) =>
                        actors.TryGetValue(request.Set, out var actor)
                            ? actor.Ask<SetSyncReply>(request, ReplyTimeout, cancellationToken)
                            : Task.FromResult(SetReconciliation.CreateEmptyReply(request))
                );
                rpc.Handle(RpcMethods.RecordsSync, service.Serve);
            }
        );
}
