using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Actors.Replication;
using Hyperspace.Actors.Reputation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Matrix;

/// <summary>Extension methods that add the capability matrix to a peer. The capability matrix is the feature that searches and ranks tools.</summary>
public static class MatrixExtensions
{
    private const int MaxConcurrentSyncRequests = 4;
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(4);

    /// <summary>
    /// Registers the actor that searches and ranks tools, under <see cref="ActorKeys.Matrix"/>, and serves the <c>matrix.sync</c> RPC method. Requires the
    /// <see cref="PeerOptions"/>, <see cref="PeerIdentity"/>, <see cref="HybridClock"/>, <see cref="TimeProvider"/>, <see cref="ISwitch"/>, <see cref="IRpc"/>,
    /// <see cref="IPeerDirectory"/> and <see cref="ICircleRecords"/> services.
    /// <c>ITrust</c> and <c>TextEmbedder</c> are optional. <see cref="ActorKeys.Gossip"/> must be registered first. The caller
    /// must also register <see cref="MatrixGossip.Topic"/> as the validator for the gossip topics <see cref="Topics.MatrixFeedback"/> and
    /// <see cref="Topics.MatrixModel"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithMatrix(this AkkaConfigurationBuilder builder) =>
        builder.WithActors(
            (system, registry, resolver) =>
            {
                var services = new MatrixServices(
                    resolver.GetService<PeerOptions>().DataDirectory,
                    resolver.GetService<PeerIdentity>(),
                    resolver.GetService<HybridClock>(),
                    resolver.GetService<TimeProvider>(),
                    resolver.GetService<IRpc>(),
                    resolver.GetService<ISwitch>(),
                    Random.Shared,
                    resolver.GetService<ITrust>(),
                    resolver.GetService<TextEmbedder>()
                )
                {
                    Directory = resolver.GetService<IPeerDirectory>(),
                    CircleRecords = resolver.GetService<ICircleRecords>(),
                    RowWriterFactory = MatrixStore.Shared.GetWriterFactory(resolver.GetService<PeerOptions>(), Logging.GetLogger(system, typeof(MatrixStore))),
                };
                var matrix = system.ActorOf(
                    Supervision.RestartAfterStop(ActorProps.Create(() => new MatrixActor(services, registry)), "capabilities", MatrixActor.WriteFailedRefusal),
                    "matrix"
                );
                registry.Register<ActorKeys.Matrix>(matrix);
                var service = new SyncService<MatrixSyncRequest, MatrixSyncReply>(
                    MatrixSyncRequest.Parser,
                    _ => true,
                    (request, cancellationToken) => matrix.Ask<MatrixSyncReply>(request, AskTimeout, cancellationToken),
                    MaxConcurrentSyncRequests
                );
                services.Rpc.Handle(RpcMethods.MatrixSync, service.Serve);
            }
        );
}
