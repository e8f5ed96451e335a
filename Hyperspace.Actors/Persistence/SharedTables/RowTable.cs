using System.Data;
using Google.Protobuf;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Postgres;
using Hyperspace.Actors.Persistence.SharedTables.Wire;
using Npgsql;

namespace Hyperspace.Actors.Persistence.SharedTables;

/// <summary>
/// The rows of one store in the peer's database. Commits are numbered in the order in which they happen, since each locks its writer's entry to get its
/// number: who has read up to one misses none. All methods wait for the database, and throw what Npgsql throws.
/// </summary>
/// <param name="database">Where, with the term of this process.</param>
/// <param name="store">The store's name.</param>
internal sealed class RowTable(DatabaseOptions database, string store)
{
    private const int LongSeconds = 600;

    /// <summary>The latest position of each store that the database has.</summary>
    public static IReadOnlyDictionary<string, StorePosition> Positions(DatabaseUrl url)
    {
        using var connection = PostgresConnection.Open(url);
        using var command = connection.Command("SELECT DISTINCT ON (store) store, writer, change FROM hyperspace.store_writers ORDER BY store, change DESC");
        using var row = command.ExecuteReader();
        var positions = new Dictionary<string, StorePosition>(StringComparer.Ordinal);
        while (row.Read())
        {
            positions[row.GetString(0)] = new StorePosition(row.GetGuid(1), row.GetInt64(2));
        }

        return positions;
    }

    /// <summary>Makes this process the store's writer, after the last write of the former one. Returns its id; null: the database has no such store.</summary>
    public Guid? TakeOver() =>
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

    /// <summary>Writes changes, all or none. They may be written again when that failed.</summary>
    /// <param name="after">What this process wrote last, or read after <see cref="TakeOver"/>.</param>
    /// <param name="changes">Each of another row.</param>
    /// <param name="withLateRecords">Whether they have what <see cref="LateRecords"/> gave.</param>
    /// <returns>Null: the database has lost that, as when a replica of it that was behind has taken its place.</returns>
    public StorePosition? Write(StorePosition after, IEnumerable<RowChange> changes, bool withLateRecords) =>
        Commit<StorePosition?>(connection =>
        {
            // It may be further: a commit whose answer was lost.
            const string Next = "UPDATE hyperspace.store_writers SET change = change + 1 WHERE store = $1 AND writer = $2 AND change >= $3 RETURNING change";
            if (Run(connection, Next, after.Writer, after.Change) is not long change)
            {
                return null;
            }

            Put(connection, change, changes);
            if (withLateRecords)
            {
                Run(connection, "DELETE FROM hyperspace.late_records WHERE file = $1");
            }

            return after with
            {
                Change = change,
            };
        });

    /// <summary>Has the store consist of these rows, with a new writer: all replicas are made anew. An older version's copy of its file goes.</summary>
    public StorePosition Replace(IEnumerable<RowChange> rows) =>
        Commit(connection =>
        {
            var position = new StorePosition(Guid.NewGuid(), 1);
            Run(connection, "DELETE FROM hyperspace.store_writers WHERE store = $1");
            RunLong(connection, "DELETE FROM hyperspace.store_rows WHERE store = $1");
            RunLong(connection, "WITH parts AS (DELETE FROM hyperspace.file_parts WHERE name = $1) DELETE FROM hyperspace.files WHERE name = $1");
            Run(connection, "INSERT INTO hyperspace.store_writers VALUES ($1, $2, $3, 0)", position.Writer, position.Change);
            Put(connection, position.Change, rows);
            return position;
        });

