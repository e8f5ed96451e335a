namespace Hyperspace.Actors.Transport;

/// <summary>
/// The reduced limits of a peer started with <c>--profile light</c>. That profile is for peers that share a laptop or single-board computer with other
/// workloads.
/// </summary>
internal static class LightLimits
{
    /// <summary>The light profile's value for <c>SwitchLimits.HighWater</c>. A light peer needs few neighbors.</summary>
    public const int HighWater = 48;

    /// <summary>The light profile's value for <c>SwitchLimits.LowWater</c>.</summary>
    public const int LowWater = 32;

    /// <summary>The light profile's value for <c>SwitchLimits.MaxKnownPeers</c>.</summary>
    public const int MaxKnownPeers = 1024;

    /// <summary>The light profile's value for <c>GossipSubLimits.MaxHistoryBytes</c>. A light peer forwards few messages.</summary>
    public const long MaxHistoryBytes = 8 << 20;
}
