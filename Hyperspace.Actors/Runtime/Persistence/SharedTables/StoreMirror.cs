using Hyperspace.Actors.Runtime.Persistence.SharedTables.Wire;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence.SharedTables;

/// <summary>A position in the commit history of a store.</summary>
/// <param name="Writer">
/// The id of the writer that made the commit. A database restored from a backup reuses commit numbers, but with different writer ids.
/// </param>
/// <param name="Change">The commit number.</param>
internal readonly record struct StorePosition(Guid Writer, long Change);

/// <summary>A row that was inserted, updated or deleted.</summary>
internal readonly record struct RowChange(StoredRow Row, bool IsDeleted);

/// <summary>
/// The local SQLite copy of a <see cref="SharedStore"/>. The copy matches the data in PostgreSQL as of <see cref="Position"/>, except for rows that were
/// changed locally since then. Those rows are listed in an outbox table. This type is not thread-safe.
/// </summary>
internal sealed class StoreMirror : IDisposable
{
    // The outbox gets a column k0, k1, … for each column of the widest key.
    private const string Schema = """
        CREATE TABLE IF NOT EXISTS outbox (number INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL);
        CREATE TABLE IF NOT EXISTS replica (one INTEGER PRIMARY KEY CHECK (one = 1), writer TEXT NOT NULL, change INTEGER NOT NULL, columns TEXT NOT NULL);
        """;

    // Without this pragma, a row removed by INSERT OR REPLACE does not fire the delete trigger.
    private const string Triggers = "PRAGMA recursive_triggers = ON;";

    // Each kind of statement, with the row versions whose keys it adds to the outbox.
    private static readonly (string On, string[] Rows)[] CaptureTriggers = [("INSERT", ["new"]), ("UPDATE", ["old", "new"]), ("DELETE", ["old"])];

    private readonly SqliteConnection _connection;
    private readonly SqliteStatements _file;
    private readonly Dictionary<string, SqliteTableSchema> _tables;
    private readonly string _columns;

    private StoreMirror(SqliteConnection file, SharedStore store)
    {
        file.Execute($"PRAGMA secure_delete = ON; {Schema}{Triggers}");
        _connection = file;
        _file = new SqliteStatements(file);
        _tables = store.Tables.ToDictionary(table => table, table => SqliteTableSchema.Load(file, table), StringComparer.Ordinal);
        _columns = string.Join(' ', _tables.Values.Select(table => $"{table.Name}({string.Join(',', table.Columns)})"));
        var widest = _tables.Values.Max(table => table.Key.Count);
        foreach (var missing in Enumerable.Range(0, widest).Select(i => $"k{i}").Except(SqliteTableSchema.Load(file, "outbox").Values))
        {
            file.Execute($"ALTER TABLE outbox ADD COLUMN {missing}");
        }
    }

    /// <summary>
    /// The latest PostgreSQL commit that this local copy of the store includes. The value is null if the file has not been synchronized with PostgreSQL yet. It
    /// is also null if the file was written by a Hyperspace build whose tables have different columns.
    /// </summary>
    public StorePosition? Position => ReadPosition();

    /// <summary>The number of the last entry in the outbox, which is the table that lists local changes. The value is 0 if the outbox is empty.</summary>
    public long LastOutboxEntry => _file.Scalar("SELECT max(number) FROM outbox") as long? ?? 0;

    /// <summary>The number of entries in the outbox.</summary>
    public long OutboxLength => _file.Scalar("SELECT (SELECT max(number) FROM outbox) - (SELECT min(number) FROM outbox) + 1") as long? ?? 0;

    /// <summary>Reads all pages of the file and returns whether they pass SQLite's integrity check.</summary>
    public bool CheckIntegrity() => _file.Scalar("PRAGMA quick_check(1)") is "ok";

