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
        new((caller, requestId) => file.ReadAsync(open => open.Scalar(Find, requestId, caller) as byte[]));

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
