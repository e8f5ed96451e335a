using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Host.Api.Health;

/// <summary>The state of this peer's network at one moment.</summary>
/// <param name="Options">The peer's configuration.</param>
/// <param name="Peers">The number of connected Hyperspace peers.</param>
/// <param name="RelayedPeers">The number of those peers that are connected only through a relay.</param>
/// <param name="Reachability">Whether other peers can dial this peer.</param>
/// <param name="Addresses">The addresses that this peer announces.</param>
/// <param name="Steps">The latest result of each connectivity step.</param>
/// <param name="Uptime">The time since the peer started.</param>
internal sealed record NetworkSnapshot(
    PeerOptions Options,
    int Peers,
    int RelayedPeers,
    Reachability Reachability,
    IReadOnlyList<Multiaddr> Addresses,
    IReadOnlyList<ConnectivityResult> Steps,
    TimeSpan Uptime
)
{
    /// <summary>The display names of the other members of this peer's circles.</summary>
    public IReadOnlyList<string> Members { get; init; } = [];

    /// <summary>Whether this peer should have found other peers but has none.</summary>
    public bool IsIsolated => Options.JoinsNetwork && Peers == 0;

    /// <summary>The relays at which this peer has a reservation.</summary>
    public IReadOnlyList<PeerId> Relays => [.. Addresses.Select(address => ConnectionPath.Classify(address, false, []).Relay).OfType<PeerId>().Distinct()];
}