    /// <summary>Opens or creates the SQLite file that holds a store's local copy in a data directory.</summary>
    public static StoreMirror Open(SharedStore store, string dataDirectory)
    {
        var file = store.Open(Path.Combine(dataDirectory, store.FileName));
        try
        {
            return new StoreMirror(file, store);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Returns whether a file exists that has never been opened as a mirror.</summary>
    public static bool IsUnshared(string path)
    {
        using var file = File.Exists(path) ? new SqliteStatements(SqliteFile.OpenExisting(path)) : null;
        return file?.Scalar("SELECT count(*) FROM sqlite_schema WHERE name = 'outbox'") is 0L;
    }

    /// <summary>
    /// Returns the SQL that enables change tracking on another connection to the file. That connection then records each change in the outbox, in the same
    /// transaction as the change itself.
    /// </summary>
    public string GetCaptureSql() =>
        // The SELECT reloads the schema on a connection that was opened before the outbox existed. A trigger would not reload it.
        "SELECT 1 FROM outbox LIMIT 0;"
        + Triggers
        + string.Concat(
            from table in _tables.Values
            from trigger in CaptureTriggers
            let rows = trigger.Rows.Select(row => $"('{table.Name}', {Join(table.Key, (column, _) => $"{row}.{column}")})")
            select $"""
            CREATE TEMP TRIGGER IF NOT EXISTS outbox_{table.Name}_{trigger.On} AFTER {trigger.On} ON main.{table.Name} BEGIN
              INSERT INTO outbox (name, {OutboxKey(table)}) VALUES {string.Join(", ", rows)};
            END;
            """
        );

    /// <summary>Begins a read transaction, which sees a consistent snapshot of the file.</summary>
    public SqliteTransaction BeginRead() => _file.BeginTransaction(isDeferred: true);

    /// <summary>Begins a write transaction.</summary>
    public SqliteTransaction BeginWrite() => _file.BeginTransaction();

    /// <summary>Reads all rows of the mirrored tables.</summary>
    public IEnumerable<RowChange> ReadAllRows() =>
        _tables.Values.SelectMany(table => ReadRows(table, $"SELECT {Join(table.Columns, (c, _) => c)}, 0 FROM {table.Name}"));

    /// <summary>
    /// Returns the current values of the rows that changed locally after the given entry in the outbox (the log of local changes). A row that changed several
    /// times is returned once.
    /// </summary>
    public IEnumerable<RowChange> ReadChangesAfter(long number) =>
        _tables.Values.SelectMany(table =>
            ReadRows(
                table,
                $"""
                SELECT {Join(table.Columns, (column, i) => i < table.Key.Count ? $"o.k{i}" : $"t.{column}")}, t.{table.Key[0]} IS NULL
                FROM (SELECT DISTINCT {OutboxKey(table)} FROM outbox WHERE number > $0 AND name = '{table.Name}') o
                LEFT JOIN {table.Name} t ON {Join(table.Key, (column, i) => $"t.{column} = o.k{i}", " AND ")}
                """,
                number
            )
        );

    /// <summary>Writes or deletes a row. Tables and columns that are unknown to this build are ignored.</summary>
    public void Apply(RowChange change)
    {
        if (!_tables.TryGetValue(change.Row.Table, out var table))
        {
            return;
        }

        if (change.IsDeleted)
        {
            _file.Execute(
                $"DELETE FROM {table.Name} WHERE {Join(table.Key, (c, i) => $"{c} = ${i}", " AND ")}",
                [.. change.Row.Key.Select(SqliteTableSchema.ToSqliteValue)]
            );
            return;
        }

        List<StoredValue> values = [.. change.Row.Key, .. change.Row.Values.Where(value => table.Values.Contains(value.Column))];
        var columns = table.Key.Concat(values.Skip(table.Key.Count).Select(value => value.Column)).ToList();
        _file.Execute(
            $"INSERT OR REPLACE INTO {table.Name} ({string.Join(", ", columns)}) VALUES ({Join(columns, (_, i) => $"${i}")})",
            [.. values.Select(SqliteTableSchema.ToSqliteValue)]
        );
    }

    /// <summary>Deletes all rows of the mirrored tables.</summary>
    public void Clear()
    {
        foreach (var table in _tables.Keys)
        {
            _file.Execute($"DELETE FROM {table}");
        }
    }

    /// <summary>
    /// Records the last commit at which this local copy matches PostgreSQL. Also removes the changes that were already sent from the outbox. Call this method
    /// inside a transaction started by <see cref="BeginWrite"/>.
    /// </summary>
    /// <param name="position">The new position, or null to mark the file as no longer a mirror.</param>
    /// <param name="sent">The number of the last outbox entry to remove.</param>
    public void SetPosition(StorePosition? position, long sent = long.MaxValue)
    {
        _file.Execute("DELETE FROM outbox WHERE number <= $0", sent);
        if (position is { } at)
        {
            _file.Execute("INSERT OR REPLACE INTO replica VALUES (1, $0, $1, $2)", at.Writer.ToString(), at.Change, _columns);
        }
        else
        {
            _file.Execute("DELETE FROM replica");
        }
    }

    /// <summary>
    /// Records the last commit at which this local copy matches PostgreSQL. Also removes the changes that were already sent from the outbox. Both updates are
    /// made in one new transaction.
    /// </summary>
    public void CommitPosition(StorePosition? position, long sent = long.MaxValue)
    {
        using var writing = BeginWrite();
        SetPosition(position, sent);
        writing.Commit();
    }

    /// <summary>
    /// Records the last PostgreSQL commit that this local copy includes. Also removes the changes that were already sent from the outbox (the list of local
    /// changes). Both happen in a new transaction. Returns false if another connection keeps the file locked for more than 20 ms.
    /// </summary>
    public bool TryCommitPosition(StorePosition? position, long sent)
    {
        // Bypass the client library, which retries for whole seconds.
        _connection.Execute("PRAGMA busy_timeout = 20");
        var hasLock = SQLitePCL.raw.sqlite3_exec(_connection.Handle, "BEGIN IMMEDIATE") == SQLitePCL.raw.SQLITE_OK;
        try
        {
            if (hasLock)
            {
                SetPosition(position, sent);
                _connection.Execute("COMMIT");
            }

            return hasLock;
        }
        finally
        {
            var isOpen = SQLitePCL.raw.sqlite3_get_autocommit(_connection.Handle) == 0;
            _connection.Execute($"{(isOpen ? "ROLLBACK; " : "")}{SqliteJournals.BusyTimeoutPragma}");
        }
    }

    public void Dispose() => _file.Dispose();

    private StorePosition? ReadPosition()
    {
        using var row = _file.Read("SELECT writer, change FROM replica WHERE columns = $0", _columns);
        return row.Read() ? new StorePosition(Guid.Parse(row.GetString(0)), row.GetInt64(1)) : null;
    }

    /// <summary>Reads row changes from a query that returns the table's columns followed by a deleted flag.</summary>
    private IEnumerable<RowChange> ReadRows(SqliteTableSchema table, string sql, params object[] parameters)
    {
        using var reader = _file.Read(sql, parameters);
        while (reader.Read())
        {
            var isDeleted = reader.GetBoolean(reader.FieldCount - 1);
            yield return new RowChange(table.Read(reader, isDeleted), isDeleted);
        }
    }

    private static string OutboxKey(SqliteTableSchema table) => Join(table.Key, (_, i) => $"k{i}");

    private static string Join(IEnumerable<string> columns, Func<string, int, string> each, string separator = ", ") =>
        string.Join(separator, columns.Select(each));
}
