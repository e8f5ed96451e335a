using System.Data;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.SharedTables.Wire;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Persistence.SharedTables;

/// <summary>
/// The rows of one store in PostgreSQL. Commits are numbered by a counter in the <c>store_writers</c> table, and each commit locks the counter's row. The
/// numbers therefore follow commit order, so a reader that sees a commit also sees all earlier ones. All methods block while they access the database, and they
/// propagate Npgsql exceptions.
/// </summary>
/// <param name="database">The database options, including this process's term.</param>
/// <param name="store">The name of the store.</param>
internal sealed class StoreRowTable(DatabaseOptions database, string store)
{
    private const int LongCommandTimeoutSeconds = 600;

    /// <summary>Returns the position of each store's latest commit in PostgreSQL.</summary>
    public static IReadOnlyDictionary<string, StorePosition> GetLatestPositions(DatabaseUrl url)
    {
        using var connection = PostgresConnection.Open(url);
        const string Latest = "SELECT DISTINCT ON (store) store, writer, change FROM hyperspace.store_writers ORDER BY store, change DESC";
        return connection.Query(Latest, row => (row.GetString(0), new StorePosition(row.GetGuid(1), row.GetInt64(2)))).ToDictionary();
    }

    /// <summary>
    /// Makes this process the store's writer, after the previous writer's last write has completed. Returns the new writer id, or null if the store is not in
    /// the database.
    /// </summary>
    public Guid? BecomeWriter() =>
        Commit(connection =>
        {
            Run(connection, "SELECT FROM hyperspace.store_writers WHERE store = $1 FOR UPDATE");
            return Run(
                    connection,
                    """
                    INSERT INTO hyperspace.store_writers
                    SELECT store, $2, max(change) + 1, max(purged) FROM hyperspace.store_writers WHERE store = $1 GROUP BY store RETURNING writer
                    """,
                    Guid.NewGuid()
                ) as Guid?;
        });

    /// <summary>Writes changes atomically. A failed write can be retried safely.</summary>
    /// <param name="after">
    /// The position of this process's last write. Before the first write, the position that was read after <see cref="BecomeWriter"/>.
    /// </param>
    /// <param name="changes">The changes, at most one per row.</param>
    /// <returns>
    /// The new position, or null if the database has lost <paramref name="after"/>, for example after a failover to a lagging database replica.
    /// </returns>
    public StorePosition? Write(StorePosition after, IEnumerable<RowChange> changes) =>
        Commit<StorePosition?>(connection =>
        {
            // The database may be ahead if the acknowledgment of a commit was lost.
            const string Next = "UPDATE hyperspace.store_writers SET change = change + 1 WHERE store = $1 AND writer = $2 AND change >= $3 RETURNING change";
            if (Run(connection, Next, after.Writer, after.Change) is not long change)
            {
                return null;
            }

            Upsert(connection, change, changes);
            return after with { Change = change };
        });

    /// <summary>
    /// Replaces the store's contents with the given rows. The rows are written under a new writer id, which forces every process to rebuild its local copy.
    /// </summary>
    public StorePosition Replace(IEnumerable<RowChange> rows) =>
        Commit(connection =>
        {
            var position = new StorePosition(Guid.NewGuid(), 1);
            Run(connection, "DELETE FROM hyperspace.store_writers WHERE store = $1");
            using var clear = Command(connection, "DELETE FROM hyperspace.store_rows WHERE store = $1");
            clear.CommandTimeout = LongCommandTimeoutSeconds;
            clear.ExecuteNonQuery();
            Run(connection, "INSERT INTO hyperspace.store_writers VALUES ($1, $2, $3, 0)", position.Writer, position.Change);
            Upsert(connection, position.Change, rows);
            return position;
        });

    /// <summary>
    /// Removes a batch of tombstones (markers of deleted rows) that are older than the given age. Returns false if there were none. If a tombstone is removed
    /// before a process has applied the deletion, that process must rebuild its local copy of the store.
    /// </summary>
    public bool Purge(Guid writer, TimeSpan age) =>
        Commit(connection =>
            Run(
                connection,
                """
                WITH gone AS (
                  DELETE FROM hyperspace.store_rows WHERE store = $1 AND id IN (
                    SELECT id FROM hyperspace.store_rows WHERE store = $1 AND deleted <= now() - $3 LIMIT $4)
                  RETURNING change)
                UPDATE hyperspace.store_writers SET purged = greatest(purged, (SELECT max(change) FROM gone))
                WHERE store = $1 AND writer = $2 AND EXISTS (SELECT FROM gone) RETURNING purged
                """,
                writer,
                age,
                StoreLimits.MaxBatchRows
            )
        )
            is not null;

    /// <summary>
    /// Returns whether PostgreSQL contains the commit at the given position in this store's history. If not, a local copy that has reached that commit may
    /// contain data that PostgreSQL lacks.
    /// </summary>
    public bool IsInHistory(StorePosition position)
    {
        using var connection = PostgresConnection.Open(database.Url);
        return Compare(connection, position) is { HasPassed: true };
    }

