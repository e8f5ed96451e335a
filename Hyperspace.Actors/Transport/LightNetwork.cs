using Hyperspace.Actors.Configuration;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// The network settings for <see cref="PeerProfile.Light"/>. A light peer receives the topics that it subscribes to and leaves most forwarding to other peers.
/// </summary>
internal static class LightNetwork
{
    /// <summary>
    /// Returns the GossipSub parameters for a profile. A light peer has two neighbors per mesh instead of six, so it receives each message about twice and
    /// forwards it at most once.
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
