using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>
/// Stores the outcomes of paid calls in the payments journal's file. Each row also holds a running total of the bytes written so far. These totals are used to
/// decide which old rows to evict.
/// </summary>
internal static class SqliteOutcomes
{
    /// <summary>The SQL that creates the outcome tables.</summary>
    public static readonly string Schema = GetTableSchema("outcomes") + GetTableSchema("large_outcomes");

    private const string Find = """
        SELECT outcome FROM (
            SELECT created, outcome FROM outcomes WHERE request_id = $0 AND caller = $1
            UNION ALL SELECT created, outcome FROM large_outcomes WHERE request_id = $0 AND caller = $1)
        ORDER BY created DESC LIMIT 1
        """;

    private static readonly (string Insert, string Forget) Small = GetStatements("outcomes");
    private static readonly (string Insert, string Forget) Large = GetStatements("large_outcomes");

    /// <summary>Stores a call's outcome in the same transaction as its journal event.</summary>
    public static void Save(SqliteStatements file, PaidOutcome outcome, DateTimeOffset now)
    {
        var bytes = outcome.Content.Length + OutcomeLimits.RowOverheadBytes;
        var isLarge = outcome.Content.Length > OutcomeLimits.LargeThresholdBytes;
        var ((insert, evict), total) = isLarge ? (Large, OutcomeLimits.MaxTotalLargeBytes) : (Small, OutcomeLimits.MaxTotalBytes);
        file.Execute(insert, now.ToUnixTimeMilliseconds(), bytes, outcome.Caller, outcome.RequestId, outcome.Content);

        // Evicting this many rows always frees enough space for the new row.
        file.Execute(evict, (bytes / OutcomeLimits.RowOverheadBytes) + 1, (now - OutcomeLimits.Retention).ToUnixTimeMilliseconds(), total);
    }

    /// <summary>Creates the outcome reader for a journal file.</summary>
    public static PaidOutcomes CreateReader(SqliteDatabase file) =>
        new(
            (caller, requestId) => file.ReadAsync(open => open.Scalar(Find, requestId, caller) as byte[]),
            (table, tags, beforeMs) => DeleteAsync(file, table, tags, beforeMs)
        );

    private static async Task DeleteAsync(SqliteDatabase database, string table, byte[] tags, long beforeMs)
    {
        // An erasure rebuilds the file even without a match, because an evicted outcome can remain in its free pages.
        var oldest = await database.ReadAsync(file => file.Scalar($"SELECT created FROM {table} ORDER BY number LIMIT 1") as long?).ConfigureAwait(false);
        if (oldest < beforeMs || (oldest is not null && tags.Length > 0))
        {
            await database.WriteAsync(Delete).ConfigureAwait(false);
        }

        void Delete(SqliteStatements file)
        {
            file.Connection.Execute("PRAGMA secure_delete=ON");
            file.Execute(
                $"DELETE FROM {table} WHERE created < $1 OR (length(outcome) > $2 AND instr($0, substr(outcome, -$2)) > 0)",
                tags,
                beforeMs,
                PaidOutcomes.TagBytes
            );
            file.Connection.Execute("PRAGMA secure_delete=OFF");
            database.Erase();
        }
    }

    private static string GetTableSchema(string name) =>
        $"""
            CREATE TABLE IF NOT EXISTS {name} (
                number INTEGER PRIMARY KEY, created INTEGER NOT NULL, total INTEGER NOT NULL,
                caller TEXT NOT NULL, request_id TEXT NOT NULL, outcome BLOB NOT NULL);
            CREATE INDEX IF NOT EXISTS {name}_by_request ON {name} (request_id);

            """;

    private static (string Insert, string Forget) GetStatements(string table) =>
        (
            $"""
            INSERT INTO {table} (created, total, caller, request_id, outcome)
            VALUES ($0, $1 + coalesce((SELECT total FROM {table} ORDER BY number DESC LIMIT 1), 0), $2, $3, $4)
            """,
            $"""
            DELETE FROM {table} WHERE number < (SELECT min(number) FROM {table}) + $0
            AND (created < $1 OR total <= (SELECT total FROM {table} ORDER BY number DESC LIMIT 1) - $2)
            """
        );
}
