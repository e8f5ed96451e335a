using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Matrix.Remote;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Matrix;

/// <summary>Extension methods that add the capability matrix to a peer. The capability matrix is the feature that searches and ranks tools.</summary>
public static class MatrixExtensions
{
    /// <summary>
    /// Registers the actor that searches and ranks tools, under <see cref="ActorKeys.Matrix"/>. Requires the <see cref="PeerOptions"/>,
    /// <see cref="PeerIdentity"/>, <see cref="TimeProvider"/>, <see cref="IPeerDirectory"/> and <see cref="PublicExchange"/> services.
    /// <c>ITrust</c>, <c>VectorStore</c> and <c>PeerSearch</c> are optional.
    /// </summary>
    public static AkkaConfigurationBuilder WithMatrix(this AkkaConfigurationBuilder builder) =>
        builder.WithActors(
            (system, registry, resolver) =>
            {
                var services = new MatrixServices(
                    resolver.GetService<PeerOptions>().DataDirectory,
                    resolver.GetService<PeerIdentity>(),
                    resolver.GetService<TimeProvider>(),
                    resolver.GetService<PublicExchange>(),
                    Random.Shared,
                    resolver.GetService<ITrust>(),
                    resolver.GetService<VectorStore>()
                )
                {
                    Directory = resolver.GetService<IPeerDirectory>(),
                    RowWriterFactory = MatrixStore.Shared.GetWriterFactory(resolver.GetService<PeerOptions>(), Logging.GetLogger(system, typeof(MatrixStore))),
                };
                var matrix = system.StartChild(
                    Component.Matrix,
                    Supervision.RestartAfterStop(
                        system,
                        ActorProps.Create(() => new MatrixActor(services, registry)),
                        "capabilities",
                        MatrixActor.WriteFailedRefusal
                    ),
                    "matrix"
                );
                registry.Register<ActorKeys.Matrix>(matrix);
                resolver.GetService<PeerSearch>()?.Serve(matrix);
            }
        );
}
