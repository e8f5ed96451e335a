using Akka.Actor;
using Akka.Cluster;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Schemas;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>Extension methods that distribute incoming tool calls across the processes of a cluster.</summary>
internal static class MemberToolsExtensions
{
    /// <summary>
    /// Adds the shard region that assigns each calling peer to a cluster process. That process serves all of the caller's tool calls that have no voucher.
    /// </summary>
    public static AkkaConfigurationBuilder WithCallers(this AkkaConfigurationBuilder builder) =>
        builder.WithShardedEntities<CallerActor>(
            "callers",
            (system, _, _) => _ => ActorProps.Create(() => new CallerActor(PeerCluster.For(system)!)),
            message => message is ICallCommand call && !ChannelIds.IsValidId(call.EntityId) ? call.EntityId : null
        );

    /// <summary>
    /// Configures a cluster member to serve the calls that the gateway routes to it. Requires the services <see cref="PeerIdentity"/>,
    /// <see cref="PeerOptions"/>, <see cref="HybridClock"/>, <see cref="TimeProvider"/> and <see cref="IPeerDirectory"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithMemberTools(this AkkaConfigurationBuilder builder) =>
        builder
            .WithActors(
                (system, registry, resolver) =>
                {
                    var peer = new ProviderServices(
                        resolver.GetService<PeerIdentity>(),
                        resolver.GetService<PeerOptions>(),
                        resolver.GetService<HybridClock>(),
                        resolver.GetService<TimeProvider>(),
                        resolver.GetService<IPeerDirectory>()
                    );
                    var cluster = PeerCluster.For(system)!;
                    var http = new HttpRunner(new ToolRequestSigner(peer.Identity, peer.Time));
                    system.CloseAfterTermination(http.Dispose);

                    // A loopback URL refers to the gateway's machine, where the tool was registered.
                    var isOnGatewayHost = cluster.GatewayAddress!.Host == Akka.Cluster.Cluster.Get(system).SelfAddress.Host;
                    var runners = new ToolRunners([
                        new GatewayRunner(cluster, http.Type, http, configuration => isOnGatewayHost || !HttpRunner.HasMachineLocalUrl(configuration)),
                        new GatewayRunner(cluster, AgentRunner.TypeName, new AgentRunner(registry)),
                        new GatewayRunner(cluster, BuiltinRunner.TypeName),
                        new GatewayRunner(cluster, McpRunner.TypeName),
                        new GatewayRunner(cluster, A2aRunner.TypeName),
                    ]);
                    var catalog = new ToolCatalog(peer.Identity.PeerId, runners, new SchemaCache());
                    var callLog = new CallLog(resolver.GetService<ILoggerFactory>().CreateLogger<CallLog>(), peer.Time);
                    var (log, outcomes) = (Logging.GetLogger(system, typeof(ToolInvokeHandler)), new ToolResultCache(PaidOutcomes.For(system)));
                    var calls = new InboundToolCalls(peer, catalog, system.Report, callLog, resolver.GetService<DailyQuotas>());
                    var handler = ToolInvokeHandler.Create(calls, registry, outcomes, new UnsentResponseLimiter(), peer.Time, log);
                    InvocationRouter.Serve(cluster, handler, new ToolRegistryReadCopy(system, catalog), peer.Options.Database?.Status, peer.Time);
                }
            )
            .WithCallers();
}
