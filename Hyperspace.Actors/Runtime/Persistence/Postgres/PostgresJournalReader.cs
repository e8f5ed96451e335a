using System.Data.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Runtime.Persistence.Postgres;

/// <summary>
/// Reads all events of a PostgreSQL journal in order of position. Several processes commit independently, so an event can become visible later than events with
/// higher positions. When the reader finds a gap in the positions, it waits for the writes in progress to complete. A gap that remains after this wait is
/// permanent.
/// </summary>
internal sealed class PostgresJournalReader(DatabaseUrl url, string journal)
    : JournalReader(PostgresSchema.GetJournalTable(journal), PostgresSchema.GetSnapshotTable(journal))
{
    private readonly string _events = PostgresSchema.GetJournalTable(journal);

    // Gaps up to this position are permanent.
    private long _final;

    public override IReadOnlyList<JournalRow> Read(long ordering, int limit, long last = long.MaxValue)
    {
        var rows = base.Read(ordering, limit, last);
        if (rows.Where((row, i) => row.Ordering - 1 > Math.Max(_final, i == 0 ? ordering : rows[i - 1].Ordering)).Any())
        {
            _final = WaitForWriters();
            return base.Read(ordering, limit, Math.Min(last, _final));
        }

        return rows;
    }

    /// <summary>
    /// Waits for the writes in progress to complete and returns the highest journal position. This method uses an advisory lock instead of a table lock.
    /// Acquiring a table lock would require waiting for any running <c>VACUUM</c>, and all writers would be blocked during that wait.
    /// </summary>
    private long WaitForWriters()
    {
        using var open = PostgresConnection.Open(url);
        using var transaction = open.BeginTransaction();
        using var wait = open.Command($"SET LOCAL lock_timeout = '2s'; SELECT pg_advisory_xact_lock({PostgresSchema.FencingLockId})");
        wait.ExecuteNonQuery();
        using var highest = open.Command($"SELECT coalesce(max(ordering), 0) FROM {_events}");
        return (long)highest.ExecuteScalar()!;
    }

    // Take a pooled connection for each query, so that the reader never holds a connection broken by a server restart.
    protected override List<T> Query<T>(string sql, Func<DbDataReader, T> read, params object[] parameters)
    {
        using var open = PostgresConnection.Open(url);
        return open.Query(sql, read, parameters);
    }
}
