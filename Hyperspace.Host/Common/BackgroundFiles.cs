namespace Hyperspace.Host.Common;

/// <summary>The files that a background peer writes to its data directory.</summary>
internal static class BackgroundFiles
{
    /// <summary>The name of the log file in the data directory.</summary>
    public const string LogFileName = "peer.log";

    /// <summary>The size above which the log file is rotated, in bytes.</summary>
    public const long MaxLogBytes = 10_000_000;

    /// <summary>Returns the log's last line that is not empty, or null. A peer may have the file open.</summary>
    public static string? ReadLastLogLine(string dataDirectory)
    {
        var log = new FileInfo(Path.Combine(dataDirectory, LogFileName));
        using var reader = log.Exists ? new StreamReader(log.Open(FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete)) : TextReader.Null;
        return reader.ReadToEnd().Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries).LastOrDefault();
    }
}
