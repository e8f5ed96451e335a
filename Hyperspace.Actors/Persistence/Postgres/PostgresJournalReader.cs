using Hyperspace.Actors.Persistence.Journal;
using Npgsql;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>
/// Reads all events of a PostgreSQL journal in order of position. Several processes commit independently, so an event can become visible later than events with
/// higher positions. When the reader finds a gap in the positions, it waits for the writes in progress to complete. A gap that remains after this wait is
/// permanent.
/// </summary>
internal sealed class PostgresJournalReader(string connection, string journal) : IJournalReader
{
    private const string Columns = "ordering, persistence_id, sequence_number, created, identifier, manifest, message";
    private readonly string _events = PostgresSchema.GetJournalTable(journal);

    // Gaps up to this position are permanent.
    private long _final;

    public IReadOnlyList<JournalRow> Read(long ordering, int limit, long last = long.MaxValue)
    {
        var rows = Page(ordering, limit, last);
        if (rows.Where((row, i) => row.Ordering - 1 > Math.Max(_final, i == 0 ? ordering : rows[i - 1].Ordering)).Any())
        {
            _final = WaitForWriters();
            return Page(ordering, limit, Math.Min(last, _final));
        }

        return rows;
    }

    public IReadOnlyList<string> GetNewestPersistenceIds(string prefix, int limit) =>
        Query(
            $"SELECT persistence_id FROM {_events} WHERE sequence_number = 1 AND starts_with(persistence_id, $1) ORDER BY ordering DESC LIMIT $2",
            row => row.GetString(0),
            prefix,
            limit
        );

    public IReadOnlyDictionary<string, long> GetLastSequenceNumbers(string prefix, string suffix) =>
        Query(
                $"SELECT persistence_id, max(sequence_number) FROM {_events} WHERE persistence_id LIKE $1 GROUP BY persistence_id",
                row => (row.GetString(0), row.GetInt64(1)),
                $"{prefix}_%{suffix}"
            )
            .ToDictionary(StringComparer.Ordinal);

    public JournalRow? Find(long ordering) => Rows($"SELECT {Columns} FROM {_events} WHERE ordering = $1", ordering) is [var row] ? row : null;

    public (string Manifest, byte[] Payload)? ReadSnapshot(string persistenceId) =>
        Query(
            $"SELECT manifest, snapshot FROM {PostgresSchema.GetSnapshotTable(journal)} WHERE persistence_id = $1 ORDER BY sequence_number DESC LIMIT 1",
            row => (row.GetString(0), row.GetFieldValue<byte[]>(1)),
            persistenceId
        )
            is [var snapshot]
            ? snapshot
            : null;

    public void Dispose() { }

    private List<JournalRow> Page(long ordering, int limit, long last) =>
        Rows($"SELECT {Columns} FROM {_events} WHERE ordering > $1 AND ordering <= $2 ORDER BY ordering LIMIT $3", ordering, last, limit);

    /// <summary>
    /// Waits for the writes in progress to complete and returns the highest journal position. This method uses an advisory lock instead of a table lock.
    /// Acquiring a table lock would require waiting for any running <c>VACUUM</c>, and all writers would be blocked during that wait.
    /// </summary>
    private long WaitForWriters()
    {
        using var open = new NpgsqlConnection(connection);
        open.Open();
        using var transaction = open.BeginTransaction();
        using var wait = open.Command($"SET LOCAL lock_timeout = '2s'; SELECT pg_advisory_xact_lock({PostgresSchema.FencingLockId})");
        wait.ExecuteNonQuery();
        using var highest = open.Command($"SELECT coalesce(max(ordering), 0) FROM {_events}");
        return (long)highest.ExecuteScalar()!;
    }

    private List<JournalRow> Rows(string sql, params ReadOnlySpan<object> parameters) =>
        Query(
            sql,
            row => new JournalRow(
                row.GetInt64(0),
                row.GetString(1),
                row.GetInt64(2),
                new DateTimeOffset(row.GetInt64(3), TimeSpan.Zero),
                row.IsDBNull(4) ? 0 : row.GetInt32(4),
                row.IsDBNull(5) ? "" : row.GetString(5),
                row.GetFieldValue<byte[]>(6)
            ),
            parameters
        );

    // Take a pooled connection for each query, so that the reader never holds a connection broken by a server restart.
    private List<T> Query<T>(string sql, Func<NpgsqlDataReader, T> read, params ReadOnlySpan<object> parameters)
    {
        using var open = new NpgsqlConnection(connection);
        open.Open();
        using var command = open.Command(sql, parameters);
        using var row = command.ExecuteReader();
        var found = new List<T>();
        while (row.Read())
        {
            found.Add(read(row));
        }

        return found;
    }
}
