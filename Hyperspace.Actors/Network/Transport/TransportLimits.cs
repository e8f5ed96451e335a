namespace Hyperspace.Actors.Network.Transport;

/// <summary>The concurrency and queue limits for network requests from actors.</summary>
internal static class TransportLimits
{
    /// <summary>The maximum number of gossip messages queued for one subscriber. Further messages are dropped, because gossip is best effort.</summary>
    public const int MaxQueuedMessages = 8192;

    /// <summary>The default of <c>--max-traffic</c> for a peer that joins the public network and is not publicly reachable, in bytes per day.</summary>
    public const long ClientTraffic = 50_000_000;

    /// <summary>
    /// The default of <c>--max-traffic</c> for a publicly reachable peer, in bytes per day. The effective default is this value plus twice the relay
    /// budget.
    /// </summary>
    public const long ServerTraffic = 1_000_000_000;
}
