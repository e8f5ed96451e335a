namespace Hyperspace.Actors.Network.Transport;

/// <summary>The concurrency and queue limits for network requests from actors.</summary>
internal static class TransportLimits
{
    /// <summary>The maximum number of messages queued for the gossip actor, the DHT actor or one subscriber. More are refused or dropped.</summary>
    public const int MaxQueuedMessages = 8192;

    /// <summary>The maximum number of concurrent queries of the index. A further query returns nothing, and is not cached.</summary>
    public const int MaxDhtQueries = 1024;

    /// <summary>The default of <c>--max-traffic</c> for a peer that joins the public network and is not publicly reachable, in bytes per day.</summary>
    public const long ClientTraffic = 50_000_000;

    /// <summary>
    /// The default of <c>--max-traffic</c> for a publicly reachable peer, in bytes per day. The effective default is this value plus twice the relay
    /// budget.
    /// </summary>
    public const long ServerTraffic = 1_000_000_000;
}
