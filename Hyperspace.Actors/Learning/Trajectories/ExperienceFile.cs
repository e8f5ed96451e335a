using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>The SQLite file that stores a peer's runs, and its schema.</summary>
internal static class ExperienceFile
{
    /// <summary>The file name in the data directory.</summary>
    public const string FileName = "learning.db";

    /// <summary>The SQL ORDER BY expression that matches <see cref="StoredTrajectory.BestFirst"/>.</summary>
    public const string BestFirstOrderBy = "reward DESC, wall_ms DESC, counter DESC, id";

    /// <summary>The current schema version. This build also reads earlier versions.</summary>
    public const int SchemaVersion = 2;

    /// <summary>The SQL condition that holds for a run that may be served to any peer.</summary>
    public const string IsPublic = "place IN (SELECT place FROM public_runs)";

    // The searchable columns are stored separately from the envelopes and are clustered by task type.
    private const string Schema = """
        CREATE TABLE task_types (number INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE);
        CREATE TABLE authors (number INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE);
        CREATE TABLE runs (
          task_type INTEGER NOT NULL, id BLOB NOT NULL, author INTEGER NOT NULL, own INTEGER NOT NULL, goal BLOB NOT NULL, shape BLOB NOT NULL,
          reward REAL NOT NULL, wall_ms INTEGER NOT NULL, counter INTEGER NOT NULL, pool INTEGER NOT NULL, size INTEGER NOT NULL, place INTEGER NOT NULL,
          body BLOB,
          PRIMARY KEY (task_type, id)) WITHOUT ROWID;
        CREATE INDEX runs_with_body ON runs (body) WHERE body IS NOT NULL;
        CREATE TABLE envelopes (place INTEGER PRIMARY KEY, bytes BLOB NOT NULL);
        CREATE TABLE bodies (number INTEGER PRIMARY KEY, hash BLOB NOT NULL UNIQUE, own INTEGER NOT NULL, bytes BLOB NOT NULL);
        """;

    // Tables that were added later. public_runs lists the runs that may be served to any peer; runs from version 1 are not listed.
    private const string SchemaAdditions = """
        CREATE TABLE IF NOT EXISTS unfinished (
          number INTEGER PRIMARY KEY, task_type INTEGER NOT NULL, id BLOB NOT NULL, context TEXT, session TEXT,
          UNIQUE (task_type, id));
        CREATE TABLE IF NOT EXISTS attempts (
          task_type INTEGER NOT NULL, goal BLOB NOT NULL, tries INTEGER NOT NULL, successes INTEGER NOT NULL, latest INTEGER NOT NULL,
          PRIMARY KEY (task_type, goal)) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS public_runs (
          place INTEGER PRIMARY KEY, task_type INTEGER NOT NULL, id BLOB NOT NULL, author INTEGER NOT NULL, size INTEGER NOT NULL);
        CREATE INDEX IF NOT EXISTS retractions ON runs (task_type, goal, author) WHERE pool = 4;
        """;

    // The session column was added after its table, so existing files may lack it.
    private const string HasSessionColumnQuery = "SELECT count(*) FROM pragma_table_info('unfinished') WHERE name = 'session'";

    /// <summary>The tables of this SQLite file that are mirrored to PostgreSQL when the peer uses a database. All tables are mirrored.</summary>
    public static SharedStore Shared { get; } =
        new(
            FileName,
            path =>
            {
                EnsureCreated(path);
                return OpenWrite(path);
            },
            ["task_types", "authors", "runs", "envelopes", "bodies", "unfinished", "attempts", "public_runs"]
        );

    /// <summary>Creates the file if it does not exist. Only the file's owner can read it.</summary>
    /// <exception cref="InvalidDataException">The file has a newer schema version.</exception>
    public static void EnsureCreated(string path)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        SqliteJournals.RestrictToOwner(path);
        using var connection = OpenWrite(path);
        using var version = connection.Command("PRAGMA user_version");
        switch ((long)version.ExecuteScalar()!)
        {
            case 0:
                connection.Execute($"PRAGMA journal_mode=WAL; BEGIN IMMEDIATE; {Schema} PRAGMA user_version = {SchemaVersion}; COMMIT");
                break;
            case < SchemaVersion:
                // Version 1 would serve private and circle runs to every peer, so it must no longer open the file.
                connection.Execute($"PRAGMA user_version = {SchemaVersion}");
                break;
            case > SchemaVersion:
                throw new InvalidDataException($"{FileName} was written by a newer version of Hyperspace. Use that version or a different data directory.");
        }

        using var add = connection.Command(SchemaAdditions);
        add.ExecuteNonQuery();
        using var has = connection.Command(HasSessionColumnQuery);
        if ((long)has.ExecuteScalar()! == 0)
        {
            using var session = connection.Command("ALTER TABLE unfinished ADD COLUMN session TEXT");
            session.ExecuteNonQuery();
        }
    }

    /// <summary>Opens the connection for the single writer.</summary>
    public static SqliteConnection OpenWrite(string path) =>
        Open(
            new SqliteConnectionStringBuilder { DataSource = path, Pooling = false },
            "PRAGMA synchronous=NORMAL; PRAGMA busy_timeout=30000; PRAGMA cache_size=-32768; PRAGMA secure_delete=ON; PRAGMA temp_store=MEMORY"
        );

    /// <summary>Opens a read-only connection.</summary>
    public static SqliteConnection OpenRead(string path) => Open(ReadOnly(path), "PRAGMA busy_timeout=30000; PRAGMA temp_store=MEMORY");

    /// <summary>Closes the pooled reader connections, so that the file can be deleted.</summary>
    public static void ClearConnectionPool(string path)
    {
        using var pooled = new SqliteConnection(ReadOnly(path).ToString());
        SqliteConnection.ClearPool(pooled);
    }

    /// <summary>
    /// Returns the database keys of the trusted authors that have runs of a task type. <paramref name="isTrusted"/> decides which authors are trusted. The
    /// result is a JSON array for use with SQLite's <c>json_each</c>.
    /// </summary>
    public static string GetTrustedAuthorsJson(SqliteConnection connection, SqliteTransaction? transaction, long taskType, Func<string, bool>? isTrusted)
    {
        var numbers = new List<long>();
        if (isTrusted is not null)
        {
            using var authors = connection.Command(
                "SELECT number, name FROM authors WHERE number IN (SELECT author FROM runs WHERE task_type = $type AND own = 0)",
                ("$type", taskType)
            );
            authors.Transaction = transaction;
            using var rows = authors.ExecuteReader();
            while (rows.Read())
            {
                if (isTrusted(rows.GetString(1)))
                {
                    numbers.Add(rows.GetInt64(0));
                }
            }
        }

        return $"[{string.Join(',', numbers)}]";
    }

    private static SqliteConnectionStringBuilder ReadOnly(string path) => new() { DataSource = path, Mode = SqliteOpenMode.ReadOnly };

    private static SqliteConnection Open(SqliteConnectionStringBuilder settings, string pragmas)
    {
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
