using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Files;
using Hyperspace.Actors.Tools.Followers;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Tools;

/// <summary>Extension methods that add the tool subsystem to a peer.</summary>
internal static class ToolsExtensions
{
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(4);

    /// <summary>Registers the services with which a leader registers, discovers, buys and sells tools.</summary>
    public static IServiceCollection AddTools(this IServiceCollection services, PeerOptions options)
    {
        services.AddSingleton(s => ActivatorUtilities.CreateInstance<PeerServices>(s) with { Log = s.GetLog(typeof(ToolsExtensions)) });
        services.AddSeller().AddBuiltinTools(options).AddDiscovery();
        services.AddSingleton<PublicOffersSource>(s => stop => s.GetRequiredService<ToolCatalog>().GetPublicOffersAsync(stop));

        // The runners that only a leader has.
        services.AddSingleton(CreateLoginStore);
        services.AddStore(_ => new A2aHttpClients());
        services.AddStore(s => ActivatorUtilities.CreateInstance<A2aTaskStore>(s, s.GetLog(typeof(ToolsActor))));
        services.AddSingleton<AgentCardReader>();
        services.AddSingleton<IToolRunner>(CreateA2aRunner);
        services.AddSingleton<IToolRunner, AgentRunner>();
        services.AddSingleton<IToolRunner, ConnectionRunner>();

        // Buying.
        services.AddStore(CreatePriceQuotes).AddAlias<IPriceQuotes, PriceQuotes>();
        services.AddSingleton<WindowStore>();
        services.AddSingleton<CallQueue>();
        services.AddSingleton<FileTransfers>();
        services.AddSingleton<ObservedCalls>();
        services.AddSingleton(s => ActivatorUtilities.CreateInstance<SessionCancellations>(s, s.GetLog(typeof(ToolsExtensions))));
        services.AddSingleton<InvocationServices>();
        services.AddSingleton(s => RecoveredResults.CreatePayeeCall(s.GetRequiredService<IRpc>(), s.GetRequiredService<FileTransfers>()));

        // Selling.
        services.AddSingleton<SlotRpc>();
        services.AddSingleton(CreateLostCallRpc);
        if (options.Cluster is not null)
        {
            services.AddSingleton<InvocationRouter>();
        }

        services.AddSingleton(s => new SalesCheck(
            options,
            s.GetRequiredService<Micropayments.Charge.PaymentRoutes>(),
            s.GetRequiredService<ToolCatalog>(),
            s.GetRequiredService<TimeProvider>()
        ));
        if (options.Pay is { } pay)
        {
            services.AddSingleton(s => HttpShop.Create(s, pay));
            services.AddSingleton(s => new ToolSales(s.GetRequiredService<HttpShop>(), s.GetService<IHttpTrafficLog>()));
        }

        return services;
    }

