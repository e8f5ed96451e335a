using System.Net;
using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Event;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>A follower's libp2p listener, which serves only <c>tool.purchase</c>. Its key is never stored, and lasts until the follower leaves.</summary>
internal sealed class SalesListener : IAsyncDisposable
{
    private readonly KeyPair _keys = KeyPair.Generate();
    private readonly IPEndPoint? _announced;
    private readonly Libp2pSwitch _network;
    private readonly RpcService _rpc;
    private bool _isListening;

    private SalesListener(IDependencyResolver resolver, RpcHandler sell, PublicOffersSource getOffers)
    {
        var peer = resolver.GetService<PeerOptions>();
        var directory = resolver.GetService<IPeerDirectory>();
        var time = resolver.GetService<TimeProvider>();
        var loggers = resolver.GetService<ILoggerFactory>();
        _announced = peer.SalesAddress;

        // The ports of --listen stay free for the next leader, which may run on this machine.
        var hosts = peer.Listen.Where(a => !a.IsRelayed).Select(a => a.GetValue("ip4") ?? a.GetValue("ip6")).OfType<string>().Distinct();
        _network = new Libp2pSwitch(
            new SwitchOptions
            {
                KeyPair = _keys,
                ListenAddresses = [.. hosts.Select(host => Multiaddr.FromTcp(new(IPAddress.Parse(host), _announced?.Port ?? 0)))],
                IsBlocked = buyer => directory.GetRelation(buyer.ToString()) == PeerRelation.Blocked,
                IsTrusted = buyer => directory.IsKnown(buyer.ToString()),
                IsLogged = _ => false,
                AgentVersion = PeerCluster.SalesAgent,
                OptimisticProtocols = new HashSet<string> { RpcService.ProtocolId },
                TimeProvider = time,
                LoggerFactory = loggers,
            }
        );
        var policy = new RpcPolicy(_network, peer.Network == NetworkMode.Circles, getOffers);
        var options = new RpcOptions
        {
            AuthorizeAsync = (buyer, _, bytes, stop) => policy.AuthorizeAsync(buyer, RpcMethods.ToolInvoke, bytes, stop),
            RootTraceMethods = new HashSet<string> { RpcMethods.ToolPurchase },
            GetTrafficKind = (buyer, method, isInbound) => TrafficPolicy.GetKind(directory, buyer, method, isInbound),
        };
        _rpc = new RpcService(_network, options, time, loggers.CreateLogger<RpcService>());
        _rpc.Handle(RpcMethods.ToolPurchase, sell);
    }

    /// <summary>Listens for buyers and renews the follower's lease, until the actor system stops.</summary>
    public static async Task ListenAsync(ActorSystem system, IDependencyResolver resolver, RpcHandler sell, PublicOffersSource getOffers)
    {
        var cluster = PeerCluster.For(system)!;
        var listener = new SalesListener(resolver, sell, getOffers);
        await listener.StartAsync(system.Log).ConfigureAwait(false);
        var lease = system.StartChild(Component.Cluster, ActorProps.Create(() => new SalesLeaseActor(cluster, listener.GetAddresses)), "sales-lease");
        CoordinatedShutdown
            .Get(system)
            .AddTask(CoordinatedShutdown.PhaseServiceStop, "stop-selling", () =>
            {
                lease.Tell(new ReleaseSalesLease());

                // A failover must not wait for buyers to disconnect.
                listener.DisposeAsync().AsTask().LogFailure(system.Log, "close the buyers' connections");
                return Task.FromResult(Akka.Done.Instance);
            });
    }

    /// <summary>Starts listening. If that fails, the follower logs a warning and does its other work.</summary>
    private async Task StartAsync(ILoggingAdapter log)
    {
        try
        {
            await _network.StartAsync().ConfigureAwait(false);
            _isListening = true;
        }
        catch (IOException e)
        {
            log.Warning("This follower cannot listen for buyers, so the leader serves them. Pass a free port with --cluster-sales. {0}", e.Message);
        }
    }

    /// <summary>Returns the multiaddrs that buyers can dial, each with the listener's peer ID.</summary>
    private string[] GetAddresses()
    {
        var addresses = _isListening && _announced is { } announced ? [Multiaddr.FromTcp(announced)] : _network.ListenAddresses;
        return [.. addresses.Select(address => address.WithPeer(_network.LocalPeer).ToString())];
    }

    public async ValueTask DisposeAsync()
    {
        await _network.DisposeAsync().ConfigureAwait(false);
        await _rpc.DisposeAsync().ConfigureAwait(false);
        _keys.Dispose();
    }
}
