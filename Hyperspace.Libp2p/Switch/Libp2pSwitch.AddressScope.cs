using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.Switch;

/// <content>Decides which addresses are accepted from other peers and sent to them. Every remote address passes this filter before it is stored.</content>
public sealed partial class Libp2pSwitch
{
    private const int NoConnectionYet = -1;

    private readonly HostResolver _hosts;
    private volatile int _networkScope = NoConnectionYet;

    /// <inheritdoc/>
    public AddressScope NetworkScope =>
        _options.JoinsPublicNetwork ? AddressScope.Public
        : _networkScope != NoConnectionYet ? (AddressScope)_networkScope
        : _options.ListenAddresses.All(PublicAddress.IsLoopback) ? AddressScope.Loopback
        : AddressScope.Public;

    /// <inheritdoc/>
    public AddressScope GetDistance(PeerId peer) => GetConnections(peer).Select(GetDistance).DefaultIfEmpty(AddressScope.Public).Min();

    /// <inheritdoc/>
    public bool IsUsable(Multiaddr address, AddressScope distance) => !address.IsOversized && _hosts.GetScope(address) >= distance && IsDialable(address);

    /// <inheritdoc/>
    public void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses) => AddAddresses(peer, addresses, NetworkScope);

    /// <inheritdoc/>
    public void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses, AddressScope source)
    {
        if (peer != LocalPeer)
        {
            _store.AddAddresses(peer, Accept(addresses, source));
        }
    }

    private AddressScope GetDistance(PeerConnection connection) =>
        connection.RemoteAddress.IsRelayed ? AddressScope.Public : _hosts.GetScope(connection.RemoteAddress);

    // The peer's nearest connection counts, because each signed record replaces the previous one. The given connection may have closed already.
    private AddressScope GetPeerDistance(PeerConnection connection) => GetConnections(connection.RemotePeer).Append(connection).Min(GetDistance);

    private List<Multiaddr> Accept(IEnumerable<Multiaddr> addresses, AddressScope source)
    {
        var accepted = addresses.Where(a => IsUsable(a, source) || IsThroughKnownRelay(a)).ToList();
        accepted.ForEach(a => _hosts.Trust(a, source));
        return accepted;
    }

    /// <summary>Returns this peer's addresses for a connection's Identify message.</summary>
    private IReadOnlyList<Multiaddr> GetAddressesFor(PeerConnection connection)
    {
        var distance = GetPeerDistance(connection);

        // A peer that uses a private relay may know the other relays on that network. Their addresses are not this peer's own.
        var relayScope = connection.RemoteAddress.GetScope();
        return [.. ListenAddresses.Where(a => a.GetScope() >= distance || (a.IsRelayed && a.GetScope() >= relayScope))];
    }

    /// <summary>
    /// Trusts the host name of an explicitly dialed address. The name is not trusted if the address is already in the peer store, because the caller may
    /// have taken it from there.
    /// </summary>
    private void TrustIfSupplied(Multiaddr address, PeerId? peer)
    {
        if (peer is null || _store.Find(peer)?.Addresses.Contains(address) != true)
        {
            _hosts.Trust(address, AddressScope.Loopback);
        }
    }

    private void WidenNetworkScope(AddressScope scope)
    {
        lock (_gate)
        {
            _networkScope = Math.Max(_networkScope, (int)scope);
        }
    }

    // A relay's own address is checked, because the relay transport accepts any.
    private bool IsDialable(Multiaddr address) =>
        address.IsRelayed
            ? CircuitAddress.TryParse(address, out var circuit) && (circuit.RelayAddress is null || FindDialTransport(circuit.RelayAddress) is not null)
            : FindDialTransport(address) is not null;

    // Such an address names no new host, so peers that share a relay on a private network can still reach each other.
    private bool IsThroughKnownRelay(Multiaddr address) =>
        address.IsRelayed
        && CircuitAddress.TryParse(address, out var circuit)
        && circuit.RelayAddress is { } relay
        && _store.Find(circuit.Relay)?.Addresses.Contains(relay.WithoutPeer()) == true;
}
