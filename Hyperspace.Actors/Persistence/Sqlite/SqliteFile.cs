using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.Sqlite;

/// <summary>Opens, moves and deletes SQLite files. Stores use <see cref="SqliteDatabase"/>.</summary>
internal static class SqliteFile
{
    /// <summary>The path of an in-memory database, which is discarded when its connection closes.</summary>
    public const string InMemory = ":memory:";

    /// <summary>The query for the size of a file's free pages, in bytes.</summary>
    public const string FreeBytesQuery = "SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size";

    /// <summary>Opens or creates a file that only its owner can read. A power failure may lose the latest commits but does not corrupt the file.</summary>
    /// <param name="path">The path of the file, or <see cref="InMemory"/>.</param>
    /// <param name="schema">The SQL that creates any missing tables.</param>
    /// <param name="canShrink">Whether a new file supports <c>PRAGMA incremental_vacuum</c>.</param>
    /// <exception cref="SqliteException">The file cannot be opened. Use <see cref="IsCorruption"/> to detect corruption.</exception>
    public static SqliteConnection Open(string path, string schema = "", bool canShrink = false)
    {
        if (path != InMemory)
        {
            SqliteJournals.RestrictToOwner(path);
        }

        // The mode can be set only before the first page is written.
        var vacuum = canShrink && new FileInfo(path) is { Exists: true, Length: 0 } ? "PRAGMA auto_vacuum=INCREMENTAL;" : "";
        return Connect(
            path,
            SqliteOpenMode.ReadWriteCreate,
            $"{SqliteJournals.BusyTimeoutPragma}; {vacuum} PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; {schema}"
        );
    }

    /// <summary>Opens an existing file for reading concurrently with its writer.</summary>
    public static SqliteConnection OpenReadOnly(string path) => Connect(path, SqliteOpenMode.ReadOnly, SqliteJournals.BusyTimeoutPragma);

    /// <summary>Returns whether an exception indicates that the file is corrupt or is not a database.</summary>
    public static bool IsCorruption(SqliteException e) => e.SqliteErrorCode is 11 or 26;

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
    public static long EstimateRowBytes(long payloadBytes) => payloadBytes <= 1000 ? payloadBytes * 3 / 2 : payloadBytes + 4608;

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

    /// <summary>Returns the size of the file's free pages, in bytes.</summary>
    public static long GetFreeBytes(this SqliteConnection connection)
    {
        using var command = connection.Command(FreeBytesQuery);
        return (long)command.ExecuteScalar()!;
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
            connection.Execute(pragmas);
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }
}
