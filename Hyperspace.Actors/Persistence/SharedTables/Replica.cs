using Hyperspace.Actors.Persistence.SharedTables.Wire;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.SharedTables;

/// <summary>A place in the history of a store.</summary>
/// <param name="Writer">Who wrote it then: a database that was restored from a backup counts the same changes again, but has other writers.</param>
/// <param name="Change">The number of the commit.</param>
internal readonly record struct StorePosition(Guid Writer, long Change);

/// <summary>A row that was written or deleted.</summary>
internal readonly record struct RowChange(StoredRow Row, bool IsDeleted);

/// <summary>
/// The file of a <see cref="SharedStore"/>. It has what the database had at its <see cref="Position"/>, but for the rows that its outbox names: those were
/// changed here since. For one thread at a time.
/// </summary>
internal sealed class Replica : IDisposable
{
    // Keys have at most three columns.
    private const string Schema = """
        CREATE TABLE IF NOT EXISTS outbox (number INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL, k0, k1, k2);
        CREATE TABLE IF NOT EXISTS replica (one INTEGER PRIMARY KEY CHECK (one = 1), writer TEXT NOT NULL, change INTEGER NOT NULL, columns TEXT NOT NULL);
        """;

    // Without it, a row that INSERT OR REPLACE removes calls no trigger.
    private const string Triggers = "PRAGMA recursive_triggers = ON;";

    private readonly SqliteConnection _connection;
    private readonly SqliteStatements _file;
    private readonly Dictionary<string, TableShape> _tables;
    private readonly string _columns;

    private Replica(SqliteConnection file, SharedStore store)
    {
        file.Execute(Schema + Triggers);
        store.KeepIndexes(file);
        (_connection, _file) = (file, new SqliteStatements(file));
        _tables = store.Tables.ToDictionary(table => table, table => TableShape.Of(file, table), StringComparer.Ordinal);
        _columns = string.Join(' ', _tables.Values.Select(table => $"{table.Name}({string.Join(',', table.Columns)})"));
    }

    /// <summary>Null: the file is no replica yet, or was filled by a build that has other columns.</summary>
    public StorePosition? Position
    {
        get
        {
            using var row = _file.Read("SELECT writer, change FROM replica WHERE columns = $0", _columns);
            return row.Read() ? new StorePosition(Guid.Parse(row.GetString(0)), row.GetInt64(1)) : null;
        }
    }

    /// <summary>The number of the outbox's last entry; 0: it is empty.</summary>
    public long LastChanged => _file.Scalar("SELECT max(number) FROM outbox") as long? ?? 0;

    /// <summary>How many entries the outbox has.</summary>
    public long OutboxLength => _file.Scalar("SELECT (SELECT max(number) FROM outbox) - (SELECT min(number) FROM outbox) + 1") as long? ?? 0;

    /// <summary>Reads all pages of the file, and tells whether they are whole.</summary>
    public bool IsWhole() => _file.Scalar("PRAGMA quick_check(1)") is "ok";

    /// <summary>Opens the file of a data directory, or makes it.</summary>
    public static Replica Open(SharedStore store, string dataDirectory)
    {
        var file = store.Open(Path.Combine(dataDirectory, store.FileName));
        try
        {
            return new Replica(file, store);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>What makes another connection to the file put its changes into the outbox, in the same transaction.</summary>
    public string CaptureStatements() =>
        // A connection that is older than the outbox learns of it by this query; a trigger would not look for it again.
        "SELECT 1 FROM outbox LIMIT 0;"
        + Triggers
        + string.Concat(
            from table in _tables.Values
            from trigger in (IEnumerable<(string On, string[] Rows)>)[("INSERT", ["new"]), ("UPDATE", ["old", "new"]), ("DELETE", ["old"])]
            let rows = trigger.Rows.Select(row => $"('{table.Name}', {Join(table.Key, (column, _) => $"{row}.{column}")})")
            select $"""
            CREATE TEMP TRIGGER IF NOT EXISTS outbox_{table.Name}_{trigger.On} AFTER {trigger.On} ON main.{table.Name} BEGIN
              INSERT INTO outbox (name, {OutboxKey(table)}) VALUES {string.Join(", ", rows)};
            END;
            """
        );

    /// <summary>Until it ends, all that is read is of one moment.</summary>
    public SqliteTransaction BeginRead() => _file.BeginTransaction(isDeferred: true);

    /// <summary>Begins to write.</summary>
    public SqliteTransaction BeginWrite() => _file.BeginTransaction();

    /// <summary>All rows.</summary>
    public IEnumerable<RowChange> All() => _tables.Values.SelectMany(table => Rows(table, $"SELECT {Join(table.Columns, (c, _) => c)}, 0 FROM {table.Name}"));

    /// <summary>The rows that the outbox names after an entry, each once and as it is now.</summary>
    public IEnumerable<RowChange> ChangedAfter(long number) =>
        _tables.Values.SelectMany(table =>
            Rows(
                table,
                $"""
                SELECT {Join(table.Columns, (column, i) => i < table.Key.Count ? $"o.k{i}" : $"t.{column}")}, t.{table.Key[0]} IS NULL
                FROM (SELECT DISTINCT {OutboxKey(table)} FROM outbox WHERE number > $0 AND name = '{table.Name}') o
                LEFT JOIN {table.Name} t ON {Join(table.Key, (column, i) => $"t.{column} = o.k{i}", " AND ")}
                """,
                number
            )
        );

    /// <summary>Writes or deletes a row. Tables and columns that this build does not know are left out.</summary>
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
                [.. change.Row.Key.Select(TableShape.ValueOf)]
            );
            return;
        }