    /// <summary>
    /// Updates a store's local copy from PostgreSQL in one SQLite transaction. Local changes that never reached PostgreSQL are reverted. This is safe because
    /// those changes were never acknowledged to a caller.
    /// </summary>
    /// <param name="mirror">The mirror to update.</param>
    /// <param name="onRow">Called for each row received. If it throws, the mirror is left unchanged.</param>
    /// <returns>The mirror's new position, or null if the store is not in the database, in which case the mirror is unchanged.</returns>
    public StorePosition? SyncMirror(StoreMirror mirror, Action onRow)
    {
        using var connection = PostgresConnection.Open(database.Url);
        using var snapshot = connection.BeginTransaction(IsolationLevel.RepeatableRead);
        var from = mirror.Position;
        if (Compare(connection, from ?? default) is not var (latest, isInHistory, purged))
        {
            return null;
        }

        using var writing = mirror.BeginWrite();
        var isBehind = isInHistory && purged <= from!.Value.Change;
        List<StoredRow> undone = isBehind
            ? [.. mirror.ReadChangesAfter(0).Take(StoreLimits.MaxRevertedRows).Select(change => SqliteTableSchema.ToKeyOnlyRow(change.Row))]
            : [];
        var after = isBehind && undone.Count < StoreLimits.MaxRevertedRows ? from!.Value.Change : 0;
        if (after == 0)
        {
            mirror.Clear();
        }

        undone.ForEach(row => mirror.Apply(new RowChange(row, IsDeleted: true)));
        using var command = Command(
            connection,
            """
            SELECT content, deleted IS NOT NULL FROM hyperspace.store_rows WHERE store = $1 AND change > $2
            UNION ALL SELECT content, deleted IS NOT NULL FROM hyperspace.store_rows WHERE store = $1 AND id = ANY ($3)
            """,
            after,
            undone.Select(SqliteTableSchema.ComputeRowId).ToArray()
        );
        using var row = command.ExecuteReader();
        while (row.Read())
        {
            onRow();
            mirror.Apply(new RowChange(StoredRow.Parser.ParseFrom(row.GetFieldValue<byte[]>(0)), row.GetBoolean(1)));
        }

        mirror.SetPosition(latest);
        writing.Commit();
        return latest;
    }

    /// <summary>
    /// Looks up the position <paramref name="from"/> in the store's commit history. Returns the latest position and whether the history includes
    /// <paramref name="from"/>. Also returns the commit number up to which the markers for deleted rows have been purged. Returns null if the store is not in
    /// the database.
    /// </summary>
    private (StorePosition Latest, bool HasPassed, long Purged)? Compare(NpgsqlConnection connection, StorePosition from)
    {
        using var command = Command(
            connection,
            """
            SELECT writer, change, EXISTS (SELECT FROM hyperspace.store_writers WHERE store = $1 AND writer = $2 AND change >= $3), purged
            FROM hyperspace.store_writers WHERE store = $1 ORDER BY change DESC LIMIT 1
            """,
            from.Writer,
            from.Change
        );
        using var row = command.ExecuteReader();
        return row.Read() ? (new StorePosition(row.GetGuid(0), row.GetInt64(1)), row.GetBoolean(2), row.GetInt64(3)) : null;
    }

    private void Upsert(NpgsqlConnection connection, long change, IEnumerable<RowChange> changes)
    {
        var batch = new List<(byte[] Id, bool IsDeleted, byte[] Content)>();
        var bytes = 0;
        foreach (var (row, isDeleted) in changes)
        {
            batch.Add((SqliteTableSchema.ComputeRowId(row), isDeleted, row.ToByteArray()));
            bytes += batch[^1].Content.Length;
            if (batch.Count == StoreLimits.MaxBatchRows || bytes >= StoreLimits.MaxBatchBytes)
            {
                Send();
            }
        }

        if (batch.Count > 0)
        {
            Send();
        }

        void Send()
        {
            Run(
                connection,
                """
                INSERT INTO hyperspace.store_rows
                SELECT $1, id, $2, CASE WHEN is_deleted THEN now() END, content FROM unnest($3, $4, $5) AS given (id, is_deleted, content)
                ON CONFLICT (store, id) DO UPDATE SET change = excluded.change, deleted = excluded.deleted, content = excluded.content
                """,
                change,
                batch.Select(row => row.Id).ToArray(),
                batch.Select(row => row.IsDeleted).ToArray(),
                batch.Select(row => row.Content).ToArray()
            );
            batch.Clear();
            bytes = 0;
        }
    }

    private T Commit<T>(Func<NpgsqlConnection, T> write)
    {
        using var connection = PostgresConnection.Open(database.Url);
        using var transaction = connection.BeginTransaction();
        using (var hold = connection.Command("SELECT hyperspace.hold_term($1, false)", database.Term))
        {
            hold.ExecuteNonQuery();
        }

        var result = write(connection);
        transaction.Commit();
        return result;
    }

    /// <summary>Executes a statement and returns the first value of its result. The store's name is passed as parameter $1.</summary>
    private object? Run(NpgsqlConnection connection, string sql, params ReadOnlySpan<object> parameters)
    {
        using var command = Command(connection, sql, parameters);
        return command.ExecuteScalar();
    }

    private NpgsqlCommand Command(NpgsqlConnection connection, string sql, params ReadOnlySpan<object> parameters) =>
        connection.Command(sql, [store, .. parameters]);
}
