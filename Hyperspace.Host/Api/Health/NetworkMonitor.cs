using Hyperspace.Actors.Configuration;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Host.Api.Health;

/// <summary>Reads the current state of this peer's network for status and diagnostics.</summary>
/// <param name="options">The peer's configuration.</param>
/// <param name="neighbours">The view that contains only Hyperspace peers.</param>
/// <param name="network">The switch, which also has connections to infrastructure nodes.</param>
/// <param name="autoNat">The source of the reachability verdict.</param>
internal sealed class NetworkMonitor(PeerOptions options, ISwitch neighbours, Libp2pSwitch network, AutoNatClient autoNat)
{
    /// <summary>Returns the current state.</summary>
    public NetworkSnapshot GetSnapshot() =>
        new(options, GetNeighbours().Count(), autoNat.State.Verdict, network.ListenAddresses, network.Connectivity.Results);

    /// <summary>Returns the connected Hyperspace peers with the path that calls to each peer take.</summary>
    public IReadOnlyList<(PeerId Peer, ConnectionPath Path)> GetPaths() =>
        [.. from peer in GetNeighbours() let path = network.GetPath(peer) where path is not null select (peer, path)];

    private IEnumerable<PeerId> GetNeighbours() => neighbours.ConnectedPeers.Union(neighbours.LimitedPeers);
}