        List<StoredValue> values = [.. change.Row.Key, .. change.Row.Values.Where(value => table.Values.Contains(value.Column))];
        var columns = table.Key.Concat(values.Skip(table.Key.Count).Select(value => value.Column)).ToList();
        _file.Execute(
            $"INSERT OR REPLACE INTO {table.Name} ({string.Join(", ", columns)}) VALUES ({Join(columns, (_, i) => $"${i}")})",
            [.. values.Select(TableShape.ValueOf)]
        );
    }

    /// <summary>Deletes all rows.</summary>
    public void Clear()
    {
        foreach (var table in _tables.Keys)
        {
            _file.Execute($"DELETE FROM {table}");
        }
    }

    /// <summary>Says how far the file is, within <see cref="BeginWrite"/>.</summary>
    /// <param name="position">Null: it is no replica any more.</param>
    /// <param name="sent">The outbox's entries up to this one are removed.</param>
    public void Move(StorePosition? position, long sent = long.MaxValue)
    {
        _file.Execute("DELETE FROM outbox WHERE number <= $0", sent);
        _ = position is { } at
            ? _file.Execute("INSERT OR REPLACE INTO replica VALUES (1, $0, $1, $2)", at.Writer.ToString(), at.Change, _columns)
            : _file.Execute("DELETE FROM replica");
    }

    /// <summary>The same in a transaction of its own.</summary>
    public void MoveNow(StorePosition? position, long sent = long.MaxValue)
    {
        using var writing = BeginWrite();
        Move(position, sent);
        writing.Commit();
    }

    /// <summary>The same, unless the store has the file locked for more than a moment; false then.</summary>
    public bool TryMoveNow(StorePosition? position, long sent)
    {
        // Past the client library, which tries again for whole seconds.
        _connection.Execute("PRAGMA busy_timeout = 20");
        var isMine = SQLitePCL.raw.sqlite3_exec(_connection.Handle, "BEGIN IMMEDIATE") == SQLitePCL.raw.SQLITE_OK;
        try
        {
            if (isMine)
            {
                Move(position, sent);
                _connection.Execute("COMMIT");
            }

            return isMine;
        }
        finally
        {
            var isOpen = SQLitePCL.raw.sqlite3_get_autocommit(_connection.Handle) == 0;
            _connection.Execute($"{(isOpen ? "ROLLBACK; " : "")}{SqliteJournals.WaitForLocks}");
        }
    }

    public void Dispose() => _file.Dispose();

    /// <summary>Of a query that has the table's columns, and then whether the row is deleted.</summary>
    private IEnumerable<RowChange> Rows(TableShape table, string sql, params object[] parameters)
    {
        using var reader = _file.Read(sql, parameters);
        while (reader.Read())
        {
            var isDeleted = reader.GetBoolean(reader.FieldCount - 1);
            yield return new RowChange(table.Read(reader, isDeleted), isDeleted);
        }
    }

    private static string OutboxKey(TableShape table) => Join(table.Key, (_, i) => $"k{i}");

    private static string Join(IEnumerable<string> columns, Func<string, int, string> each, string between = ", ") =>
        string.Join(between, columns.Select(each));
}
