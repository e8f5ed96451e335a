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
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Matrix;

/// <summary>Extension methods that add the capability matrix to a peer. The capability matrix is the feature that searches and ranks tools.</summary>
internal static class MatrixExtensions
{
    /// <summary>Registers the services of the matrix, and of searches at other peers.</summary>
    public static IServiceCollection AddMatrix(this IServiceCollection services) =>
        services.AddSingleton(CreateServices).AddSingleton<PeerSearch>().AddSingleton<ApiSearch>();

    /// <summary>Starts <see cref="ActorKeys.Matrix"/>, which searches and ranks tools. Requires <see cref="AddMatrix"/>.</summary>
    public static AkkaConfigurationBuilder WithMatrix(this AkkaConfigurationBuilder builder) =>
        builder.WithActors(
            (system, registry, resolver) =>
            {
                var services = resolver.GetRequiredService<MatrixServices>();
                var props = ActorProps.Create(() => new MatrixActor(services, registry));
                var supervisor = Supervision.RestartAfterStop(system, props, "capabilities", MatrixActor.WriteFailedRefusal);
                var matrix = system.StartChild(Component.Matrix, supervisor, "matrix");
                registry.Register<ActorKeys.Matrix>(matrix);
                resolver.GetRequiredService<PeerSearch>().Serve(matrix);
            }
        );

    private static MatrixServices CreateServices(IServiceProvider services)
    {
        var options = services.GetRequiredService<PeerOptions>();
        return new(
            options.DataDirectory,
            services.GetRequiredService<PeerIdentity>(),
            services.GetRequiredService<TimeProvider>(),
            services.GetRequiredService<PublicExchange>(),
            services.GetRequiredService<Random>(),
            services.GetRequiredService<ITrust>(),
            services.GetService<VectorStore>()
        )
        {
            Directory = services.GetRequiredService<IPeerDirectory>(),
            RowWriterFactory = MatrixStore.Shared.GetWriterFactory(options, services.GetLog(typeof(MatrixStore))),
        };
    }
}
