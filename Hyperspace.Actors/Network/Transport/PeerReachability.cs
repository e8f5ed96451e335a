using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.HolePunch;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.MulticastDns;
using Hyperspace.Libp2p.PortMapping;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// Makes this peer reachable by other peers. AutoNAT determines whether other peers can dial this peer directly. If direct dials fail, other peers connect
/// through relays. Multicast DNS announces this peer on the local network. A publicly reachable peer also relays connections for other peers.
/// </summary>
internal sealed class PeerReachability : IAsyncDisposable
{
    private readonly Libp2pSwitch _network;
    private readonly PeerOptions _options;
    private readonly TimeProvider _time;
    private readonly ILoggerFactory _loggers;
    private readonly HolePunchService? _holePunch;
    private readonly AutoNatClient _autoNat;
    private readonly PeerRelays _relays;
    private MdnsDiscovery? _mdns;
    private PortMappingService? _portMapping;

    /// <summary>Registers the relay and AutoNAT protocols. No requests are sent before <see cref="Start"/> is called.</summary>
    public PeerReachability(Libp2pSwitch network, PeerOptions options, KeyPair keys, IPeerDirectory? directory, TimeProvider time, ILoggerFactory loggers)
    {
        _network = network;
        _options = options;
        _time = time;
        _loggers = loggers;
        _holePunch = options.IsLoopbackOnly ? null : new HolePunchService(network, time, loggers.CreateLogger<HolePunchService>());
        if (options.Profile != PeerProfile.Light)
        {
            _ = new AutoNatServer(network, time: time, logger: loggers.CreateLogger<AutoNatServer>());
        }

        _autoNat = new AutoNatClient(network, time: time, logger: loggers.CreateLogger<AutoNatClient>());
        _relays = new PeerRelays(network, options, keys, directory, _autoNat, time, loggers);
    }

    /// <summary>The AutoNAT client, which reports whether other peers can dial this peer.</summary>
    public AutoNatClient AutoNat => _autoNat;

    /// <summary>Starts port mapping, relay reservations and AutoNAT probes. Call this method once the network is listening.</summary>
    public void Start()
    {
        if (_options.UsesPortMapping)
        {
            _portMapping = PortMappingService.Start(_network, _time, _loggers.CreateLogger<PortMappingService>());
        }

        _relays.Start();
        _autoNat.Start();
    }

    /// <summary>Starts mDNS discovery. Call this method once the actors can serve requests, because local peers connect immediately.</summary>
    public void StartMdns()
    {
        if (_options.UsesMdns)
        {
            var mdns = new MdnsOptions { LoopbackOnly = _options.IsLoopbackOnly, RequiredProtocol = RpcService.ProtocolId };
            _mdns = MdnsDiscovery.Start(_network, mdns, _time, _loggers.CreateLogger<MdnsDiscovery>());
        }
    }

    public async ValueTask DisposeAsync()
    {
        await (_portMapping?.DisposeAsync() ?? ValueTask.CompletedTask).ConfigureAwait(false);
        await (_mdns?.DisposeAsync() ?? ValueTask.CompletedTask).ConfigureAwait(false);
        await _autoNat.DisposeAsync().ConfigureAwait(false);
        await _relays.DisposeAsync().ConfigureAwait(false);
        await (_holePunch?.DisposeAsync() ?? ValueTask.CompletedTask).ConfigureAwait(false);
    }
}