    /// <summary>Forgets some rows that were deleted so long ago; false: there are none. Replicas that have not heard of one are made anew.</summary>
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
                StoreLimits.RowsTogether
            )
        )
            is not null;

    /// <summary>Whether the store has ever been at a position: else a file that is there may have what the database has not.</summary>
    public bool HasPassed(StorePosition position)
    {
        using var connection = PostgresConnection.Open(database.Url);
        return Compare(connection, position) is { HasPassed: true };
    }

    /// <summary>
    /// Makes a replica equal to the store, in one transaction of its file. What was changed there and is not in the database is undone: nobody was told that
    /// it was kept.
    /// </summary>
    /// <param name="replica">The file.</param>
    /// <param name="eachRow">Called for each row that comes; when it throws, the file is as it was.</param>
    /// <returns>How far it is now; null: the database has no such store, and the file is as it was.</returns>
    public StorePosition? Read(Replica replica, Action eachRow)
    {
        using var connection = PostgresConnection.Open(database.Url);
        using var moment = connection.BeginTransaction(IsolationLevel.RepeatableRead);
        var from = replica.Position;
        if (Compare(connection, from ?? default) is not var (latest, hasPassed, purged))
        {
            return null;
        }

        using var writing = replica.BeginWrite();
        var isBehind = hasPassed && purged <= from!.Value.Change;
        List<StoredRow> undone = isBehind ? [.. replica.ChangedAfter(0).Take(StoreLimits.UndoneRows).Select(change => TableShape.KeyOf(change.Row))] : [];
        var after = isBehind && undone.Count < StoreLimits.UndoneRows ? from!.Value.Change : 0;
        if (after == 0)
        {
            replica.Clear();
        }

        undone.ForEach(row => replica.Apply(new RowChange(row, IsDeleted: true)));
        using var command = Command(
            connection,
            """
            SELECT content, deleted IS NOT NULL FROM hyperspace.store_rows WHERE store = $1 AND change > $2
            UNION ALL SELECT content, deleted IS NOT NULL FROM hyperspace.store_rows WHERE store = $1 AND id = ANY ($3)
            """,
            after,
            undone.Select(TableShape.IdOf).ToArray()
        );
        using var row = command.ExecuteReader();
        while (row.Read())
        {
            eachRow();
            replica.Apply(new RowChange(StoredRow.Parser.ParseFrom(row.GetFieldValue<byte[]>(0)), row.GetBoolean(1)));
        }

        replica.Move(latest);
        writing.Commit();
        return latest;
    }

    /// <summary>What a process of an older version acknowledged after it had last copied the store's file, the oldest first.</summary>
    public IReadOnlyList<byte[]> LateRecords()
    {
        using var connection = PostgresConnection.Open(database.Url);
        return Run(connection, "SELECT array_agg(record ORDER BY place) FROM hyperspace.late_records WHERE file = $1") as byte[][] ?? [];
    }

    /// <summary>The latest position, whether another one came before it, and up to where deletions are forgotten; null: there is no such store.</summary>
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

    private void Put(NpgsqlConnection connection, long change, IEnumerable<RowChange> changes)
    {
        var (together, bytes) = (new List<(byte[] Id, bool IsDeleted, byte[] Content)>(), 0);
        foreach (var (row, isDeleted) in changes)
        {
            together.Add((TableShape.IdOf(row), isDeleted, row.ToByteArray()));
            bytes += together[^1].Content.Length;
            if (together.Count == StoreLimits.RowsTogether || bytes >= StoreLimits.BytesTogether)
            {
                Send();
            }
        }

        if (together.Count > 0)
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
                together.Select(row => row.Id).ToArray(),
                together.Select(row => row.IsDeleted).ToArray(),
                together.Select(row => row.Content).ToArray()
            );
            together.Clear();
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

    /// <summary>Runs a statement whose $1 is the store. Returns its first value.</summary>
    private object? Run(NpgsqlConnection connection, string sql, params ReadOnlySpan<object> parameters)
    {
        using var command = Command(connection, sql, parameters);
        return command.ExecuteScalar();
    }

    /// <summary>The same, for one that may go through all rows of the store.</summary>
    private object? RunLong(NpgsqlConnection connection, string sql, params ReadOnlySpan<object> parameters)
    {
        using var command = Command(connection, sql, parameters);
        command.CommandTimeout = LongSeconds;
        return command.ExecuteScalar();
    }

    private NpgsqlCommand Command(NpgsqlConnection connection, string sql, params ReadOnlySpan<object> parameters) =>
        connection.Command(sql, [store, .. parameters]);
}
