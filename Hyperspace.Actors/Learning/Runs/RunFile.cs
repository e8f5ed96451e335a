using System.Data.Common;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The file <c>runs.db</c>, which indexes the copies of other peers' runs. Without PostgreSQL, it also holds this peer's runs.</summary>
internal sealed class RunFile(string directory) : IRunDatabase, IDisposable
{
    /// <summary>The file name in the data directory.</summary>
    public const string FileName = "runs.db";

    /// <summary>
    /// The tables of this peer's runs. The text has its own table, so that feedback rewrites a small row. Every run that is not a conversation has a row in
    /// <c>examples</c>. <c>holdout.accepted</c> is a sum of rewards.
    /// </summary>
    public const string Tables = """
        CREATE TABLE IF NOT EXISTS runs (
            number INTEGER PRIMARY KEY AUTOINCREMENT, locator BLOB NOT NULL UNIQUE, task_type TEXT NOT NULL, audience TEXT NOT NULL,
            recorded_ms INTEGER NOT NULL, model TEXT, token TEXT, source INTEGER NOT NULL, has_outside_text INTEGER NOT NULL, share REAL NOT NULL,
            is_held_out INTEGER NOT NULL, "user" BLOB, conversation INTEGER NOT NULL, resumed_ms INTEGER NOT NULL,
            feedback BLOB, rated_ms INTEGER NOT NULL DEFAULT 0, is_reflected INTEGER NOT NULL DEFAULT 0, is_counted INTEGER NOT NULL DEFAULT 0);
        CREATE INDEX IF NOT EXISTS rated_runs ON runs (task_type, audience, rated_ms) WHERE rated_ms > 0;
        DROP INDEX IF EXISTS counted_runs;
        CREATE INDEX IF NOT EXISTS counted_turns ON runs (conversation) WHERE is_counted > 0;
        CREATE INDEX IF NOT EXISTS runs_by_conversation ON runs (conversation, share, number);
        CREATE INDEX IF NOT EXISTS compared_runs ON runs (task_type, number) WHERE share > 0;
        CREATE TABLE IF NOT EXISTS contents (number INTEGER PRIMARY KEY, bytes BLOB NOT NULL);
        CREATE TABLE IF NOT EXISTS holdout (
            task_type TEXT, audience TEXT, resumed_ms INTEGER, day INTEGER, share REAL, is_held_out INTEGER, is_reviewer INTEGER,
            rated INTEGER NOT NULL, accepted REAL NOT NULL,
            PRIMARY KEY (task_type, audience, resumed_ms, day, share, is_held_out, is_reviewer)) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS playbooks (
            task_type TEXT, audience TEXT, time_ms INTEGER, lessons TEXT NOT NULL, PRIMARY KEY (task_type, audience, time_ms)) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS erasures (id TEXT PRIMARY KEY, time_ms INTEGER NOT NULL) WITHOUT ROWID;
        CREATE INDEX IF NOT EXISTS run_kinds ON runs (task_type, audience, model, number);
        CREATE TABLE IF NOT EXISTS failures (number INTEGER PRIMARY KEY, task_type TEXT NOT NULL, bytes BLOB NOT NULL);
        CREATE INDEX IF NOT EXISTS failures_by_task_type ON failures (task_type, number);
        CREATE TABLE IF NOT EXISTS examples (
            number INTEGER PRIMARY KEY, id TEXT NOT NULL, task_type TEXT NOT NULL, goal TEXT NOT NULL, shape TEXT NOT NULL, reward REAL NOT NULL,
            pool INTEGER NOT NULL, size INTEGER NOT NULL, has_copy INTEGER NOT NULL, teaches INTEGER NOT NULL, is_credited INTEGER NOT NULL);
        CREATE INDEX IF NOT EXISTS examples_by_task_type ON examples (task_type, number);
        CREATE INDEX IF NOT EXISTS examples_by_goal ON examples (task_type, goal, number);
        CREATE TABLE IF NOT EXISTS task_runs (work TEXT PRIMARY KEY, run_id TEXT NOT NULL, time_ms INTEGER NOT NULL) WITHOUT ROWID;
        CREATE INDEX IF NOT EXISTS task_runs_by_time ON task_runs (time_ms);
        CREATE TABLE IF NOT EXISTS retractions (id TEXT PRIMARY KEY) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS begun_erasures (id TEXT PRIMARY KEY, bytes BLOB NOT NULL);
        CREATE TABLE IF NOT EXISTS pending_erasures (id TEXT PRIMARY KEY, bytes BLOB NOT NULL);
        CREATE TABLE IF NOT EXISTS agents (hash TEXT PRIMARY KEY, bytes BLOB NOT NULL);
        CREATE TABLE IF NOT EXISTS run_agents (number INTEGER PRIMARY KEY, hash TEXT NOT NULL);
        CREATE INDEX IF NOT EXISTS runs_by_agent ON run_agents (hash);
        CREATE INDEX IF NOT EXISTS runs_by_reading ON runs (task_type, audience, is_reflected, rated_ms) WHERE rated_ms > 0;
        CREATE TABLE IF NOT EXISTS reflections (
            task_type TEXT, audience TEXT, skipped INTEGER NOT NULL, bytes BLOB, PRIMARY KEY (task_type, audience)) WITHOUT ROWID;
        CREATE INDEX IF NOT EXISTS runs_by_task_type ON runs (task_type, number);
        CREATE TABLE IF NOT EXISTS run_tags (tag INTEGER NOT NULL, first_run INTEGER NOT NULL, PRIMARY KEY (tag, first_run)) WITHOUT ROWID;
        """;

