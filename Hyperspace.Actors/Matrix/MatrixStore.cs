using System.Runtime.InteropServices;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Matrix;

/// <summary>
/// The SQLite store for searching and ranking capabilities, such as tools. It contains the known capabilities and their full-text index. It also contains every
/// author's success and failure counts, and the latest results that this peer observed. All writes are part of one transaction until <see cref="Commit"/> is
/// called. Committed data survives a process crash. This type is not thread-safe.
/// </summary>
internal sealed partial class MatrixStore : IDisposable
{
    /// <summary>The name of the database file in the data directory.</summary>
    public const string FileName = "matrix.db";

    // A run is reported again only after a crash, and fewer than this many runs occur in between.
    private const int MaxRuns = 4096;

    /// <summary>The current schema version of the file.</summary>
    public const int Version = 1;

    // Strangers can cause writes, so the write-ahead log counts toward their quota.
    private const long MaxLogBytes = StrangerLimits.MaxMatrixBytes * 14 / 100;

    // Added after schema version 1. Older builds ignore these tables.
    private const string SchemaAdditions = """
        CREATE TABLE IF NOT EXISTS runs (number INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE);
        CREATE TABLE IF NOT EXISTS audiences (id TEXT PRIMARY KEY, audience TEXT NOT NULL) WITHOUT ROWID;
        """;

    // The full-text index is contentless and holds normalized words, because it is only searched and never displayed.
    private const string Schema = """
        CREATE TABLE capabilities (
          number INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE, type TEXT NOT NULL, name TEXT NOT NULL, description TEXT NOT NULL, tags TEXT NOT NULL,
          peer TEXT NOT NULL, expires_ms INTEGER NOT NULL, vector BLOB NOT NULL);
        CREATE VIRTUAL TABLE words USING fts5 (name, body, content='', contentless_delete=1, tokenize='unicode61 remove_diacritics 0');
        CREATE VIRTUAL TABLE vocabulary USING fts5vocab (words, row);
        CREATE TABLE sums (author TEXT NOT NULL, capability TEXT NOT NULL, sums BLOB NOT NULL, PRIMARY KEY (author, capability)) WITHOUT ROWID;
        CREATE TABLE proofs (
          author TEXT NOT NULL, capability TEXT NOT NULL, outcomes INTEGER NOT NULL, key INTEGER NOT NULL,
          PRIMARY KEY (author, capability)) WITHOUT ROWID;
        CREATE TABLE envelopes (key INTEGER PRIMARY KEY, author TEXT NOT NULL, bytes BLOB NOT NULL);
        CREATE INDEX envelopes_by_author ON envelopes (author);
        CREATE TABLE outcomes (number INTEGER PRIMARY KEY, capability TEXT NOT NULL, terms BLOB NOT NULL, good INTEGER NOT NULL);
        CREATE TABLE embeddings (id TEXT PRIMARY KEY, model TEXT NOT NULL, vector BLOB NOT NULL) WITHOUT ROWID;
        CREATE TABLE counters (name TEXT PRIMARY KEY, value INTEGER NOT NULL) WITHOUT ROWID;
        """;

    private readonly SqliteConnection _connection;
    private readonly Dictionary<string, SqliteCommand> _prepared = new(StringComparer.Ordinal);
    private SqliteTransaction? _transaction;
    private StoreOutboxWriter? _rowWriter;

    private MatrixStore(SqliteConnection connection) => _connection = connection;

    /// <summary>The tables that are mirrored to the peer's database, if it has one. All tables except the full-text index are mirrored.</summary>
    public static SharedStore Shared { get; } =
        new(FileName, OpenMirror, ["capabilities", "sums", "proofs", "envelopes", "outcomes", "embeddings", "counters", "runs", "audiences"])
        {
            MaintainIndexes = CapabilityIndex.RegisterFullTextTriggers,
        };

    /// <summary>Whether there are uncommitted changes.</summary>
    public bool IsDirty => _transaction is not null;

    /// <summary>
    /// Opens or creates the store in a data directory. A file that is corrupt or has another schema version is renamed and replaced with an empty store.
    /// </summary>
    /// <param name="directory">The data directory, or null for an in-memory store that is discarded with this object.</param>
    /// <param name="resetReason">The reason why the existing file was renamed, or null if it was not renamed.</param>
    public static MatrixStore Open(string? directory, out string? resetReason)
    {
        resetReason = null;
        if (directory is null)
        {
            return Connect(SqliteFile.InMemory);
        }

        var path = Path.Combine(directory, FileName);
        Directory.CreateDirectory(directory);
        try
        {
            return Connect(path);
        }
        catch (SqliteException e) when (SqliteFile.IsCorruption(e))
        {
            resetReason = $"the file is corrupt ({e.Message})";
        }
        catch (NotSupportedException e)
        {
            resetReason = e.Message;
        }

        SqliteFile.Move(path, path + ".aside");
        return Connect(path);
    }

    /// <summary>Loads the rows from the peer's database, and mirrors all later changes to that database. Call this method before any other.</summary>
    /// <param name="createRowWriter">Creates the writer for <see cref="Shared"/>, or null to use only the local file.</param>
    /// <exception cref="DatabaseException">The database is unavailable.</exception>
    public void AttachDatabase(Func<StoreOutboxWriter>? createRowWriter)
    {
        _rowWriter = createRowWriter?.Invoke();
        _rowWriter?.CaptureChanges(_connection);
    }