    /// <summary>
    /// Starts <see cref="ActorKeys.Tools"/> and <see cref="ActorKeys.CallHistory"/>, and serves the RPC methods of tools, files and capabilities. Requires
    /// <see cref="AddTools"/>. Start <see cref="ActorKeys.Matrix"/> first.
    /// </summary>
    public static AkkaConfigurationBuilder WithTools(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-tools", SerializerIds.Tools, ToolsJournal.Format)
            .WithActors(StartQueue)
            .WithActors(StartTools)
            .WithActors(StartCallHistory)
            .WithActors(AttachHandlers)
            .WithActors(StopWithPeer)
            .WaitForRecovery<ActorKeys.Tools>(new ToolCommands.List(), "this peer has no tools");

    private static void StartQueue(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var peer = resolver.GetRequiredService<PeerServices>();
        var slots = resolver.GetRequiredService<SlotRpc>();
        var windows = resolver.GetRequiredService<WindowStore>();
        var props = ActorProps.Create(() => new CallQueueActor(peer, slots.ServeAsync, windows));
        registry.Register<CallQueueActor>(system.StartChild(Component.Tools, props, "queue"));

        var queue = resolver.GetRequiredService<CallQueue>();
        resolver.GetRequiredService<CapabilityStore>().Changed += queue.OnProvidersChanged;
        resolver.GetRequiredService<ToolCatalog>().Changed += queue.OnProvidersChanged;
        resolver.GetRequiredService<OutcomeLog>().WorkerRated += queue.OnProvidersChanged;
    }

    private static void StartTools(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var services = resolver.GetRequiredService<InvocationServices>();
        var search = resolver.GetRequiredService<ToolDiscovery>();
        var follower = resolver.GetRequiredService<CapabilityFollower>();
        var prices = resolver.GetRequiredService<IPriceQuotes>();
        var cards = resolver.GetRequiredService<AgentCardResolver>();
        resolver.GetRequiredService<A2aTaskStore>().ExpireInterrupted(task => services.Catalog.DismissAsync(task.Tool, task.Id));
        resolver.GetRequiredService<CapabilityIntake>().Start();
        PeerTelemetry.Tools.Add(system, () => services.Catalog.State.Tools.Count);

        var discovery = system.StartChild(Component.Tools, ActorProps.Create(() => new DiscoveryActor(search, services.Peer, follower, prices)), "discovery");
        var tools = StartRegistry(system, resolver);
        var calls = ActorProps.Create(() => new ToolsActor(services, tools, discovery, cards));
        registry.Register<ActorKeys.Tools>(system.StartChild(Component.Tools, calls, "calls"));
    }

    private static IActorRef StartRegistry(ActorSystem system, IDependencyResolver resolver)
    {
        var seller = resolver.GetRequiredService<Seller>();
        var servers = resolver.GetRequiredService<McpServerPool>();
        var cards = resolver.GetRequiredService<AgentCardReader>();
        var isPublishing = seller.Peer.Options.Profile == PeerProfile.Full;
        var publisher = isPublishing ? system.StartChild(Component.Tools, resolver.Props<CapabilityPublisherActor>(), "publisher") : null;
        var replicate = PeerCluster.For(system)?.Tools.Publish(system, () => ReplicatedTools.ToEntries(seller.Catalog.State));
        var projections = new RegistryProjections(seller.Catalog, replicate, resolver.GetRequiredService<SearchIndexFeed>(), publisher);
        var props = ActorProps.Create(() => new ToolRegistryActor(seller, servers, projections, cards));
        return system.StartChild(Component.Tools, Supervision.RestartAfterStop(system, props, "tools", ToolRegistryActor.JournalFailed), "registry");
    }

    private static void StartCallHistory(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var history = resolver.Props<CallHistoryActor>();
        registry.Register<ActorKeys.CallHistory>(system.StartChild(Component.Tools, history, "call-history"));
        system.EventStream.Subscribe<CallServed>(registry.Get<ActorKeys.CallHistory>());
    }

    private static void AttachHandlers(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var rpc = resolver.GetRequiredService<IRpc>();
        var seller = resolver.GetRequiredService<Seller>();
        var calls = resolver.GetRequiredService<ToolRpc>();
        var files = resolver.GetRequiredService<FileTransfers>();
        var follower = resolver.GetRequiredService<CapabilityFollower>();
        rpc.Handle(RpcMethods.ToolInvoke, resolver.GetService<InvocationRouter>() is { } router ? router.InvokeAsync : calls.InvokeAsync);
        rpc.Handle(RpcMethods.FileGet, files.ServeAsync);
        rpc.Handle(RpcMethods.FileOffer, (call, stop) => files.AcceptAsync(call, seller.AdmitFilesAsync, stop));
        rpc.Handle(RpcMethods.ToolSlot, resolver.GetRequiredService<SlotRpc>().ServeAsync);
        rpc.Handle(RpcMethods.ToolStream, calls.StreamAsync);
        rpc.Handle(RpcMethods.ToolStreamPay, (call, _) => calls.PayAsync(call));
        resolver.GetRequiredService<LostCallRpc>().Register(rpc);
        rpc.Handle(RpcMethods.CapabilitiesGet, resolver.GetRequiredService<CapabilityServer>().ServeAsync);
        rpc.Handle(RpcMethods.CapabilitiesChanged, (call, _) => follower.ServeChangedAsync(call));
        rpc.Handle(RpcMethods.CapabilitiesCard, resolver.GetRequiredService<AgentCardResolver>().ServeAsync);
        rpc.Handle(RpcMethods.CapabilitiesTool, resolver.GetRequiredService<AbridgedTools>().ServeAsync);
        if (PeerCluster.For(system) is { } cluster)
        {
            LeaderSalesHandlers.Register(system, cluster, seller.Peer.Options.Pay, resolver.GetService<HttpShop>(), resolver.GetService<IHttpTrafficLog>());
        }
    }

    private static void StopWithPeer(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var seller = resolver.GetRequiredService<Seller>();
        var servers = resolver.GetRequiredService<McpServerPool>();
        var pages = resolver.GetRequiredService<FetchPageTool>();
        var http = resolver.GetRequiredService<HttpRunner>();
        var folders = resolver.GetRequiredService<DocumentIndexCache>();
        CoordinatedShutdown
            .Get(system)
            .AddTask(CoordinatedShutdown.PhaseServiceStop, "stop-tools", async () =>
            {
                await seller.StopAsync().ConfigureAwait(false);
                await servers.DisposeAsync().AsTask().WaitAsync(StopTimeout, system.GetClock()).ConfigureAwait(false);
                pages.Dispose();
                http.Dispose();
                folders.Dispose();
                return Akka.Done.Instance;
            });
    }

    private static McpLoginStore CreateLoginStore(IServiceProvider services)
    {
        var options = services.GetRequiredService<PeerOptions>();
        var log = services.GetLog(typeof(ToolsActor));
        return new(options.DataDirectory, warning => log.Warning("{0}", warning), options.Database);
    }

    private static A2aRunner CreateA2aRunner(IServiceProvider services)
    {
        var shutdown = CoordinatedShutdown.Get(services.GetRequiredService<ActorSystem>());
        return new(services.GetRequiredService<A2aHttpClients>(), services.GetRequiredService<A2aTaskStore>(), services.GetRequiredService<TimeProvider>())
        {
            IsStopping = () => shutdown.ShutdownReason is not null,
        };
    }

    private static PriceQuotes CreatePriceQuotes(IServiceProvider services)
    {
        var options = services.GetRequiredService<PeerOptions>();
        var log = services.GetLog(typeof(PriceQuotes));
        return new(options.DataDirectory, log, share: PriceQuotes.Shared.GetWriterFactory(options, log), peers: services.GetRequiredService<IPeerDirectory>());
    }

    private static LostCallRpc CreateLostCallRpc(IServiceProvider services) =>
        new(services.GetRequiredService<Seller>(), services.GetRequiredService<PaidOutcomes>())
        {
            ForwardStop = services.GetService<InvocationRouter>() is { } router ? router.StopAsync : null,
        };
}
