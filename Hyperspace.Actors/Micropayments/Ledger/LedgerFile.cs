using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>The position of the last event in the payments journal that has been applied to the ledger.</summary>
/// <param name="Ordering">The journal position of the last projected event, or 0 if there is none.</param>
/// <param name="PersistenceId">The persistence ID of the last projected event.</param>
/// <param name="SequenceNr">The sequence number of the last projected event.</param>
/// <param name="Events">The total number of projected events.</param>
/// <param name="Entries">The total number of ledger entries that the events produced.</param>
internal sealed record LedgerPosition(long Ordering, string PersistenceId, long SequenceNr, long Events, long Entries);

/// <summary>
/// The ledger's SQLite file. A corrupt or outdated file is discarded and rebuilt from the payments journal. Only the settlements received from other peers
/// cannot be rebuilt this way. Amounts are stored as text because they can exceed SQLite's integer range.
/// </summary>
internal sealed class LedgerFile : IDisposable
{
    /// <summary>The name of the ledger file in the data directory.</summary>
    public const string FileName = "ledger.db";

    /// <summary>The SQL condition for <see cref="LineKind.Earned"/> and <see cref="LineKind.Paid"/> lines. A partial index has the same condition.</summary>
    public const string IsChannelLine = "kind <= 2";

    // Increment when the tables or the meaning of an entry change.
    private const int Version = 5;

    // Also changes when a new event type is added, so that the ledger is rebuilt with the events that an older version skipped.
    private static readonly long SchemaHash =
        BinaryPrimitives.ReadUInt32LittleEndian(
            SHA256.HashData(
                Encoding.UTF8.GetBytes(
                    string.Join(
                        ' ',
                        LedgerProjection
                            .Formats.Values.SelectMany(format => format.Manifests)
                            .Order(StringComparer.Ordinal)
                            .Prepend(Version.ToString(CultureInfo.InvariantCulture))
                    )
                )
            )
        ) >> 1;

    private const string Schema = $"""
        CREATE TABLE position (
          one INTEGER PRIMARY KEY CHECK (one = 1), ordering INTEGER NOT NULL, persistence_id TEXT NOT NULL, sequence_nr INTEGER NOT NULL,
          events INTEGER NOT NULL, entries INTEGER NOT NULL, checkpoint INTEGER NOT NULL);
        INSERT INTO position VALUES (1, 0, '', 0, 0, 0, 0);
        CREATE TABLE entries (
          number INTEGER PRIMARY KEY, persistence_id TEXT NOT NULL, sequence_nr INTEGER NOT NULL, part INTEGER NOT NULL, time_ms INTEGER NOT NULL,
          memo TEXT NOT NULL, chain_id TEXT, transaction_hash TEXT);
        CREATE TABLE lines (
          id INTEGER PRIMARY KEY, kind INTEGER NOT NULL, account TEXT NOT NULL, currency TEXT NOT NULL, amount TEXT NOT NULL, balance TEXT NOT NULL);
        CREATE INDEX lines_by_account ON lines (account, id);
        CREATE INDEX lines_over_channels ON lines (id) WHERE {IsChannelLine};
        CREATE TABLE balances (
          account TEXT NOT NULL, currency TEXT NOT NULL, debits TEXT NOT NULL, credits TEXT NOT NULL,
          PRIMARY KEY (account, currency)) WITHOUT ROWID;
        {IncomeTable.Schema}
        {SpendingTable.Schema}
        CREATE TABLE books (id TEXT PRIMARY KEY, sequence_nr INTEGER NOT NULL, book TEXT) WITHOUT ROWID;
        CREATE TABLE skipped (manifest TEXT PRIMARY KEY, count INTEGER NOT NULL) WITHOUT ROWID;
        CREATE TABLE gaps (id TEXT PRIMARY KEY, sequence_nr INTEGER NOT NULL) WITHOUT ROWID;
        CREATE TABLE rounds (start_ms INTEGER PRIMARY KEY, event BLOB NOT NULL, published INTEGER NOT NULL);
        CREATE TABLE positions (counterparty TEXT NOT NULL, currency TEXT NOT NULL, micro INTEGER NOT NULL, PRIMARY KEY (counterparty, currency)) WITHOUT ROWID;
        CREATE TABLE heard (
          author TEXT NOT NULL, start_ms INTEGER NOT NULL, part INTEGER NOT NULL, wall_ms INTEGER NOT NULL, arrival INTEGER NOT NULL,
          known INTEGER NOT NULL, settlement BLOB NOT NULL,
          PRIMARY KEY (author, start_ms, part)) WITHOUT ROWID;
        CREATE INDEX heard_by_arrival ON heard (known, arrival);
        """;

