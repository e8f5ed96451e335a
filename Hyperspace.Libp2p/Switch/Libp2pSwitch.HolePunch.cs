using System.Net;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.Switch;

/// <content>The operations that hole punching needs from the switch.</content>
public sealed partial class Libp2pSwitch
{
    /// <summary>
    /// A function that identifies hole-punched connections. Given a remote address, it returns the peer that will act as the server, or null if no such
    /// connection is expected.
    /// </summary>
    internal Func<Multiaddr, PeerId?>? FindPunchServer { get; set; }

    /// <inheritdoc cref="SwitchOptions.IsPublic"/>
    internal bool IsPublic(IPAddress ip) => _options.IsPublic(ip);

    /// <inheritdoc cref="TcpTransport.PunchAsync"/>
    internal Task<RawConnection> PunchAsync(IPEndPoint remote, CancellationToken cancellationToken) => _tcp.PunchAsync(remote, cancellationToken);

    /// <summary>Upgrades and adds a punched connection. Its address is not stored, because an ordinary dial cannot reach it.</summary>
    /// <exception cref="IOException">The upgrade failed, or a connection limit was reached.</exception>
    internal async Task AddPunchedAsync(RawConnection raw, PeerId peer, bool isServer, CancellationToken cancellationToken) =>
        AddConnection(await _upgrader.UpgradeAsync(raw, inbound: isServer, peer, cancellationToken).ConfigureAwait(false));

    private bool IsBehindRelay(PeerId peer) =>
        GetConnections(peer).Any(c => c.RemoteAddress.IsRelayed) || _store.Find(peer)?.Addresses.Any(a => a.IsRelayed) == true;
}
