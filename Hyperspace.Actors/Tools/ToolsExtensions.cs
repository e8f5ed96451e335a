using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Files;
using Hyperspace.Actors.Tools.Followers;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Runners.Review;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Tools;

/// <summary>Extension methods that add the tool subsystem to an actor system.</summary>
public static class ToolsExtensions
{
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(4);

    /// <summary>
    /// Registers the actor <see cref="ActorKeys.Tools"/> and serves the RPC methods <c>tool.invoke</c> and <c>capabilities.get</c>. Requires the services
    /// <see cref="PeerIdentity"/>, <see cref="PeerOptions"/>, <see cref="HybridClock"/>, <see cref="TimeProvider"/>, <see cref="ISwitch"/>, <see cref="IRpc"/>
    /// and <see cref="IIndex"/>. Also requires the services added by <see cref="ReputationExtensions.AddTrust"/>, and
    /// <see cref="IPeerDirectory"/>, <see cref="PublicExchange"/>, <see cref="PublicTools"/> and <see cref="ToolHashes"/>.
    /// To make tools searchable through <see cref="ActorKeys.Matrix"/>, register that actor
    /// beforehand. The session and channel actors are looked up when needed, so they can be registered later.
    /// </summary>
    public static AkkaConfigurationBuilder WithTools(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-tools", SerializerIds.Tools, ToolsJournal.Format)
            .WithActors(
                (system, registry, resolver) =>
                {
                    var peer = new PeerServices(
                        resolver.GetService<PeerIdentity>(),
                        resolver.GetService<PeerOptions>(),
                        resolver.GetService<ISwitch>(),
                        resolver.GetService<IRpc>(),
                        resolver.GetService<IIndex>(),
                        resolver.GetService<HybridClock>(),
                        resolver.GetService<TimeProvider>(),
                        resolver.GetService<ITrust>(),
                        resolver.GetService<IPeerDirectory>()
                    )
                    {
                        Log = Logging.GetLogger(system, typeof(ToolsExtensions)),
                    };
                    Start(system, registry, peer, resolver);
                }
            )
            .WaitForRecovery<ActorKeys.Tools>(new ToolCommands.List(), "this peer has no tools");

    private static bool IsPublic(ToolId id, ToolCatalog catalog, CapabilityStore store) =>
        ToolDefinitionValidation.ParseId(id) is var (provider, name)
        && (provider == catalog.Self ? catalog.State.Tools.GetValueOrDefault(name)?.Definition : store.GetAndTouch(provider)?.Record.Find(name))
            is { Audience.IsPublic: true };

    private static string HashDefinition(ToolId id, ToolCatalog catalog, CapabilityStore store)
    {
        if (ToolDefinitionValidation.ParseId(id) is not var (provider, name))
        {
            return "";
        }

        var tool =
            provider == catalog.Self
                ? catalog.FindForLocalCall(name)?.Definition
                : (store.FindInCircles(provider, name) ?? store.GetAndTouch(provider)?.Record)?.Find(name);
        if (tool is null)
        {
            return "";
        }

        return Convert.ToHexStringLower(
            SHA256.HashData(Encoding.UTF8.GetBytes($"{tool.Description}\0{CanonicalSchema.ToCanonicalString(tool.InputSchema)}")),
            0,
            8
        );
    }

    // The exchange stops with the peer, so the subscriptions need no disposal.
    private static void Subscribe(PublicExchange exchange, PeerServices peer, CapabilityStore store, CapabilityFollower follower)
    {
        peer.Directory.Changed += store.OnDirectoryChanged;
        exchange.Subscribe([EnvelopeTypes.CapabilityDigest], (digests, _) =>
        {
            digests.ToList().ForEach(digest => follower.OnDigest(CapabilityDigests.Read(digest)!));
            return Task.CompletedTask;
        });
        exchange.Records.Subscribe([EnvelopeTypes.Capabilities, EnvelopeTypes.CapabilityDigest], (changes, _) =>
        {
            foreach (var envelope in changes.Added.Where(envelope => envelope.Author != peer.Identity.PeerId))
            {
                // A member counts as online from the record's arrival. The member's own clock only identifies a record that was stored long ago.
                var fresh = peer.Time.GetUtcNow() + DiscoveryLimits.DigestLifetime;
                var dated = CapabilityRecords.GetLiveUntil(envelope);
                var liveUntil = fresh - dated <= DiscoveryLimits.MaxMemberClockSkew || peer.Switch.ConnectedPeers.Contains(envelope.Author) ? fresh : dated;
                if (CapabilityRecords.Read(envelope, out string _) is { } record)
                {
                    peer.Switch.AddAddresses(record.Peer, record.Addresses);
                    store.AddCircleRecord(record with { LiveUntil = liveUntil }, envelope.Audience);
                }
                else if (CapabilityDigests.Read(envelope) is { } digest)
                {
                    store.AddCircleDigest(digest with { LiveUntil = liveUntil }, envelope.Audience);
                }
            }

            // Removals come last, so that a tool does not disappear while its record is replaced.
            store.RemoveCircleRecords(changes.Removed.Except(changes.Added.Select(envelope => envelope.Id)).ToHashSet());
            return Task.CompletedTask;
        });
    }

    private static void Start(ActorSystem system, IActorRegistry registry, PeerServices peer, IDependencyResolver resolver)
    {
        var pages = new FetchPageTool();
        var http = new HttpRunner(new ToolRequestSigner(peer.Identity, peer.Time), resolver.GetService<HttpRunner.Connector>());
        var agents = new A2aHttpClients();

        // Dispose only after all calls have finished.
        system.CloseAfterTermination(agents.Dispose);
        var log = Logging.GetLogger(system, typeof(ToolsActor));
        var agentTasks = new A2aTaskStore(peer.Options, peer.Time, log);
        system.CloseAfterTermination(agentTasks.Dispose);
        var beginWork = BackgroundWork.For(system, typeof(ToolsActor), peer.Time);
        var servers = new McpServerPool(peer.Time, new McpSandbox(peer.Options.DataDirectory), warning => log.Warning("{0}", warning), beginWork)
        {
            Logins = new McpLoginStore(peer.Options.DataDirectory, warning => log.Warning("{0}", warning), peer.Options.Database),
        };
        var cluster = PeerCluster.For(system);
        var status = peer.Options.Database?.Status;
        var mcp = new McpRunner(servers, peer.Directory, status);
        var local = peer.Options.LocalTools;
        var files = new ToolFolders(local?.Folders ?? [], peer.Options.DataDirectory);
        var folders = new DocumentIndexCache(files, beginWork);
        var builtin = new BuiltinRunner([
            new DocsSearchTool(folders),
            new DocsReadTool(folders),
            pages,
            new WebResearchTool(pages, local?.Search),
            new CodeReviewTool(files, pages),
            new MemoryStorageTool(registry, peer.Time),
        ]);
        var runners = new ToolRunners([
            builtin,
            http,
            cluster is null ? mcp : new BalancedMcpRunner(mcp, servers, cluster),
            new A2aRunner(agents, agentTasks, peer.Time) { IsStopping = () => CoordinatedShutdown.Get(system).ShutdownReason is not null },
            new AgentRunner(registry),
            new ConnectionRunner(registry),
        ]);
        var catalog = new ToolCatalog(peer.Identity.PeerId, runners, new SchemaCache()) { Local = local is null ? [] : builtin.GetLocalTools() };
        agentTasks.ExpireInterrupted(task =>
            catalog.State.Tools.GetValueOrDefault(task.Tool)?.Provider is { } provider
                ? runners.GetRunner(provider).DismissAsync(provider.Configuration, task.Id)
                : Task.CompletedTask
        );
        PeerTelemetry.Tools.Add(system, () => catalog.State.Tools.Count);
        var matrix = registry.TryGet<ActorKeys.Matrix>(out var known) ? known : null;
        var feed = new SearchIndexFeed(matrix, peer.Identity.PeerId);
        var store = new CapabilityStore(peer.Time, peer.Directory, feed.Others);
        var exchange = resolver.GetService<PublicExchange>();
        resolver.GetService<PublicTools>().SetSource(id => IsPublic(new ToolId(id), catalog, store));
        resolver.GetService<ToolHashes>().SetSource(id => HashDefinition(new ToolId(id), catalog, store));
        var fetcher = new CapabilityFetcher(peer, store);
        var traffic = resolver.GetService<ITrafficBudget>();
        var follower = new CapabilityFollower(peer, store, fetcher, traffic, exchange);
        Subscribe(exchange, peer, store, follower);
        store.Removed += follower.OnInvalidated;
        var followers = new FollowerTable();
        var localRecord = new OwnRecord(peer, exchange.Records, () => catalog.State, () => peer.Switch.ListenAddresses.VisibleFrom(peer.Switch.NetworkScope));
        var pricesLog = Logging.GetLogger(system, typeof(PriceQuotes));
        var prices = new PriceQuotes(
            peer.Options.DataDirectory,
            pricesLog,
            share: PriceQuotes.Shared.GetWriterFactory(peer.Options, pricesLog),
            peers: resolver.GetService<IPeerDirectory>()
        );
        system.CloseAfterTermination(prices.Dispose);
        var seller = Seller.Create(system, resolver, peer, catalog);
        resolver.GetService<CachedTools>().SetSource(peer, catalog, store, prices, seller.Slots);
        var slots = new SlotRpc(seller);
        var outcomes = resolver.GetService<OutcomeLog>();
        var windows = outcomes is null ? null : new WindowStore(outcomes, peer.Directory);
        var queue = new CallQueue(system.StartChild(Component.Tools, ActorProps.Create(() => new CallQueueActor(peer, slots.ServeAsync, windows)), "queue"));
        store.Changed += queue.OnProvidersChanged;
        catalog.Changed += queue.OnProvidersChanged;
        outcomes?.WorkerRated += queue.OnProvidersChanged;
        var services = new InvocationServices(peer, catalog, store, fetcher, follower, prices, seller.Results, seller.Log, registry, cluster)
        {
            Observed = resolver.GetService<ObservedCalls>(),
            Files = new FileTransfers(peer, seller.Files!),
            Queue = queue,
            Slots = seller.Slots,
        };

        var publisher =
            peer.Options.Profile != PeerProfile.Full
                ? null
                : system.StartChild(
                    Component.Tools,
                    ActorProps.Create(() => new CapabilityPublisherActor(peer, localRecord, followers, exchange)),
                    "publisher"
                );
        var providers = new ProviderSearch(peer, store, fetcher, follower.IsCurrent, traffic, BitConverter.ToUInt32(RandomNumberGenerator.GetBytes(4)));
        var search = new ToolDiscovery(peer, catalog, store, follower, providers, matrix);
        var discovery = system.StartChild(Component.Tools, ActorProps.Create(() => new DiscoveryActor(search, peer, follower, prices)), "discovery");
        var projections = new RegistryProjections(catalog, cluster?.Tools.Publish(system, () => ReplicatedTools.ToEntries(catalog.State)), feed, publisher);
        var tools = Supervision.RestartAfterStop(
            system,
            ActorProps.Create(() => new ToolRegistryActor(seller, servers, projections, new AgentCardReader(agents))),
            "tools",
            ToolRegistryActor.JournalFailed
        );
        var toolRegistry = system.StartChild(Component.Tools, tools, "registry");
        var cards = new AgentCardResolver(peer, catalog, fetcher, store);
        registry.Register<ActorKeys.Tools>(
            system.StartChild(Component.Tools, ActorProps.Create(() => new ToolsActor(services, toolRegistry, discovery, cards)), "calls")
        );

        var historyFile = Path.Combine(peer.Options.DataDirectory, CallHistoryStore.FileName);
        var history = ActorProps.Create(() =>
            new CallHistoryActor(historyFile, peer.Options.Retention.Traces, seller.Results, seller.Files!, peer.Directory, peer.Time)
        );
        registry.Register<ActorKeys.CallHistory>(system.StartChild(Component.Tools, history, "call-history"));
        system.EventStream.Subscribe<CallServed>(registry.Get<ActorKeys.CallHistory>());

        var handler = new ToolRpc(seller);
        var router = cluster is null ? null : new InvocationRouter(system, cluster, handler, seller, peer.Switch);
        peer.Rpc.Handle(RpcMethods.ToolInvoke, router is null ? handler.InvokeAsync : router.InvokeAsync);
        peer.Rpc.Handle(RpcMethods.FileGet, services.Files.ServeAsync);
        peer.Rpc.Handle(RpcMethods.FileOffer, (call, stop) => services.Files.AcceptAsync(call, seller.AdmitFilesAsync, stop));
        peer.Rpc.Handle(RpcMethods.ToolSlot, slots.ServeAsync);
        peer.Rpc.Handle(RpcMethods.ToolStream, handler.StreamAsync);
        peer.Rpc.Handle(RpcMethods.ToolStreamPay, (call, _) => handler.PayAsync(call));
        new LostCallRpc(seller, PaidOutcomes.For(system)) { ForwardStop = router is null ? null : router.StopAsync }.Register(peer.Rpc);
        peer.Rpc.Handle(RpcMethods.CapabilitiesGet, new CapabilityServer(peer, catalog, localRecord, followers).ServeAsync);
        peer.Rpc.Handle(RpcMethods.CapabilitiesChanged, (call, _) => follower.ServeChangedAsync(call));
        peer.Rpc.Handle(RpcMethods.CapabilitiesCard, cards.ServeAsync);
        peer.Rpc.Handle(RpcMethods.CapabilitiesTool, new AbridgedTools(peer, catalog).ServeAsync);
        resolver.GetService<ToolsRuntime>().Set(new ToolComponents(system, services, seller, search, fetcher, follower));
        var shop = peer.Options.Pay is { } pay ? resolver.GetService<ToolSales>().Shop = HttpShop.Create(seller, pay, resolver, log) : null;
        if (cluster is not null)
        {
            LeaderSalesHandlers.Register(system, cluster, peer.Options.Pay, shop, resolver.GetService<IHttpTrafficLog>());
        }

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
}
