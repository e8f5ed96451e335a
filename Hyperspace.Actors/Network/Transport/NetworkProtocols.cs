using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Ping;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>The libp2p protocols that this peer runs over its connections. They are created and disposed together.</summary>
/// <param name="Ping">The ping service, which measures round-trip times.</param>
/// <param name="PubSub">The gossip mesh.</param>
/// <param name="Routing">The DHT.</param>
/// <param name="Rpc">The service for direct RPC calls.</param>
/// <param name="Reachability">The services that make this peer reachable by other peers.</param>
internal sealed record NetworkProtocols(PingService Ping, GossipSubService PubSub, KademliaService Routing, RpcService Rpc, PeerReachability Reachability)
    : IAsyncDisposable
{
    /// <summary>
    /// The validators for gossip messages, keyed by topic prefix. Every peer in the network must apply the same validators. Gossip from a blocked author is
    /// ignored.
    /// </summary>
    public sealed record Validators(IReadOnlyDictionary<string, TopicValidator> Topics, Func<PeerId, bool> IsBlocked);

    // Trace only tool and model calls. Synchronization traffic would flood the trace collector.
    private static readonly HashSet<string> UserMethods =
    [
        RpcMethods.ToolInvoke,
        RpcMethods.ToolPurchase,
        RpcMethods.ToolStream,
        RpcMethods.ToolResult,
        RpcMethods.FileGet,
        RpcMethods.ModelRequest,
    ];

    // Public relays carry what users wait for, not the replication of notes.
    private static readonly HashSet<string> BulkMethods = [RpcMethods.MemoryDigest, RpcMethods.MemoryMissing, RpcMethods.MemoryOwn, RpcMethods.MemoryPut];

    // The relay cap must not keep a removed member in a circle, money in a channel, or canceled work running.
    private static readonly HashSet<string> UncappedMethods =
    [
        RpcMethods.CircleJoin,
        RpcMethods.CircleLog,
        RpcMethods.ChannelOpen,
        RpcMethods.ChannelStatus,
        RpcMethods.ChannelTerms,
        RpcMethods.ChannelVoucher,
        RpcMethods.ChannelTopUp,
        RpcMethods.ChannelClose,
        RpcMethods.ToolStreamPay,
        RpcMethods.ToolStop,
        RpcMethods.EscrowRelay,
        RpcMethods.SettlementPut,
        RpcMethods.DebtQuote,
        RpcMethods.DebtPaid,
        RpcMethods.TaskHeartbeat,
        RpcMethods.TaskCancel,
    ];

    /// <summary>The source that is completed when the actors have registered their RPC handlers.</summary>
    public required TaskCompletionSource HandlersRegistered { get; init; }

    public static NetworkProtocols Create(
        ISwitch network,
        Libp2pSwitch connections,
        PeerOptions options,
        PeerIdentity identity,
        IPeerDirectory? directory,
        Validators validators,
        RpcPolicy policy,
        TimeProvider time,
        ILoggerFactory loggers
    )
    {
        var pubSub = new GossipSubService(
            network,
            identity.Keys,
            new GossipSubOptions
            {
                // IHAVE goes to Dlazy peers only, so that its cost does not grow with the number of connections.
                Parameters = LightNetwork.GetGossipParameters(options.Profile) with { GossipFactor = 0 },
                GetTrafficLabel = TrafficPolicy.GetTopicLabel,
                TimeProvider = time,
                Logger = loggers.CreateLogger<GossipSubService>(),
            }
        );
        foreach (var (prefix, validator) in validators.Topics)
        {
            pubSub.RegisterValidator(prefix, message => validators.IsBlocked(message.Author) ? Validation.Ignore : validator(message));
        }

        var kademlia = new KademliaOptions
        {
            ProtocolId = options.KadProtocol,
            Mode = options.Profile == PeerProfile.Light || options.JoinsNetwork ? KademliaMode.Client : KademliaMode.Server,
        };
        var table = new RoutingTableFile(options.DataDirectory, options.JoinsNetwork ? RoutingTableFile.NetworkFileName : RoutingTableFile.FileName);
        var handlersRegistered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var rpc = new RpcOptions
        {
            HandlersRegistered = handlersRegistered.Task,
            RootTraceMethods = UserMethods,
            UserMethods = UserMethods,
            AuthorizeAsync = policy.AuthorizeAsync,
            BulkMethods = BulkMethods,
            BufferReusingMethods = new HashSet<string> { RpcMethods.FileGet },
            UncappedMethods = UncappedMethods,
            LongRunningMethods = new HashSet<string> { RpcMethods.ModelRequest },
            GetTrafficKind = (peer, method, isInbound) => TrafficPolicy.GetKind(directory, peer, method, isInbound),
            ExplainOpenFailure = (peer, error) => ExplainFailedCall(connections, options, peer, error),
        };
        return new NetworkProtocols(
            new PingService(network, time),
            pubSub,
            new KademliaService(network, kademlia, time, store: table, logger: loggers.CreateLogger<KademliaService>()),
            new RpcService(network, rpc, time, loggers.CreateLogger<RpcService>()),
            new PeerReachability(connections, options, identity.Keys, directory, time, loggers)
        )
        {
            HandlersRegistered = handlersRegistered,
        };
    }

    private static string ExplainFailedCall(Libp2pSwitch connections, PeerOptions options, PeerId peer, string error)
    {
        var path = connections.GetPath(peer);
        var known = connections.Find(peer)?.Addresses ?? [];
        if (path is null && known.Any(address => connections.GetLastDialFailure(address)?.Kind == DialFailureKind.RelayExhausted))
        {
            return $"Cannot connect to {peer}. Its relay is busy, or has spent its daily budget or this address's share of it. {RelayCap.Remedy}";
        }

        var advice = new ConnectivityAdvice(connections.Connectivity.Results, connections.ListenAddresses, options);
        return options.JoinsNetwork ? advice.ExplainFailedCall(peer, path, known, error) : error;
    }

    public async ValueTask DisposeAsync()
    {
        await Reachability.DisposeAsync().ConfigureAwait(false);
        await Rpc.DisposeAsync().ConfigureAwait(false);
        await Routing.DisposeAsync().ConfigureAwait(false);
        await PubSub.DisposeAsync().ConfigureAwait(false);
    }
}
