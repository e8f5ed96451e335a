using System.Net;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <content>Probes whether an address reaches a peer, and announces this peer's confirmed addresses.</content>
public sealed partial class Libp2pSwitch
{
    private const string ConfirmedSource = "autonat";

    /// <summary>Raised before each dial or hole punch, with the resolved IP address. Handlers must not block.</summary>
    internal event Action<IPAddress>? Connecting;

    /// <summary>
    /// Checks whether a peer is reachable at an address. Opens a new connection even if one already exists, authenticates the peer, and then closes the new
    /// connection.
    /// </summary>
    /// <exception cref="IOException">The connection failed, or the remote peer has an unexpected id.</exception>
    internal async Task ProbeAsync(Multiaddr address, PeerId expected, CancellationToken cancellationToken)
    {
        var transport = FindDialTransport(address) ?? throw new IOException($"Cannot dial '{address}': unsupported transport.");
        var raw = await transport.DialAsync(address.WithPeer(expected), cancellationToken).ConfigureAwait(false);
        var upgraded = await _upgrader.UpgradeAsync(raw, inbound: false, expected, cancellationToken).ConfigureAwait(false);
        await upgraded.Transport.DisposeAsync().ConfigureAwait(false);
        upgraded.Channel.Dispose();
    }

    /// <summary>
    /// Announces the addresses that AutoNAT dial-backs have confirmed as reachable. These addresses replace the previously confirmed ones, and are announced in
    /// addition to the configured addresses.
    /// </summary>
    internal void AnnounceConfirmedAddresses(IEnumerable<Multiaddr> addresses) => Announce(ConfirmedSource, addresses);

    /// <summary>Returns the listen addresses, excluding those that are announced only because AutoNAT confirmed them.</summary>
    internal IReadOnlyList<Multiaddr> GetAddressesToConfirm()
    {
        lock (_gate)
        {
            var announced = _announced.Where(source => source.Key != ConfirmedSource).SelectMany(source => source.Value);
            return [.. announced.Concat(_options.AnnounceAddresses).Concat(_listeners.SelectMany(l => l.Addresses))];
        }
    }
}
