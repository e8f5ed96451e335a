namespace Hyperspace.Actors.Matrix.Remote;

/// <summary>The limits on capability searches that run on circle members or at an API.</summary>
internal static class RemoteSearchLimits
{
    /// <summary>The maximum number of circle members that receive a query.</summary>
    public const int MaxPeers = 3;

    /// <summary>The maximum number of hits in a response.</summary>
    public const int MaxHits = 20;

    /// <summary>The maximum length of a hit's description, in characters.</summary>
    public const int MaxDescriptionLength = 200;

    /// <summary>The maximum number of a hit's tags.</summary>
    public const int MaxTags = 8;

    /// <summary>The maximum size of an API's response, in bytes.</summary>
    public const int MaxApiResponseBytes = 1 << 20;

    /// <summary>The maximum number of searches that this peer runs concurrently for all circle members together.</summary>
    public const int MaxConcurrentSearches = 4;

    /// <summary>The maximum time that a search waits for circle members.</summary>
    public static readonly TimeSpan PeerTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The maximum time that a search waits for the API. A peer behind the API may first wait 10 seconds for the network's index.</summary>
    public static readonly TimeSpan ApiTimeout = TimeSpan.FromSeconds(15);
}