    // These tables may be lost. A copy without an audience is public, and has its bytes in envelopes. The goal of a retraction (pool 4) or a
    // verdict (pool 5) is its run's ID.
    private const string Caches = $"""
        PRAGMA temp_store = MEMORY;
        CREATE TABLE IF NOT EXISTS copies (
            id BLOB PRIMARY KEY, task_type TEXT NOT NULL, author TEXT NOT NULL, audience TEXT, goal BLOB NOT NULL, shape BLOB NOT NULL,
            reward REAL NOT NULL, wall_ms INTEGER NOT NULL, counter INTEGER NOT NULL, pool INTEGER NOT NULL, size INTEGER NOT NULL, place INTEGER,
            is_stranger INTEGER NOT NULL);
        CREATE INDEX IF NOT EXISTS copies_by_task_type ON copies (task_type, wall_ms);
        CREATE INDEX IF NOT EXISTS copies_by_time ON copies (wall_ms, counter);
        CREATE INDEX IF NOT EXISTS unaccepted_copies ON copies (wall_ms, counter) WHERE {IsUnaccepted};
        CREATE INDEX IF NOT EXISTS copies_by_source ON copies ({CopySource}) WHERE pool < 3;
        CREATE INDEX IF NOT EXISTS copies_of_strangers ON copies (place) WHERE is_stranger;
        CREATE INDEX IF NOT EXISTS retracted_copies ON copies (goal, author) WHERE pool = 4;
        CREATE INDEX IF NOT EXISTS judged_copies ON copies (goal, author) WHERE pool = 5;
        CREATE TABLE IF NOT EXISTS envelopes (place INTEGER PRIMARY KEY, bytes BLOB NOT NULL);
        CREATE TRIGGER IF NOT EXISTS copy_deleted AFTER DELETE ON copies BEGIN DELETE FROM envelopes WHERE place = old.place; END;
        CREATE TABLE IF NOT EXISTS contexts (
            place INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE, task_type TEXT NOT NULL, session TEXT, issued_ms INTEGER NOT NULL,
            lessons TEXT NOT NULL, examples TEXT NOT NULL, held_out INTEGER NOT NULL, share REAL NOT NULL, run TEXT);
        CREATE INDEX IF NOT EXISTS contexts_by_session ON contexts (session) WHERE session IS NOT NULL;
        """;

    /// <summary>The condition of the index of copies that failed or are unrated, in SQL. It allows for the rounding of a mean.</summary>
    public const string IsUnaccepted = "reward < 0.500001";

    /// <summary>A key for a copy's task type, audience and author, in SQL. Whole runs (pools 0 to 2) are indexed by it.</summary>
    public const string CopySource = "task_type || ' ' || coalesce(audience, '') || ' ' || author";

    /// <summary>The disk space of a copy and its index entries, in SQL. An envelope counts twice, because a row can leave half of a page empty.</summary>
    public const string CopyBytes = "iif(place IS NULL, 0, 2 * size) + 896";

    /// <summary>The connections to the file.</summary>
    public SqliteDatabase Database { get; } = new(Path.Combine(directory, FileName), Tables + Caches);

