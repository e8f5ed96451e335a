using Hyperspace.Actors.Configuration;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// How little of the network <see cref="PeerProfile.Light"/> carries: it hears what it follows, and others pass on what they hear to each other without it.
/// </summary>
internal static class LightNetwork
{
    /// <summary>Gossip's parameters: two neighbours in each mesh, where others have six. Each message then comes about twice, and leaves at most
    /// once.</summary>
    public static GossipSubParameters GossipOf(PeerProfile profile) =>
        profile != PeerProfile.Light
            ? new GossipSubParameters()
            : new GossipSubParameters
            {
                D = 2,
                Dlo = 1,
                Dhi = 3,
                Dlazy = 2,
                Dscore = 1,
                Dout = 1,
                MaxHistoryBytes = LightLimits.HistoryBytes,
            };

    /// <summary>The switch's options with fewer connections.</summary>
    public static SwitchOptions Limit(SwitchOptions options, PeerProfile profile) =>
        profile != PeerProfile.Light
            ? options
            : options with
            {
                HighWater = LightLimits.HighWater,
                LowWater = LightLimits.LowWater,
                MaxKnownPeers = LightLimits.KnownPeers,
            };
}
