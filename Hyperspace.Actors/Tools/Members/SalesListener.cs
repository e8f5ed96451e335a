using System.Net;
using Akka.Event;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Actors.Transport;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>A member's libp2p listener, which serves only <c>tool.purchase</c>. Its key is never stored, and lasts until the member leaves.</summary>
internal sealed class SalesListener : IAsyncDisposable
{
    private readonly KeyPair _keys = KeyPair.Generate();
    private readonly ProviderServices _peer;
    private readonly Libp2pSwitch _network;
    private readonly RpcService _rpc;
    private bool _isListening;

    public SalesListener(Seller seller, RpcHandler sell, ILoggerFactory loggers)
    {
        _peer = seller.Peer;
        var announced = _peer.Options.SalesAddress;

        // The ports of --listen stay free for the next leader, which may run on this machine.
        var hosts = _peer.Options.Listen.Where(a => !a.IsRelayed).Select(a => a.GetValue("ip4") ?? a.GetValue("ip6")).OfType<string>().Distinct();
        _network = new Libp2pSwitch(
            new SwitchOptions
            {
                KeyPair = _keys,
                ListenAddresses = [.. hosts.Select(host => Multiaddr.FromTcp(new(IPAddress.Parse(host), announced?.Port ?? 0)))],
                IsBlocked = buyer => _peer.Directory.GetRelation(buyer.ToString()) == PeerRelation.Blocked,
                IsTrusted = buyer => _peer.Directory.IsKnown(buyer.ToString()),
                IsLogged = _ => false,
                AgentVersion = NeighborSwitch.SalesAgent,
                OptimisticProtocols = new HashSet<string> { RpcService.ProtocolId },
                TimeProvider = _peer.Time,
                LoggerFactory = loggers,
            }
        );
        var policy = new RpcPolicy(_network, _peer.Options.Network == NetworkMode.Circles, _ => Task.FromResult(GetOffers(seller)));
        var options = new RpcOptions
        {
            AuthorizeAsync = (buyer, _, bytes, stop) => policy.AuthorizeAsync(buyer, RpcMethods.ToolInvoke, bytes, stop),
            RootTraceMethods = new HashSet<string> { RpcMethods.ToolPurchase },
            GetTrafficKind = (buyer, method, isInbound) => TrafficPolicy.GetKind(_peer.Directory, buyer, method, isInbound),
        };
        _rpc = new RpcService(_network, options, _peer.Time, loggers.CreateLogger<RpcService>());
        _rpc.Handle(RpcMethods.ToolPurchase, sell);
    }

    /// <summary>Starts listening. If that fails, the member logs a warning and does its other work.</summary>
    public async Task StartAsync()
    {
        try
        {
            await _network.StartAsync().ConfigureAwait(false);
            _isListening = true;
        }
        catch (IOException e)
        {
            _peer.Log.Warning("This member cannot listen for buyers, so the leader serves them. Pass a free port with --cluster-sales. {0}", e.Message);
        }
    }

    /// <summary>Returns the multiaddrs that buyers can dial, each with the listener's peer ID.</summary>
    public string[] GetAddresses()
    {
        var addresses = _isListening && _peer.Options.SalesAddress is { } announced ? [Multiaddr.FromTcp(announced)] : _network.ListenAddresses;
        return [.. addresses.Select(address => address.WithPeer(_network.LocalPeer).ToString())];
    }

    public async ValueTask DisposeAsync()
    {
        await _network.DisposeAsync().ConfigureAwait(false);
        await _rpc.DisposeAsync().ConfigureAwait(false);
        _keys.Dispose();
    }

    private static PublicOffers GetOffers(Seller seller) =>
        new() { HasTools = seller.Catalog.State.Tools.Values.Any(tool => tool.Definition.Audience.IsPublic) };
}
