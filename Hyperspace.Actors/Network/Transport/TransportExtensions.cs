using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Ping;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>Extension methods that add networking to a peer.</summary>
public static class TransportExtensions
{
    /// <summary>
    /// Adds the switch and its protocols as services: <see cref="ISwitch"/>, <see cref="IPubSub"/>, <see cref="IContentRouting"/>, <see cref="IRpc"/>,
    /// <see cref="PingService"/> and <see cref="AutoNatClient"/>. Call this method before adding Akka, so that the network starts before the actors and stops
    /// after them.
    /// </summary>
    /// <param name="services">The peer's service collection.</param>
    /// <param name="topics">Creates the gossip validators, keyed by topic prefix.</param>
    public static IServiceCollection AddNetwork(this IServiceCollection services, Func<TimeProvider, IReadOnlyDictionary<string, TopicValidator>> topics)
    {
        services.AddSingleton<Libp2pSwitch>(CreateSwitch);
        services.AddSingleton(s =>
        {
            var time = s.GetRequiredService<TimeProvider>();
            return NetworkProtocols.Create(
                s.GetRequiredService<ISwitch>(),
                s.GetRequiredService<Libp2pSwitch>(),
                s.GetRequiredService<PeerOptions>(),
                s.GetRequiredService<PeerIdentity>(),
                s.GetService<IPeerDirectory>(),
                new NetworkProtocols.Validators(topics(time), CreateBlockCheck(s)),
                new RpcPolicy(s.GetRequiredService<Libp2pSwitch>(), ServesOnlyMembers(s), s.GetRequiredService<PublicOffersSource>()),
                time,
                s.GetRequiredService<ILoggerFactory>()
            );
        });
        services.AddSingleton(s => new NeighborSwitch(
            s.GetRequiredService<Libp2pSwitch>(),
            ServesOnlyMembers(s) ? s.GetRequiredService<IPeerDirectory>() : null,
            s.GetRequiredService<TimeProvider>()
        ));
        services.AddSingleton<ISwitch>(s => s.GetRequiredService<NeighborSwitch>());
        services.AddSingleton<IPubSub>(s => s.GetRequiredService<NetworkProtocols>().PubSub);
        services.AddSingleton<IContentRouting>(s => s.GetRequiredService<NetworkProtocols>().Routing);
        services.AddSingleton<IRpc>(s => s.GetRequiredService<NetworkProtocols>().Rpc);
        services.AddSingleton(s => s.GetRequiredService<NetworkProtocols>().Ping);
        services.AddSingleton(s => s.GetRequiredService<NetworkProtocols>().Reachability.AutoNat);
        services.AddSingleton<ITrafficBudget, TrafficBudget>();
        services.AddSingleton<RelayUsageFile>();
        services.AddHostedService<NetworkLifetime>();
        services.AddSingleton(s => new DhtIndexRouting(
            s.GetRequiredService<NetworkProtocols>().Routing,
            s.GetRequiredService<ISwitch>(),
            s.GetService<IPeerDirectory>(),
            isEnabled: !ServesOnlyMembers(s)
        ));
        services.AddSingleton<IndexService>();
        services.AddSingleton<DhtClient>();
        services.AddSingleton<IIndex>(s => s.GetRequiredService<DhtClient>());
        services.AddSingleton<GossipClient>();
        services.AddSingleton<IGossip>(s => s.GetRequiredService<GossipClient>());
        services.AddHostedService<NetworkRoleService>();
        services.AddSingleton<IdentityProbe>();
        services.AddHostedService(s => s.GetRequiredService<IdentityProbe>());
        services.AddSingleton<PublicRendezvous>();
        services.AddSingleton<IRendezvous>(s => s.GetRequiredService<PublicRendezvous>());
        services.AddHostedService(s => s.GetRequiredService<PublicRendezvous>());
        return services;
    }

