using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Followers;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Actors.Tools.Schemas;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Tools;

/// <summary>Extension methods that let a process sell tool calls.</summary>
internal static class SellerExtensions
{
    /// <summary>Registers the <see cref="Seller"/> with the runners that every process has. A leader and a follower share this registration.</summary>
    public static IServiceCollection AddSeller(this IServiceCollection services) =>
        services
            .AddSingleton(s => ActivatorUtilities.CreateInstance<ProviderServices>(s) with { Log = s.GetLog(typeof(ToolsExtensions)) })
            .AddSingleton(s => BackgroundWork.For(s.GetRequiredService<ActorSystem>(), typeof(ToolsActor), s.GetRequiredService<TimeProvider>()))
            .AddSingleton<ToolRequestSigner>()
            .AddSingleton<HttpRunner>()
            .AddAlias<IToolRunner, HttpRunner>()
            .AddSingleton(CreateServerPool)
            .AddSingleton(CreateMcpRunner)
            .AddSingleton<ToolRunners>()
            .AddSingleton(CreateCatalog)
            .AddSingleton(s => PaidOutcomes.For(s.GetRequiredService<ActorSystem>()))
            .AddSingleton<ToolResultCache>()
            .AddSingleton(s => new CallLog(s.GetRequiredService<ILogger<CallLog>>(), s.GetRequiredService<TimeProvider>()))
            .AddSingleton(Seller.Create)
            .AddSingleton(s => s.GetRequiredService<Seller>().Slots)
            .AddSingleton<ToolRpc>();

    private static McpServerPool CreateServerPool(IServiceProvider services)
    {
        var log = services.GetLog(typeof(ToolsActor));
        var sandbox = new McpSandbox(services.GetRequiredService<PeerOptions>().DataDirectory);
        return new(services.GetRequiredService<TimeProvider>(), sandbox, warning => log.Warning("{0}", warning), services.GetRequiredService<BeginWork>())
        {
            // Only the leader has logins.
            Logins = services.GetService<McpLoginStore>(),
        };
    }

    private static IToolRunner CreateMcpRunner(IServiceProvider services)
    {
        var servers = services.GetRequiredService<McpServerPool>();
        var local = new McpRunner(servers, services.GetRequiredService<IPeerDirectory>(), services.GetRequiredService<PeerOptions>().Database?.Status);
        return services.GetService<PeerCluster>() is { IsLeader: true } cluster ? new BalancedMcpRunner(local, servers, cluster) : local;
    }

    private static ToolCatalog CreateCatalog(IServiceProvider services)
    {
        var builtin = services.GetRequiredService<PeerOptions>().LocalTools is null ? null : services.GetService<BuiltinRunner>();
        return new(services.GetRequiredService<PeerIdentity>().PeerId, services.GetRequiredService<ToolRunners>(), new SchemaCache())
        {
            Local = builtin?.GetLocalTools() ?? [],
        };
    }
}
