namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>Limits on the folder of <c>docs-search</c> and <c>docs-read</c>, whose index is in memory. A result names the files that exceed them.</summary>
internal static class DocumentLimits
{
    /// <summary>The maximum number of indexed files.</summary>
    public const int MaxFiles = 100_000;

    /// <summary>The maximum size of one file, in bytes.</summary>
    public const int MaxFileBytes = 2 * 1024 * 1024;

    /// <summary>The maximum size of all indexed files, in bytes.</summary>
    public const int MaxTotalBytes = 256 * 1024 * 1024;

    /// <summary>The number of files that a search names for each reason to leave them out. It counts the others, and <c>docs-read</c> lists them.</summary>
    public const int MaxNamedOmissions = 10;
}