    /// <summary>Starts the gossip actor and the DHT actor. Call this method before registering any actors that use the network.</summary>
    public static AkkaConfigurationBuilder WithTransport(this AkkaConfigurationBuilder builder) =>
        builder
            .AddHocon(TransportMailbox.Hocon, HoconAddMode.Append)
            .WithActors(
                (system, registry, resolver) =>
                {
                    var index = resolver.GetService<IndexService>();
                    index.Stored += resolver.GetService<DhtClient>().OnStored;
                    var network = resolver.GetService<ISwitch>();
                    var pubSub = resolver.GetService<IPubSub>();
                    PeerTelemetry.Peers.Add(system, () => network.ConnectedPeers.Count + network.LimitedPeers.Count);
                    registry.Register<ActorKeys.Gossip>(
                        system.StartChild(Component.Transport, GossipActor.CreateProps(pubSub).WithMailbox(TransportMailbox.Id), "gossip")
                    );
                    registry.Register<DhtActor>(system.StartChild(Component.Transport, DhtActor.CreateProps(index).WithMailbox(TransportMailbox.Id), "dht"));
                    resolver.GetService<GossipClient>().Start(system, registry);
                    if (PeerCluster.For(system) is { } cluster)
                    {
                        LeaderRpcProxy.Serve(cluster, resolver.GetService<UnaryCall>());
                    }
                }
            );

    /// <summary>
    /// Joins the network and keeps this peer connected, through the bootstrap peers, the saved peers and the public DHT. Call this method last, so that
    /// this peer can already serve requests when other peers discover it.
    /// </summary>
    public static AkkaConfigurationBuilder WithBootstrap(this AkkaConfigurationBuilder builder) =>
        builder.WithActors(
            (system, _, resolver) =>
            {
                var network = resolver.GetService<Libp2pSwitch>();
                var options = resolver.GetService<PeerOptions>();
                var loggers = resolver.GetService<ILoggerFactory>();
                var directory = resolver.GetService<IPeerDirectory>();
                resolver.GetService<NetworkProtocols>().HandlersRegistered.TrySetResult();
                system.StartChild(Component.Transport, ActorProps.Create(() => new BootstrapActor(network, options, directory, loggers)), "bootstrap");
                resolver.GetService<PublicRendezvous>().Join();
                resolver.GetService<NetworkProtocols>().Reachability.StartMdns();
            }
        );

    private static Libp2pSwitch CreateSwitch(IServiceProvider services)
    {
        var options = services.GetRequiredService<PeerOptions>();
        var switchOptions = new SwitchOptions
        {
            KeyPair = services.GetRequiredService<PeerIdentity>().Keys,
            IsBlocked = CreateBlockCheck(services),
            IsTrusted = services.GetService<IPeerDirectory>() is { } directory ? peer => directory.IsKnown(peer.ToString()) : null,
            IsLogged = NeighborSwitch.RunsHyperspace,
            ListenAddresses = options.Listen,
            JoinsPublicNetwork = options.JoinsNetwork,
            AgentVersion = options.AgentVersion,
            OptimisticProtocols = new HashSet<string>
            {
                RpcService.ProtocolId,
                options.KadProtocol,
                "/meshsub/1.2.0",
                "/libp2p/circuit/relay/0.2.0/hop",
                "/libp2p/circuit/relay/0.2.0/stop",
            },
            NeighborProtocol = RpcService.ProtocolId,
            TimeProvider = services.GetRequiredService<TimeProvider>(),
            LoggerFactory = services.GetRequiredService<ILoggerFactory>(),
        };
        return new Libp2pSwitch(LightNetwork.ApplyConnectionLimits(switchOptions, options.Profile));
    }

    private static bool ServesOnlyMembers(IServiceProvider services) => services.GetRequiredService<PeerOptions>().Network == NetworkMode.Circles;

    private static Func<PeerId, bool> CreateBlockCheck(IServiceProvider services) =>
        services.GetService<IPeerDirectory>() is { } directory ? peer => directory.GetRelation(peer.ToString()) == PeerRelation.Blocked : _ => false;
}
