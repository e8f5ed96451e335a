namespace Hyperspace.Actors.Persistence.SharedTables;

/// <summary>How much of a store's changes is kept and sent at most, where a peer has a database.</summary>
internal static class StoreLimits
{
    /// <summary>Entries of an outbox while the database is away. Beyond them it is emptied, and all rows are written when the database is back.</summary>
    public const int OutboxEntries = 1_000_000;

    /// <summary>Rows of one statement, so that a large store is never in memory.</summary>
    public const int RowsTogether = 1_000;

    /// <summary>Their bytes; the last row may pass them.</summary>
    public const int BytesTogether = 4 << 20;

    /// <summary>Rows that are undone one by one in the file of a process that was killed; with more it is made anew.</summary>
    public const int UndoneRows = 10_000;

    /// <summary>How long the keys of deleted rows are kept. A process that was away for longer may have to read all rows again.</summary>
    public static readonly TimeSpan DeletionsKept = TimeSpan.FromHours(1);
}
