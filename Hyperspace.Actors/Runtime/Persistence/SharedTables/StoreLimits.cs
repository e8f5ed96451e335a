namespace Hyperspace.Actors.Runtime.Persistence.SharedTables;

/// <summary>Limits on how a store's local changes are buffered and sent to PostgreSQL.</summary>
internal static class StoreLimits
{
    /// <summary>
    /// The maximum number of unsent changes that are queued during a PostgreSQL outage. Above this limit, the queue is cleared. All of the store's rows are
    /// then written again when PostgreSQL is available.
    /// </summary>
    public const int MaxOutboxEntries = 1_000_000;

    /// <summary>The maximum number of rows per SQL statement. The limit avoids loading all of a large store into memory.</summary>
    public const int MaxBatchRows = 1_000;

    /// <summary>The maximum total size of the rows in one statement, in bytes. The last row may exceed the limit.</summary>
    public const int MaxBatchBytes = 4 << 20;

    /// <summary>
    /// The maximum number of unsent row changes that are undone individually. When a process is killed, its local copy of a store may contain changes that
    /// never reached PostgreSQL. If there are more such changes than this limit, the copy is rebuilt from PostgreSQL instead.
    /// </summary>
    public const int MaxRevertedRows = 10_000;

    /// <summary>
    /// How long the keys of deleted rows are kept, so that other processes can learn of the deletions. A process that was offline for longer may have to read
    /// all rows again.
    /// </summary>
    public static readonly TimeSpan TombstoneRetention = TimeSpan.FromHours(1);
}
