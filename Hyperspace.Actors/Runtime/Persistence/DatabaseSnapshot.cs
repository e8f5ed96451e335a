using System.Data.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.SharedTables.Wire;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Persistence;

/// <summary>
/// Copies a peer's PostgreSQL database to the files of a peer without a database. One read-only transaction reads everything, so the copy is the state that a
/// failover at that moment would have found. The peer may be running. All methods block.
/// </summary>
public sealed class DatabaseSnapshot
{
    private readonly NpgsqlConnection _connection;
    private readonly CancellationToken _cancellationToken;

    private DatabaseSnapshot(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        _connection = connection;
        _cancellationToken = cancellationToken;
    }

    /// <summary>Writes the entries that a backup includes and the database holds, and returns the cluster's settings by name.</summary>
    /// <param name="url">The database.</param>
    /// <param name="peerId">The peer to which the database must belong.</param>
    /// <param name="stores">The peer's stores.</param>
    /// <param name="directory">An empty directory.</param>
    /// <param name="cancellationToken">Cancels the copy.</param>
    /// <exception cref="DatabaseException">The database is unavailable, lacks the peer's data, or has data that this build does not know.</exception>
    public static Dictionary<string, string> Write(DatabaseUrl url, string peerId, StoreManifest stores, string directory, CancellationToken cancellationToken)
    {
        try
        {
            using var connection = new NpgsqlConnection(PostgresConnection.BuildConnectionString(url, isPooled: false, applicationName: "hyperspace backup"));
            connection.Open();
            var snapshot = new DatabaseSnapshot(connection, cancellationToken);
            connection.Query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", _ => true);
            if (snapshot.Validate(url, peerId, stores) is { } problem)
            {
                throw new DatabaseException(problem);
            }

            foreach (var file in stores.GetFiles(DataFileUses.Backup))
            {
                snapshot.Copy(file, directory);
            }

            return connection.Query("SELECT name, value FROM hyperspace.settings", row => (row.GetString(0), row.GetString(1))).ToDictionary();
        }
        catch (NpgsqlException e)
        {
            throw PostgresConnection.ToDatabaseException(url, e);
        }
    }

    /// <summary>Returns whether the peer's schema has a table.</summary>
    internal bool HasTable(string name) => Exists("SELECT WHERE to_regclass($1) IS NOT NULL", $"hyperspace.{name}");

    /// <summary>Passes each row of a query to an action, without holding the rows in memory.</summary>
    internal void Read(string sql, Action<DbDataReader> onRow, params ReadOnlySpan<object> parameters)
    {
        using var command = _connection.Command(sql, parameters);
        command.CommandTimeout = 600;
        using var row = command.ExecuteReader();
        while (row.Read())
        {
            _cancellationToken.ThrowIfCancellationRequested();
            onRow(row);
        }
    }

    /// <summary>Copies the rows of a table to a SQLite table with the same columns.</summary>
    internal void CopyTable(string from, SqliteStatements file, string to)
    {
        var columns = SqliteTableSchema.Load(file.Connection, to).Columns.Select(column => $"\"{column}\"").ToList();
        var names = string.Join(", ", columns);
        var insert = $"INSERT INTO {to} ({names}) VALUES ({string.Join(", ", columns.Select((_, i) => $"${i}"))})";
        var values = new object[columns.Count];
        using var transaction = file.BeginTransaction();
        Read($"SELECT {names} FROM {from}", row =>
        {
            row.GetValues(values);
            file.Execute(insert, Array.ConvertAll(values, value => value is bool flag ? Convert.ToInt64(flag) : value));
        });
        transaction.Commit();
    }

    private bool Exists(string sql, params ReadOnlySpan<object> parameters) => _connection.Query($"{sql} LIMIT 1", _ => true, parameters).Count > 0;

    private string? Validate(DatabaseUrl url, string peerId, StoreManifest stores)
    {
        const string Started = "SELECT FROM hyperspace.peer WHERE peer_id = $1 AND term > 0";
        if (!HasTable("peer") || !Exists(Started, peerId))
        {
            return $"The database {url} has no data of peer {peerId}. Pass the peer's database with --database.";
        }

        const string Unmoved = "NOT EXISTS (SELECT FROM hyperspace.journal) AND NOT EXISTS (SELECT FROM hyperspace.payments_journal)";
        if (Exists($"SELECT FROM hyperspace.moves WHERE {Unmoved}"))
        {
            return $"The peer's journals have not moved to the database {url} yet. Back up the peer's first data directory instead.";
        }

        // A copy without the unknown data would look complete.
        const string Unknown = """
            SELECT FROM (SELECT unnest(formats) FROM hyperspace.peer UNION SELECT store FROM hyperspace.store_writers) AS used (name) WHERE name <> ALL ($1)
            """;
        List<string> known = [.. stores.GetFormats(), .. stores.Files.Select(file => file.Name)];
        var version = _connection.Query(PostgresSchema.VersionQuery, row => row.GetInt32(0))[0];
        if (version == DataVersion.Current && Exists(Unknown, known))
        {
            return $"A newer version of Hyperspace has used the database {url}. Back up the peer with that version.";
        }

        return DataVersion.Validate(version, $"The database {url}");
    }

    private void Copy(DataFile file, string directory)
    {
        if (file.Kind == DataFileKind.Journal)
        {
            CopyJournal(SqliteJournals.Files.Single(journal => journal.File == file.Name).Journal, directory);
        }
        else if (file.SharedTables is not null)
        {
            CopyRows(file.SharedTables(), directory);
        }
        else if (file.Uses.HasFlag(DataFileUses.Failover))
        {
            CopySmallFiles(file, directory);
        }
        else
        {
            file.CopyFromDatabase?.Invoke(this, Path.Combine(directory, file.Name));
        }
    }

    private void CopyJournal(string journal, string directory)
    {
        using var file = new SqliteStatements(SqliteJournals.Open(directory, journal));
        file.Connection.Execute(SqliteJournals.GetSchema(journal));
        foreach (var (table, source) in PostgresSchema.GetTables(journal))
        {
            CopyTable(source, file, table);
        }
    }

    private void CopyRows(SharedStore store, string directory)
    {
        if (!Exists("SELECT FROM hyperspace.store_writers WHERE store = $1", store.FileName))
        {
            return;
        }

        using var mirror = StoreMirror.Open(store, directory);
        using var transaction = mirror.BeginWrite();
        Read("SELECT content FROM hyperspace.store_rows WHERE store = $1 AND deleted IS NULL", Apply, store.FileName);
        transaction.Commit();

        void Apply(DbDataReader row) => mirror.Apply(new RowChange(StoredRow.Parser.ParseFrom(row.GetFieldValue<byte[]>(0)), IsDeleted: false));
    }

    private void CopySmallFiles(DataFile file, string directory)
    {
        Read("SELECT name, content FROM hyperspace.files WHERE starts_with(name, $1)", Save, file.Name);

        void Save(DbDataReader row)
        {
            if (file.Includes(row.GetString(0)))
            {
                new SmallFiles(directory).Write(row.GetString(0), row.GetFieldValue<byte[]>(1));
            }
        }
    }
}
