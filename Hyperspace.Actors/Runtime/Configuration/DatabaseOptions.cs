using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>Options for storing a peer's journals in a PostgreSQL database instead of in files in the data directory.</summary>
/// <param name="Url">The URL of the database.</param>
/// <param name="Cluster">The name of the cluster of processes that fail over for this peer, or null if the peer has a single process.</param>
public sealed record DatabaseOptions(DatabaseUrl Url, string? Cluster = null)
{
    /// <summary>The name of the file in the data directory that records which database holds the journals.</summary>
    public const string MarkerFileName = "database";

    /// <summary>
    /// The leader's election term, which starts at 1 and increases each time a process becomes the leader. The database rejects writes from earlier terms, so a
    /// previous leader cannot write.
    /// </summary>
    public long Term { get; init; }

    /// <summary>The latest timestamp that a previous leader may have used in a signed record, in Unix milliseconds.</summary>
    public ulong SignedUntilMs { get; init; }

    /// <summary>
    /// The journal formats that this build can read. This process refuses to become the leader if the database may contain any other format. An empty list
    /// disables the check.
    /// </summary>
    public IReadOnlyList<string> Formats { get; init; } = [];

    /// <summary>The names of the small files in the data directory that become rows when the peer first uses the database.</summary>
    public IReadOnlyList<string> FailoverFiles { get; init; } = [];

    /// <summary>The names of the folders in the data directory whose files become rows when the peer first uses the database.</summary>
    public IReadOnlyList<string> FailoverFolders { get; init; } = [];

    /// <summary>
    /// A callback that imports the data directory's SQLite stores when the journals are migrated to the database. If null, only the journals are imported.
    /// </summary>
    public Action<DatabaseOptions, CancellationToken>? ImportStores { get; init; }

    /// <summary>
    /// The endpoint on which this process accepts connections from followers while it is the leader. If null, followers do not connect and stay idle until a
    /// failover.
    /// </summary>
    public ClusterEndpoint? Listen { get; init; }

    /// <summary>The status that this process publishes in its heartbeats.</summary>
    public ProcessStatus Status { get; init; } = new();
}
