using System.Collections.Frozen;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Replication;

/// <summary>Wires the replicated sets into a peer.</summary>
internal static class ReplicationExtensions
{
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(4);

    /// <summary>
    /// Keeps sets of gossiped records equal among neighbours, and serves <c>records.sync</c>. Call it after the actors that consume them are
    /// registered. Needs <see cref="PeerOptions"/>, <see cref="ISwitch"/>, <see cref="IRpc"/> and <see cref="TimeProvider"/> among the services.
    /// </summary>
    /// <param name="builder">The peer's actors.</param>
    /// <param name="sets">The sets.</param>
    /// <param name="isTrusted">Whether the records of an author have a place of their own.</param>
    public static AkkaConfigurationBuilder WithReplicatedSets(
        this AkkaConfigurationBuilder builder,
        Func<IActorRegistry, IReadOnlyList<ReplicatedSet>> sets,
        Func<Akka.DependencyInjection.IDependencyResolver, Func<string, bool>> isTrusted
    ) =>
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
                        BackgroundWork.Of(system, typeof(AntiEntropyActor), resolver.GetService<TimeProvider>()),
                        "ratings and settlements"
                    ),
                    registry.Get<ActorKeys.Gossip>(),
                    isTrusted(resolver),
                    options.Learning.SyncInterval,
                    resolver.GetService<TimeProvider>(),
                    Random.Shared
                );
                var actors = sets(registry)
                    .ToFrozenDictionary(
                        set => set.Name,
                        set => system.ActorOf(ActorProps.Of(() => new AntiEntropyActor(set, services)), "records-" + set.Name)
                    );
                var service = new SyncService<SetSyncRequest, SetSyncReply>(
                    SetSyncRequest.Parser,
                    SetReconciliation.IsValid,
                    // Of a set that is not kept here, as settlements at a light peer, there is nothing.
                    (request, cancellationToken) =>
                        actors.TryGetValue(request.Set, out var actor)
                            ? actor.Ask<SetSyncReply>(request, AnswerTimeout, cancellationToken)
                            : Task.FromResult(SetReconciliation.AnswerOfEmpty(request))
                );
                rpc.Handle(RpcMethods.RecordsSync, service.Serve);
            }
        );
}
