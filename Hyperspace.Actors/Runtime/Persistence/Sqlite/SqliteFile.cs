using System.Globalization;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>Opens, moves and deletes SQLite files. Stores use <see cref="SqliteDatabase"/>.</summary>
internal static class SqliteFile
{
    /// <summary>The path of an in-memory database, which is discarded when its connection closes.</summary>
    public const string InMemory = ":memory:";

    /// <summary>The query for the size of a file's free pages, in bytes.</summary>
    public const string FreeBytesQuery = "SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size";

    /// <summary>The extension of a file that <see cref="MoveAside"/> has renamed.</summary>
    public const string AsideSuffix = ".aside";

    private const int MaxInlineRowBytes = 1000;
    private const int OverflowBytes = 4608;

    /// <summary>The time after which a file that was moved aside is deleted. An erasure of text deletes it earlier.</summary>
    public static readonly TimeSpan AsideLifetime = TimeSpan.FromDays(30);

    /// <summary>Opens or creates a file that only its owner can read. A power failure may lose the latest commits but does not corrupt the file.</summary>
    /// <param name="path">The path of the file, or <see cref="InMemory"/>.</param>
    /// <param name="schema">The SQL that creates any missing tables.</param>
    /// <param name="canShrink">Whether a new file supports <c>PRAGMA incremental_vacuum</c>.</param>
    /// <exception cref="SqliteException">The file cannot be opened. Use <see cref="IsCorruption"/> to detect corruption.</exception>
    public static SqliteConnection Open(string path, string schema = "", bool canShrink = false)
    {
        if (path != InMemory)
        {
            // SQLite creates its auxiliary files with the mode of the main file.
            PrivateFiles.Touch(path);
            PrivateFiles.RestrictToOwner(path + "-wal");
            PrivateFiles.RestrictToOwner(path + "-shm");
        }

        // The mode can be set only before the first page is written.
        var vacuum = canShrink && new FileInfo(path) is { Exists: true, Length: 0 } ? "PRAGMA auto_vacuum=INCREMENTAL;" : "";
        return Connect(
            path,
            SqliteOpenMode.ReadWriteCreate,
            $"{SqliteJournals.BusyTimeoutPragma}; {vacuum} PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; {schema}"
        );
    }

    /// <summary>Opens an existing file without changing its settings.</summary>
    public static SqliteConnection OpenExisting(string path) => Connect(path, SqliteOpenMode.ReadWrite, "");

    /// <summary>Opens an existing file for reading concurrently with its writer.</summary>
    public static SqliteConnection OpenReadOnly(string path) => Connect(path, SqliteOpenMode.ReadOnly, SqliteJournals.BusyTimeoutPragma);

    /// <summary>Returns the reason why a file cannot be written now, or null if it is writable. Waits up to one second for a lock.</summary>
    public static string? GetWriteError(string path)
    {
        try
        {
            using var connection = Connect(path, SqliteOpenMode.ReadWrite, "PRAGMA busy_timeout=1000");
            connection.DefaultTimeout = 1;

            // Acquire and release the write lock.
            using var transaction = connection.BeginTransaction();
            return null;
        }
        catch (SqliteException e)
        {
            return e.Message;
        }
    }

    /// <summary>Returns whether an exception indicates that the file is corrupt or is not a database.</summary>
    public static bool IsCorruption(SqliteException e) => e.SqliteErrorCode is SQLitePCL.raw.SQLITE_CORRUPT or SQLitePCL.raw.SQLITE_NOTADB;

    /// <summary>Returns whether a file fails SQLite's integrity check. A file that is locked or cannot be opened is not known to be damaged.</summary>
    /// <param name="path">The path of an existing file.</param>
    /// <param name="isFull">Whether to read every page. If false, only the header, the file's length and the schema are checked.</param>
    /// <param name="cancellationToken">Ends the check, which then returns false.</param>
    public static bool IsDamaged(string path, bool isFull, CancellationToken cancellationToken)
    {
        try
        {
            using var connection = Connect(path, SqliteOpenMode.ReadWrite, "SELECT count(*) FROM sqlite_master");
            using var interruption = cancellationToken.Register(() => SQLitePCL.raw.sqlite3_interrupt(connection.Handle));
            using var check = connection.Command("PRAGMA quick_check(1)");
            return isFull && check.ExecuteScalar() is not "ok" && !cancellationToken.IsCancellationRequested;
        }
        catch (SqliteException e)
        {
            // Some damage to the header is reported as a general error.
            return (IsCorruption(e) || e.SqliteErrorCode == SQLitePCL.raw.SQLITE_ERROR) && !cancellationToken.IsCancellationRequested;
        }
    }

