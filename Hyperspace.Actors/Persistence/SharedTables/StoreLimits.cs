namespace Hyperspace.Actors.Persistence.SharedTables;

/// <summary>Limits on buffering and sending a store's changes when the peer uses a database.</summary>
internal static class StoreLimits
{
    /// <summary>
    /// The maximum number of unsent changes that are queued in the outbox during a database outage. Above this limit, the outbox is cleared, and all rows are
    /// written again when the database is back.
    /// </summary>
    public const int MaxOutboxEntries = 1_000_000;

    /// <summary>The maximum number of rows per statement, so that a large store is never held in memory.</summary>
    public const int MaxBatchRows = 1_000;

    /// <summary>The maximum total size of the rows in one statement, in bytes. The last row may exceed the limit.</summary>
    public const int MaxBatchBytes = 4 << 20;

    /// <summary>
    /// The maximum number of unsent row changes that are undone one by one in a store's local copy after a process was killed. If there are more, the copy is
    /// rebuilt from the database instead.
    /// </summary>
    public const int MaxRevertedRows = 10_000;

    /// <summary>The time for which the keys of deleted rows are retained. A process that was offline for longer may have to read all rows again.</summary>
    public static readonly TimeSpan TombstoneRetention = TimeSpan.FromHours(1);
}
