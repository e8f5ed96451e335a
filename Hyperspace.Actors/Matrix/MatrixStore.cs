using System.Runtime.InteropServices;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Runtime.Search;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Matrix;

/// <summary>
/// The SQLite store for searching and ranking capabilities, such as tools. It contains the known capabilities. It also contains every
/// author's success and failure counts, and the latest results that this peer observed. All writes are part of one transaction until <see cref="Commit"/> is
/// called. Committed data survives a process crash. This type is not thread-safe.
/// </summary>
internal sealed partial class MatrixStore : IDisposable
{
    /// <summary>The name of the database file in the data directory.</summary>
    public const string FileName = "matrix.db";

    // A run has up to two rows, which guard against its repetition after a crash. The correction of an older run names its earlier verdict.
    private const int MaxRuns = 8192;

    // Strangers can cause writes, so the write-ahead log counts toward their quota.
    private const long MaxLogBytes = StrangerLimits.MaxMatrixBytes * 14 / 100;

    private const string Schema = """
        BEGIN;
        CREATE TABLE IF NOT EXISTS capabilities (
          id TEXT NOT NULL PRIMARY KEY, type TEXT NOT NULL, name TEXT NOT NULL, description TEXT NOT NULL, tags TEXT NOT NULL,
          peer TEXT NOT NULL, audience TEXT NOT NULL, expires_ms INTEGER NOT NULL);
        CREATE TABLE IF NOT EXISTS sums (author TEXT NOT NULL, capability TEXT NOT NULL, sums BLOB NOT NULL, PRIMARY KEY (author, capability)) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS outcomes (number INTEGER PRIMARY KEY, capability TEXT NOT NULL, terms BLOB NOT NULL, good INTEGER NOT NULL);
        CREATE TABLE IF NOT EXISTS runs (number INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE);
        COMMIT;
        """;

    private readonly SqliteDatabase _database;
    private readonly Dictionary<string, SqliteCommand> _prepared = new(StringComparer.Ordinal);
    private SqliteTransaction? _transaction;

    /// <param name="directory">The data directory, or null for an in-memory store that is discarded with this object.</param>
    /// <param name="createMirror">Creates the writer for <see cref="Shared"/>, or null to use only the local file.</param>
    public MatrixStore(string? directory, Func<StoreOutboxWriter>? createMirror = null) =>
        _database = new(directory is null ? SqliteFile.InMemory : Path.Combine(directory, FileName), Schema) { CreateMirror = createMirror };

    /// <summary>The tables that are mirrored to the peer's database, if it has one.</summary>
    public static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["capabilities", "sums", "outcomes", "runs"]);

    /// <summary>The embeddings of the capabilities, or null if the peer runs without a model.</summary>
    public VectorStore? Vectors { get; init; }

    /// <summary>Whether there are uncommitted changes.</summary>
    public bool IsDirty => _transaction is not null;

    /// <inheritdoc cref="StoreOutboxWriter.FlushAsync"/>
    public Task SaveAsync() => _database.FlushAsync();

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

        _database.Writer.Connection.TruncateLog(MaxLogBytes);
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

    /// <summary>Records whether the answers of a run count as right. Returns the earlier value, or null if there is none.</summary>
    public bool? PutVerdict(string id, bool isRight)
    {
        var hadOpposite = Write("DELETE FROM runs WHERE id = $id", ("$id", $"{id}={!isRight}")) > 0;
        if (!PutRun($"{id}={isRight}"))
        {
            return isRight;
        }

        return hadOpposite ? !isRight : null;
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

    /// <summary>Executes a statement in the current transaction, starting a transaction if needed. Returns the number of changed rows.</summary>
    public int Write(string sql, params ReadOnlySpan<(string Name, object Value)> parameters)
    {
        _transaction ??= _database.Writer.Connection.BeginTransaction();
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
        _database.Dispose();
    }

    private SqliteCommand GetPreparedCommand(string sql, ReadOnlySpan<(string Name, object Value)> parameters)
    {
        if (!_prepared.TryGetValue(sql, out var command))
        {
            command = _database.Writer.Connection.CreateCommand();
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
}
