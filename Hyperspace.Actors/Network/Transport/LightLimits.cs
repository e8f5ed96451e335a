namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// The reduced limits of a peer started with <c>--profile light</c>. That profile is for peers that share a laptop or single-board computer with other
/// workloads.
/// </summary>
internal static class LightLimits
{
    /// <summary>
    /// The maximum number of entries in the peer store when running with <c>--profile light</c>. Overrides <c>SwitchLimits.MaxKnownPeers</c>.
    /// </summary>
    public const int MaxKnownPeers = 1024;

    /// <summary>
    /// The maximum size of the gossip message cache when running with <c>--profile light</c>, in bytes. A small cache is enough, because such a peer forwards
    /// few messages. Overrides <c>GossipSubLimits.MaxHistoryBytes</c>.
    /// </summary>
    public const long MaxHistoryBytes = 8 << 20;
}
