using Hyperspace.Actors.Configuration;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// The network settings for a peer with the <see cref="PeerProfile.Light"/> profile. Such a peer receives the messages of the topics that it subscribes to, but
/// leaves most forwarding to other peers.
/// </summary>
internal static class LightNetwork
{
    /// <summary>
    /// Returns the GossipSub parameters for a profile. With the light profile, a peer has two neighbors per topic mesh instead of six. It therefore receives
    /// each message about twice and forwards it at most once.
    /// </summary>
    public static GossipSubParameters GetGossipParameters(PeerProfile profile) =>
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
                MaxHistoryBytes = LightLimits.MaxHistoryBytes,
            };

    /// <summary>Returns the switch options, with lower connection limits for the light profile.</summary>
    public static SwitchOptions ApplyConnectionLimits(SwitchOptions options, PeerProfile profile) =>
        profile != PeerProfile.Light
            ? options
            : options with
            {
                HighWater = LightLimits.HighWater,
                LowWater = LightLimits.LowWater,
                MaxKnownPeers = LightLimits.MaxKnownPeers,
            };
}
