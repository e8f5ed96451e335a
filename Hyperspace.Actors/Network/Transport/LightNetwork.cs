using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// The network settings for a peer with the <see cref="PeerProfile.Light"/> profile. Such a peer receives the messages of the topics that it subscribes to, but
/// leaves most forwarding to other peers.
/// </summary>
internal static class LightNetwork
{
    /// <summary>
    /// Returns the GossipSub parameters for a peer profile. With <c>--profile light</c>, a peer has two mesh neighbors per topic instead of six. Such a peer
    /// receives each message about twice and forwards each message at most once.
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

    /// <summary>Returns the options for the libp2p switch. The peer store is smaller if the peer runs with <c>--profile light</c>.</summary>
    public static SwitchOptions ApplyConnectionLimits(SwitchOptions options, PeerProfile profile) =>
        profile != PeerProfile.Light ? options : options with { MaxKnownPeers = LightLimits.MaxKnownPeers };
}
