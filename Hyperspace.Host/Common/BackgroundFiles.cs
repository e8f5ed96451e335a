namespace Hyperspace.Host.Common;

/// <summary>The files that a background peer writes to its data directory.</summary>
internal static class BackgroundFiles
{
    /// <summary>The name of the log file in the data directory.</summary>
    public const string LogFileName = "peer.log";

    /// <summary>The size above which the log file is rotated, in bytes.</summary>
    public const long MaxLogBytes = 10_000_000;
}
