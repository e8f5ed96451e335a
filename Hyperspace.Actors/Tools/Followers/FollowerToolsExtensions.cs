using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Actors.Tools.Shop;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Tools.Followers;

/// <summary>Extension methods that distribute incoming tool calls across the processes of a cluster.</summary>
internal static class FollowerToolsExtensions
{
    /// <summary>Registers the services with which a follower sells. Requires the services of a <see cref="Seller"/>.</summary>
    public static IServiceCollection AddFollowerTools(this IServiceCollection services) =>
        services
            .AddSingleton<FollowerToolServer>()
            .AddSingleton(s => new FollowerToolSales(s.GetRequiredService<ActorSystem>(), s.GetRequiredService<FollowerToolServer>(), pay =>
                HttpShop.Create(s, pay)
            ));

    /// <summary>Serves the calls of buyers and of the leader. Requires <see cref="AddFollowerTools"/>.</summary>
    public static AkkaConfigurationBuilder WithFollowerTools(this AkkaConfigurationBuilder builder) =>
        builder.WithActors(StopWithFollower).WithActors(ServeAsync);

    private static Task ServeAsync(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var cluster = resolver.GetRequiredService<PeerCluster>();
        var server = resolver.GetRequiredService<FollowerToolServer>();
        cluster.Tools.Subscribe(system, values => server.Update(ReplicatedTools.From(values)));
        cluster.Inbound.Handle<JoinInvocation>(server.JoinAsync);
        cluster.Inbound.Handle<StopInvocation>((call, _) => server.StopAsync(call));
        cluster.Inbound.Handle<RunTool>(server.RunAsync);
        return SalesListener.ListenAsync(system, resolver, server.SellAsync, _ => Task.FromResult(server.GetOffers()));
    }

    private static void StopWithFollower(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var options = resolver.GetRequiredService<PeerOptions>();
        var servers = resolver.GetRequiredService<McpServerPool>();
        CoordinatedShutdown
            .Get(system)
            .AddTask(CoordinatedShutdown.PhaseServiceStop, "stop-mcp-servers", async () =>
            {
                var stopped = servers.DisposeAsync().AsTask();

                // A failover must not wait for the servers to exit.
                var hasSameLeader = options.Database?.Status.LeaderEntry?.Address == options.Leader;
                if (hasSameLeader && PeerCluster.IsAlive(system, PeerCluster.GetProcessId(system)!.Value))
                {
                    await stopped.ConfigureAwait(false);
                }

                return Akka.Done.Instance;
            });
    }
}
