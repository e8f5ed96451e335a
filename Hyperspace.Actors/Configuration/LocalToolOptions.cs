namespace Hyperspace.Actors.Configuration;

/// <summary>The tools that a peer has for its own agents without anybody registering them.</summary>
public sealed record LocalToolOptions
{
    /// <summary>Folders whose files they may read, by full paths; without any they read none.</summary>
    public IReadOnlyList<string> Folders { get; init; } = [];

    /// <summary>
    /// Where <c>web-research</c> searches: the <c>api.php</c> of a MediaWiki, or a search page that answers as SearXNG does. Null: Wikipedia.
    /// </summary>
    public Uri? Search { get; init; }
}