    private LedgerFile(string path, SqliteConnection connection)
    {
        Path = path;
        Connection = connection;
        Prepared = new SqliteStatements(connection);
    }

    /// <summary>
    /// The ledger tables that are copied to PostgreSQL if the peer has such a database. Only data that cannot be rebuilt from the journal is copied.
    /// </summary>
    public static SharedStore Shared { get; } = new(FileName, path => Open(path, out _).Connection, ["heard"]);

    public string Path { get; }

    /// <summary>The connection to the ledger file. The connection is not thread-safe.</summary>
    public SqliteConnection Connection { get; }

    /// <summary>The cache of prepared SQL statements that are used to write ledger entries.</summary>
    public SqliteStatements Prepared { get; }

    /// <summary>Opens or creates the ledger file. A corrupt or outdated file is replaced.</summary>
    /// <param name="path">The path of the file.</param>
    /// <param name="discardReason">The reason that the existing file was discarded, or null if no file was discarded.</param>
    public static LedgerFile Open(string path, out string? discardReason)
    {
        discardReason = null;
        try
        {
            var file = new LedgerFile(path, SqliteFile.Open(path, canShrink: true));
            if (file.QueryInt64("PRAGMA user_version") == SchemaHash)
            {
                return file;
            }

            discardReason = file.QueryInt64("SELECT count(*) FROM sqlite_master") > 0 ? "it has a different schema version" : null;
            file.Dispose();
        }
        catch (SqliteException e) when (SqliteFile.IsCorruption(e))
        {
            discardReason = "it is corrupt";
        }

        SqliteFile.Delete(path);
        var created = new LedgerFile(path, SqliteFile.Open(path, canShrink: true));
        created.Execute($"BEGIN; {Schema} PRAGMA user_version = {SchemaHash.ToString(CultureInfo.InvariantCulture)}; COMMIT");
        return created;
    }

    /// <summary>Opens an existing ledger file for reading, concurrently with its writer.</summary>
    public static LedgerFile OpenToRead(string path) => new(path, SqliteFile.OpenReadOnly(path));

    /// <summary>Returns the position of the last journal event that has been applied to the ledger.</summary>
    public LedgerPosition GetPosition()
    {
        using var command = CreateCommand("SELECT ordering, persistence_id, sequence_nr, events, entries FROM position");
        using var reader = command.ExecuteReader();
        reader.Read();
        return new LedgerPosition(reader.GetInt64(0), reader.GetString(1), reader.GetInt64(2), reader.GetInt64(3), reader.GetInt64(4));
    }

    /// <summary>Returns the journal position up to which entries have been replaced with totals, or 0 if none have.</summary>
    public long GetCheckpoint() => QueryInt64("SELECT checkpoint FROM position");

    /// <summary>Returns the space of deleted rows to the file system.</summary>
    public void Shrink()
    {
        using (var pages = Prepared.Read("PRAGMA incremental_vacuum"))
        {
            // The pragma frees one page per row.
            while (pages.Read()) { }
        }

        Connection.TruncateLog(0);
    }

    /// <summary>Creates a SQL command on the ledger's connection.</summary>
    public SqliteCommand CreateCommand(string sql, params ReadOnlySpan<(string Name, object Value)> parameters) => Connection.Command(sql, parameters);

    /// <summary>Executes a SQL command.</summary>
    public void Execute(string sql, params ReadOnlySpan<(string Name, object Value)> parameters) => Connection.Execute(sql, parameters);

    /// <summary>Executes a scalar query and returns its integer result, or 0 if there is no result.</summary>
    public long QueryInt64(string sql, params ReadOnlySpan<(string Name, object Value)> parameters)
    {
        using var command = CreateCommand(sql, parameters);
        return command.ExecuteScalar() as long? ?? 0;
    }

    public void Dispose() => Prepared.Dispose();
}
