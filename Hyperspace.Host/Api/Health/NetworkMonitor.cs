using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Host.Api.Health;

/// <summary>Reads the current state of this peer's network for status and diagnostics.</summary>
/// <param name="options">The peer's configuration.</param>
/// <param name="neighbours">The view that contains only Hyperspace peers.</param>
/// <param name="network">The switch, which also has connections to infrastructure nodes.</param>
/// <param name="autoNat">The source of the reachability verdict.</param>
/// <param name="directory">The source of the circles' members.</param>
/// <param name="time">The time provider.</param>
internal sealed class NetworkMonitor(
    PeerOptions options,
    ISwitch neighbours,
    Libp2pSwitch network,
    AutoNatClient autoNat,
    IPeerDirectory directory,
    TimeProvider time
)
{
    private readonly long _startedAt = time.GetTimestamp();

    /// <summary>The byte counters and the budget for background traffic.</summary>
    public TrafficMeter Traffic => network.Traffic;

    /// <summary>Returns the current state.</summary>
    public NetworkSnapshot GetSnapshot()
    {
        var paths = GetPaths();
        return new NetworkSnapshot(
            options,
            paths.Count,
            paths.Count(p => p.Path.Kind == PathKind.Relayed),
            autoNat.State.Verdict,
            network.ListenAddresses,
            network.Connectivity.Results,
            time.GetElapsedTime(_startedAt)
        )
        {
            Members =
            [
                .. from id in directory.Circles.SelectMany(circle => circle.Members).Distinct()
                where directory.GetRelation(id) == PeerRelation.Member
                select directory.GetDisplayName(id) ?? id,
            ],
        };
    }

    /// <summary>Returns each connected Hyperspace peer and the network path that calls to it use. Includes peers on limited relay circuits.</summary>
    public IReadOnlyList<(PeerId Peer, ConnectionPath Path)> GetPaths() =>
        [.. from peer in neighbours.ConnectedPeers.Union(neighbours.LimitedPeers) let path = network.GetPath(peer) where path is not null select (peer, path)];
}
