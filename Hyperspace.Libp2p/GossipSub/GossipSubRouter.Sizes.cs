namespace Hyperspace.Libp2p.GossipSub;

/// <summary>The number of entries in each of a router's collections.</summary>
internal readonly record struct GossipRouterSizes(int Peers, int Topics, int Seen, int Cached, int Promises, int Backoffs, int Scores);

internal sealed partial class GossipSubRouter
{
    /// <summary>The sizes of this router's collections. They must stay bounded no matter how long the router runs.</summary>
    internal GossipRouterSizes Sizes =>
        new(_peers.Count, _topics.Count, _seen.Count, _cache.Count, _promises.Count, _topics.Values.Sum(static t => t.Backoffs?.Count ?? 0), _score.Count);
}
