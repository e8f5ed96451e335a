namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>Options for the built-in tools, which are available to a peer's own agents without registration.</summary>
public sealed record LocalToolOptions
{
    /// <summary>The absolute paths of the folders that the tools may read. If the list is empty, the tools cannot read any files.</summary>
    public IReadOnlyList<string> Folders { get; init; } = [];

    /// <summary>
    /// The search endpoint for <c>web-research</c>: the <c>api.php</c> of a MediaWiki or a SearXNG-compatible search page. If null, Wikipedia is used.
    /// </summary>
    public Uri? Search { get; init; }
}