    /// <summary>Renames a database file and its write-ahead log, if they exist, and returns the new path. The file must not be open.</summary>
    public static string MoveAside(string path)
    {
        var now = RealTime.Clock.GetUtcNow().UtcDateTime;
        var aside = string.Create(CultureInfo.InvariantCulture, $"{path}.{now:yyyyMMdd-HHmmss-fff}{AsideSuffix}");
        string[] suffixes = ["-wal", ""];
        foreach (var suffix in suffixes.Where(suffix => File.Exists(path + suffix)))
        {
            File.SetLastWriteTimeUtc(path + suffix, now);
            File.Move(path + suffix, aside + suffix);
        }

        Delete(path);
        return aside;
    }

    /// <summary>Deletes a database file and its <c>-wal</c> and <c>-shm</c> files, if they exist. The file must not be open.</summary>
    public static void Delete(string path)
    {
        foreach (var suffix in (ReadOnlySpan<string>)["", "-wal", "-shm"])
        {
            File.Delete(path + suffix);
        }
    }

    /// <summary>Renames a database file and its write-ahead log. The file must not be open.</summary>
    public static void Move(string path, string to)
    {
        File.Move(path, to, overwrite: true);
        if (File.Exists(path + "-wal"))
        {
            File.Move(path + "-wal", to + "-wal", overwrite: true);
        }

        Delete(path);
    }

    /// <summary>Estimates the disk space of a row in a <c>WITHOUT ROWID</c> table. Pages are not full, and a long row also occupies an overflow page.</summary>
    public static long EstimateRowBytes(long payloadBytes) => payloadBytes <= MaxInlineRowBytes ? payloadBytes * 3 / 2 : payloadBytes + OverflowBytes;

    /// <summary>
    /// Empties the write-ahead log if it exceeds a size. Without this, a stream of small writes would grow the log to 4 MB. Call this method outside a
    /// transaction. If another connection is using the log, the method returns immediately without emptying it.
    /// </summary>
    public static void TruncateLog(this SqliteConnection connection, long maxBytes)
    {
        if (new FileInfo(connection.DataSource + "-wal") is { Exists: true } log && log.Length > maxBytes)
        {
            // The result is ignored: the log still has all data, and the next write reports a full disk.
            SQLitePCL.raw.sqlite3_exec(connection.Handle, "PRAGMA busy_timeout=0; PRAGMA wal_checkpoint(TRUNCATE)");
            connection.Execute(SqliteJournals.BusyTimeoutPragma);
        }
    }

    /// <summary>Creates a command with the given parameters.</summary>
    public static SqliteCommand Command(this SqliteConnection connection, string sql, params ReadOnlySpan<(string Name, object Value)> parameters)
    {
        var command = connection.CreateCommand();
        command.CommandText = sql;
        foreach (var (name, value) in parameters)
        {
            command.Parameters.AddWithValue(name, value);
        }

        return command;
    }

    /// <summary>Executes all statements in the SQL text and returns the number of changed rows.</summary>
    public static int Execute(this SqliteConnection connection, string sql, params ReadOnlySpan<(string Name, object Value)> parameters)
    {
        // ExecuteNonQuery ignores errors in statements that follow a statement that returns rows, and many PRAGMAs return a row.
        using var command = connection.Command(sql, parameters);
        using var reader = command.ExecuteReader();
        while (reader.NextResult()) { }

        return reader.RecordsAffected;
    }

    private static SqliteConnection Connect(string path, SqliteOpenMode mode, string pragmas)
    {
        var settings = new SqliteConnectionStringBuilder
        {
            DataSource = path,
            Mode = mode,
            Pooling = false,
            DefaultTimeout = SqliteJournals.LockTimeoutSeconds,
        };
        var connection = new SqliteConnection(settings.ToString());
        try
        {
            connection.Open();

            // On macOS, a plain fsync leaves the data in the drive's cache, so a power failure could undo a payment. Other systems ignore the setting.
            connection.Execute($"PRAGMA fullfsync=ON; {pragmas}");
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }
}