    /// <summary>The changed examples, for the indexes in memory.</summary>
    public ExampleChanges Changes { get; } = new();

    /// <summary>Returns the refusal for a failure of the store. A tenant must not learn the database's address.</summary>
    public static Refusal ToRefusal(Exception e) =>
        new(
            ErrorCodes.JournalFailed,
            e is DatabaseException
                ? "Failed to access the runs. Check the database, then retry."
                : $"Failed to access {FileName}: {e.Message} Check the disk, then retry."
        );

    /// <summary>Runs work, and returns a failure of a store as its refusal.</summary>
    public static async Task<Reply<T>> GuardAsync<T>(Func<Task<Reply<T>>> work)
        where T : class
    {
        try
        {
            return await work().ConfigureAwait(false);
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return ToRefusal(e);
        }
    }

    /// <summary>Copies the complete runs of a damaged file to a new file, and returns their number.</summary>
    public static int Salvage(string damaged, string path)
    {
        const string Parts = "SELECT t.name FROM sqlite_schema AS t, pragma_table_info(t.name) AS c WHERE t.type = 'table' AND c.name = 'number'";
        using var file = new SqliteStatements(SqliteFile.Open(path, $"PRAGMA secure_delete = ON; {Tables}"));
        using var transaction = file.BeginTransaction();
        SqliteSalvage.Copy(damaged, file, IsIntact);

        // No erasure could find the text of a run that has lost its user.
        foreach (var table in file.Query(Parts, row => row.GetString(0)))
        {
            file.Execute($"DELETE FROM {table} WHERE number NOT IN (SELECT number FROM runs JOIN contents USING (number))");
        }

        file.Execute("DELETE FROM agents WHERE hash NOT IN (SELECT hash FROM run_agents)");

        // The next list rebuilds the tags, of which some may be lost.
        file.Execute("DELETE FROM run_tags");
        transaction.Commit();
        file.Connection.Execute("VACUUM");
        return (int)(long)file.Scalar("SELECT count(*) FROM runs")!;
    }

    /// <inheritdoc/>
    public T Read<T>(Func<ISqlSession, T> queries) => Database.Read(file => queries(new Session(file, Database)));

    /// <inheritdoc/>
    public Task<T> WriteAsync<T>(Func<ISqlSession, T> statements) => Database.WriteAsync(file => statements(new Session(file, Database)));

    /// <inheritdoc/>
    public long? MeasureBytes()
    {
        // Other peers' copies have their own quota.
        const string Query = $"""
            SELECT (page_count - freelist_count) * page_size - (SELECT coalesce(sum({CopyBytes}), 0) FROM copies)
            FROM pragma_page_count, pragma_freelist_count, pragma_page_size
            """;
        return (long?)Database.Read(file => file.Scalar(Query));
    }

    /// <inheritdoc/>
    public void Dispose() => Database.Dispose();

    private static bool IsIntact(string table, object?[] row)
    {
        try
        {
            return (table, row) switch
            {
                ("runs", [.., byte[] feedback, _, _, _]) => FeedbackList.Parser.ParseFrom(feedback) is not null,
                ("contents", [_, byte[] bytes]) => RunContent.Parser.ParseFrom(bytes) is { Id.Length: >= 32 and <= 64, Run: not null },
                ("failures", [.., byte[] bytes]) => FailureEvidence.Parser.ParseFrom(bytes) is not null,
                ("agents", [_, byte[] bytes]) => AgentVersion.Parser.ParseFrom(bytes) is not null,
                ("begun_erasures", [_, byte[] bytes]) => BegunErasure.Parser.ParseFrom(bytes) is not null,
                ("pending_erasures", [_, byte[] bytes]) => TrajectoryRules.IsTrajectoryId(PendingErasure.Parser.ParseFrom(bytes).Locator),
                _ => true,
            };
        }
        catch (InvalidProtocolBufferException)
        {
            return false;
        }
    }

    private sealed class Session(SqliteStatements file, SqliteDatabase database) : ISqlSession
    {
        public void Execute(string sql, params ReadOnlySpan<object?> values) => file.Execute(sql, values);

        public List<T> Query<T>(string sql, Func<DbDataReader, T> map, params ReadOnlySpan<object?> values) => file.Query(sql, map, values);

        // A transaction locks the whole file.
        public void Lock(params IEnumerable<string> locators) { }

        public void EraseTraces() => database.Erase();
    }
}