    /// <inheritdoc cref="StoreOutboxWriter.FlushAsync"/>
    public Task SaveAsync() => _rowWriter?.FlushAsync() ?? Task.CompletedTask;

    /// <summary>Commits all changes made since the last commit.</summary>
    /// <exception cref="SqliteException">The commit failed, for example because the disk is full. No changes were written.</exception>
    public void Commit()
    {
        var transaction = _transaction;
        _transaction = null;
        using (transaction)
        {
            transaction?.Commit();
        }

        _connection.TruncateLog(MaxLogBytes);
    }

    /// <summary>Adds a success or failure that this peer observed. Only the latest entries are retained, up to <see cref="LocalOutcomes.Capacity"/>.</summary>
    public void PutOutcome(LocalOutcome outcome)
    {
        Write(
            "INSERT INTO outcomes (capability, terms, good) VALUES ($capability, $terms, $good)",
            ("$capability", outcome.Capability),
            ("$terms", MemoryMarshal.AsBytes(outcome.Terms.AsSpan()).ToArray()),
            ("$good", outcome.Good ? 1 : 0)
        );
        Write("DELETE FROM outcomes WHERE number <= (SELECT max(number) FROM outcomes) - $most", ("$most", LocalOutcomes.Capacity));
    }

    /// <summary>Records that the outcomes of a local run have been processed. Returns false if this was already recorded.</summary>
    public bool PutRun(string id)
    {
        if (Write("INSERT OR IGNORE INTO runs (id) VALUES ($id)", ("$id", id)) == 0)
        {
            return false;
        }

        Write("DELETE FROM runs WHERE number <= (SELECT max(number) FROM runs) - $most", ("$most", MaxRuns));
        return true;
    }

    /// <summary>Loads the local outcomes.</summary>
    public LocalOutcomes LoadOutcomes()
    {
        var outcomes = new LocalOutcomes();
        using var reader = Read("SELECT capability, terms, good FROM outcomes ORDER BY number");
        while (reader.Read())
        {
            outcomes = outcomes.With(new LocalOutcome(reader.GetString(0), [.. MemoryMarshal.Cast<byte, uint>((byte[])reader[1])], reader.GetInt64(2) != 0));
        }

        return outcomes;
    }

    /// <summary>Writes a named counter.</summary>
    public void PutCounter(string name, long value) => Write("INSERT OR REPLACE INTO counters VALUES ($name, $value)", ("$name", name), ("$value", value));

    /// <summary>Loads all counters, keyed by name.</summary>
    public IReadOnlyDictionary<string, long> LoadCounters()
    {
        var counters = new Dictionary<string, long>(StringComparer.Ordinal);
        using var reader = Read("SELECT name, value FROM counters");
        while (reader.Read())
        {
            counters[reader.GetString(0)] = reader.GetInt64(1);
        }

        return counters;
    }

    /// <summary>Executes a statement in the current transaction, starting a transaction if needed. Returns the number of changed rows.</summary>
    public int Write(string sql, params ReadOnlySpan<(string Name, object Value)> parameters)
    {
        _transaction ??= _connection.BeginTransaction();
        return GetPreparedCommand(sql, parameters).ExecuteNonQuery();
    }

    /// <summary>Executes a query, which also sees uncommitted changes. Close the reader before running the same statement again.</summary>
    public SqliteDataReader Read(string sql, params ReadOnlySpan<(string Name, object Value)> parameters) =>
        GetPreparedCommand(sql, parameters).ExecuteReader();

    public void Dispose()
    {
        foreach (var command in _prepared.Values)
        {
            command.Dispose();
        }

        _transaction?.Dispose();
        _rowWriter?.Dispose();
        _connection.Dispose();
    }

    private SqliteCommand GetPreparedCommand(string sql, ReadOnlySpan<(string Name, object Value)> parameters)
    {
        if (!_prepared.TryGetValue(sql, out var command))
        {
            command = _connection.CreateCommand();
            command.CommandText = sql;
            _prepared.Add(sql, command);
        }

        command.Parameters.Clear();
        foreach (var (name, value) in parameters)
        {
            command.Parameters.AddWithValue(name, value);
        }

        command.Transaction = _transaction;
        return command;
    }

    /// <summary>
    /// Opens the SQLite file when its contents are mirrored to the peer's PostgreSQL database. If the file is unusable, this method throws without changing it.
    /// The mirroring code then renames the file and reports the problem.
    /// </summary>
    private static SqliteConnection OpenMirror(string path)
    {
        try
        {
            return Connect(path)._connection;
        }
        catch (NotSupportedException e)
        {
            throw new InvalidDataException($"Cannot use {path} because {e.Message}. Move the file out of the data directory.", e);
        }
    }

    private static MatrixStore Connect(string path)
    {
        var connection = SqliteFile.Open(path);
        try
        {
            using var versionCommand = connection.Command("PRAGMA user_version");
            var version = (long)versionCommand.ExecuteScalar()!;
            if (version == 0)
            {
                connection.Execute($"BEGIN; {Schema} PRAGMA user_version = {Version}; COMMIT");
            }
            else if (version != Version)
            {
                throw new NotSupportedException($"the file has schema version {version} instead of {Version}");
            }

            connection.Execute(SchemaAdditions);

            return new MatrixStore(connection);
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }
}
