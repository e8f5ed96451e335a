using Akka.Actor;
using Akka.Cluster;
using Akka.DependencyInjection;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Followers;

/// <summary>Extension methods that distribute incoming tool calls across the processes of a cluster.</summary>
internal static class FollowerToolsExtensions
{
    /// <summary>
    /// Configures a follower to serve the calls of buyers and of the leader. Requires the services <see cref="PeerIdentity"/>,
    /// <see cref="PeerOptions"/>, <see cref="HybridClock"/>, <see cref="TimeProvider"/> and <see cref="IPeerDirectory"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithFollowerTools(
        this AkkaConfigurationBuilder builder,
        Func<ActorSystem, IDependencyResolver, RpcHandler, PublicOffersSource, Task> listen
    ) =>
        builder.WithActors(
            async (system, _, resolver) =>
            {
                var peer = new ProviderServices(
                    resolver.GetService<PeerIdentity>(),
                    resolver.GetService<PeerOptions>(),
                    resolver.GetService<HybridClock>(),
                    resolver.GetService<TimeProvider>(),
                    resolver.GetService<IPeerDirectory>()
                )
                {
                    Log = Logging.GetLogger(system, typeof(FollowerToolsExtensions)),
                };
                var cluster = PeerCluster.For(system)!;
                var http = new HttpRunner(new ToolRequestSigner(peer.Identity, peer.Time));
                system.CloseAfterTermination(http.Dispose);

                var log = Logging.GetLogger(system, typeof(FollowerToolServer));
                var servers = new McpServerPool(peer.Time, new McpSandbox(peer.Options.DataDirectory), warning => log.Warning("{0}", warning));
                var runners = new ToolRunners([http, new McpRunner(servers, peer.Directory, peer.Options.Database?.Status)]);
                var catalog = new ToolCatalog(peer.Identity.PeerId, runners, new SchemaCache());
                var seller = Seller.Create(system, resolver, peer, catalog);
                var server = new FollowerToolServer(cluster, catalog, servers, seller, peer);
                resolver.GetService<FollowerToolSales>().Initialize(server, pay => HttpShop.Create(seller, pay, resolver, log));
                cluster.Tools.Subscribe(system, values => server.Update(ReplicatedTools.From(values)));
                cluster.Inbound.Handle<JoinInvocation>(server.JoinAsync);
                cluster.Inbound.Handle<StopInvocation>((call, _) => server.StopAsync(call));
                cluster.Inbound.Handle<RunTool>(server.RunAsync);
                CoordinatedShutdown
                    .Get(system)
                    .AddTask(CoordinatedShutdown.PhaseServiceStop, "stop-mcp-servers", async () =>
                    {
                        // A failover must not wait for the servers to exit.
                        var stopped = servers.DisposeAsync().AsTask();
                        var isLeaving =
                            peer.Options.Database?.Status.LeaderEntry?.Address == peer.Options.Leader
                            && PeerCluster.IsAlive(system, PeerCluster.GetProcessId(system)!.Value);
                        await (isLeaving ? stopped : Task.CompletedTask).ConfigureAwait(false);
                        return Akka.Done.Instance;
                    });
                await listen(system, resolver, server.SellAsync, _ => Task.FromResult(server.GetOffers())).ConfigureAwait(false);
            }
        );
}
