using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.Sqlite;

/// <summary>How the SQLite files of a data directory are opened that hold what can be made again: the ledger, the matrix, prices, records of others.</summary>
internal static class SqliteFile
{
    /// <summary>The path of a database that is gone with its connection.</summary>
    public const string InMemory = ":memory:";

    /// <summary>Opens the file, or makes it; only its owner can read it. What a power cut takes from it is lost, the file is not.</summary>
    /// <param name="path">Where, or <see cref="InMemory"/>.</param>
    /// <param name="schema">Makes the tables that are not there.</param>
    /// <exception cref="SqliteException">It can't be opened; see <see cref="IsDamage"/>.</exception>
    public static SqliteConnection Open(string path, string schema = "")
    {
        if (path != InMemory)
        {
            SqliteJournals.KeepPrivate(path);
        }

        return Connect(path, SqliteOpenMode.ReadWriteCreate, $"{SqliteJournals.WaitForLocks}; PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; {schema}");
    }

    /// <summary>Opens the file, which must be there, to read it beside its writer.</summary>
    public static SqliteConnection OpenToRead(string path) => Connect(path, SqliteOpenMode.ReadOnly, SqliteJournals.WaitForLocks);

    /// <summary>True when the file is damaged, or no database at all.</summary>
    public static bool IsDamage(SqliteException e) => e.SqliteErrorCode is 11 or 26;

    /// <summary>Removes the file with what SQLite puts beside it, if it exists; it must not be open.</summary>
    public static void Delete(string path)
    {
        foreach (var ending in (ReadOnlySpan<string>)["", "-wal", "-shm"])
        {
            File.Delete(path + ending);
        }
    }

    /// <summary>Renames the file with its write-ahead log; it must not be open.</summary>
    public static void Move(string path, string to)
    {
        File.Move(path, to, overwrite: true);
        if (File.Exists(path + "-wal"))
        {
            File.Move(path + "-wal", to + "-wal", overwrite: true);
        }

        Delete(path);
    }

    /// <summary>A command with its parameters.</summary>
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

    /// <summary>Runs all statements of a command. Returns how many rows they changed.</summary>
    public static int Execute(this SqliteConnection connection, string sql, params ReadOnlySpan<(string Name, object Value)> parameters)
    {
        // ExecuteNonQuery drops the errors of statements that come after one with rows, and many a PRAGMA has one.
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
            DefaultTimeout = SqliteJournals.LockSeconds,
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
