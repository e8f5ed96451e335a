namespace Hyperspace.Actors.Runtime.Files;

/// <summary>The limits on files in tasks and tool calls.</summary>
public static class FileLimits
{
    /// <summary>The maximum total size of the files in one input or output, in bytes. It is also at most a quarter of <c>max-disk</c>.</summary>
    public const long MaxBytes = 2_000_000_000;

    /// <summary>The maximum number of files in one input or output.</summary>
    public const int MaxFiles = 2_000;

    /// <summary>The maximum total size of the files that are embedded in base64 for a model, an HTTP buyer, or an HTTP or MCP tool, in bytes.</summary>
    public const int MaxInlineBytes = 3_000_000;

    /// <summary>The bytes that each file adds to its size in the quotas, which bounds the number of files.</summary>
    public const int OverheadBytes = 16 * 1024;

    /// <summary>The maximum number of peers that may read one file. The peer that used it longest ago must receive it again.</summary>
    public const int MaxPeersPerFile = 1_024;

    /// <summary>The maximum number of recent calls that are recorded for one file. Erasing all of them deletes the file.</summary>
    public const int MaxCallsPerFile = 1_024;

    /// <summary>The maximum number of files that are being received from strangers. All other senders together get the same number.</summary>
    public const int MaxOpenWrites = 256;

    /// <summary>The maximum number of uploads that one scoped token can have open, so that it cannot lock out the other tokens.</summary>
    public const int MaxOpenWritesPerToken = 32;

    /// <summary>How long a transfer or an upload can go without progress.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(60);

    /// <summary>How long storing or reading a file waits for a cluster's database. It is shorter than the time after which a transfer is idle.</summary>
    public static readonly TimeSpan MaxDatabaseWait = TimeSpan.FromSeconds(45);

    /// <summary>How long a file that belongs to no task of this peer is kept after its last use, even if its space is needed.</summary>
    public static readonly TimeSpan MinRetention = TimeSpan.FromMinutes(15);
}
