using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Wire;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// The schema of <c>learning.db</c> and its longer statements. The file indexes the runs of the record store, without their text, and caches the
/// public ones of other peers. A cached row has no audience. The file also holds the <see cref="ContextLog"/>.
/// </summary>
internal static class ExperienceFile
{
    /// <summary>The file name in the data directory.</summary>
    public const string FileName = "learning.db";

    /// <summary>The SQL order that matches <see cref="StoredTrajectory.BestFirst"/>.</summary>
    public const string BestFirst = "reward DESC, wall_ms DESC, counter DESC, id";

    /// <summary>The tables. The goal of a retraction (pool 4) is the ID of its run.</summary>
    public const string Schema = """
        PRAGMA temp_store = MEMORY;
        CREATE TABLE IF NOT EXISTS runs (
            task_type TEXT, id BLOB, author TEXT NOT NULL, audience TEXT, goal BLOB NOT NULL, shape BLOB NOT NULL, reward REAL NOT NULL,
            wall_ms INTEGER NOT NULL, counter INTEGER NOT NULL, pool INTEGER NOT NULL, size INTEGER NOT NULL, body BLOB, place INTEGER,
            is_stranger INTEGER NOT NULL, PRIMARY KEY (task_type, id)) WITHOUT ROWID;
        CREATE INDEX IF NOT EXISTS runs_by_id ON runs (id);
        CREATE INDEX IF NOT EXISTS runs_by_body ON runs (body) WHERE body IS NOT NULL;
        CREATE INDEX IF NOT EXISTS runs_of_strangers ON runs (place) WHERE is_stranger;
        CREATE INDEX IF NOT EXISTS retractions ON runs (goal, author) WHERE pool = 4;
        CREATE TABLE IF NOT EXISTS envelopes (place INTEGER PRIMARY KEY, bytes BLOB NOT NULL);
        CREATE TABLE IF NOT EXISTS bodies (place INTEGER PRIMARY KEY, bytes BLOB NOT NULL);
        CREATE TRIGGER IF NOT EXISTS run_deleted AFTER DELETE ON runs BEGIN
            DELETE FROM envelopes WHERE place = old.place;
            DELETE FROM bodies WHERE place = old.place;
        END;
        CREATE TABLE IF NOT EXISTS attempts (
            task_type TEXT, goal TEXT, tries INTEGER, successes INTEGER, latest INTEGER, PRIMARY KEY (task_type, goal)) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS expiry (id INTEGER PRIMARY KEY, checked_ms INTEGER NOT NULL);
        CREATE TABLE IF NOT EXISTS contexts (
            place INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE, task_type TEXT NOT NULL, session TEXT, issued_ms INTEGER NOT NULL,
            lessons TEXT NOT NULL, examples TEXT NOT NULL, held_out INTEGER NOT NULL, share REAL NOT NULL, run TEXT);
        CREATE INDEX IF NOT EXISTS contexts_by_session ON contexts (session) WHERE session IS NOT NULL;
        """;

    /// <summary>Returns the ID in the first column of a row.</summary>
    public static string ToId(SqliteDataReader row) => Convert.ToHexStringLower(row.GetFieldValue<byte[]>(0));

    /// <summary>Adds a run, an outline or a retraction. The envelope is given only for a cached record.</summary>
    public static void AddRun(this SqliteStatements file, StoredTrajectory run, SignedEnvelope? cached, bool isStranger) =>
        file.Execute(
            "INSERT INTO runs VALUES ($0, $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)",
            run.TaskType,
            Convert.FromHexString(run.Id),
            run.Author,
            cached is null ? run.Audience.Value : null,
            Convert.FromHexString(run.Retracts ?? run.Goal),
            Convert.FromHexString(run.Shape),
            run.Reward,
            (long)run.Time.WallMs,
            (long)run.Time.Counter,
            (int)run.Pool,
            run.Size,
            run.BodyHash is { } hash && run.Audience.IsPublic ? Convert.FromHexString(hash) : null,
            cached is null ? null : file.Scalar("INSERT INTO envelopes (bytes) VALUES ($0) RETURNING place", cached.Bytes.ToArray()),
            isStranger ? 1 : 0
        );

    /// <summary>Saves the attempt counts of a local run's goal, which outlast the run.</summary>
    public static void AddAttempt(this SqliteStatements file, StoredTrajectory run) =>
        file.Execute(
            "INSERT INTO attempts VALUES ($0, $1, $2, $3, $4) ON CONFLICT DO UPDATE SET (tries, successes, latest) = ($2, $3, $4) WHERE $2 >= tries",
            run.TaskType,
            run.Goal,
            (long)run.Tries,
            (long)run.Successes,
            (long)run.Time.WallMs
        );

    /// <summary>Returns the IDs of the runs that <see cref="TrajectoryState"/> would select, by reproducing its ranking without reading any envelope.</summary>
    public static List<string> SelectWorkingSet(this SqliteStatements file, string taskType, TrajectoryLimits limits, string self, Func<string, bool> isTrusted)
    {
        const string Ranking = $"""
            WITH candidates AS (
                SELECT *, size > $3 AS large, iif(author = $1, 2, author IN (SELECT value FROM json_each($2))) AS standing
                FROM runs WHERE task_type = $0 AND pool <> 4 AND (author, pool) <> ($1, 3)),
            shapes AS (
                SELECT *, row_number() OVER (PARTITION BY pool, large, author, goal, shape ORDER BY {BestFirst}) AS shape_turn FROM candidates),
            goals AS (
                SELECT *, row_number() OVER (PARTITION BY pool, large, author, goal ORDER BY shape_turn, {BestFirst}) AS goal_turn FROM shapes),
            authors AS (
                SELECT *, row_number() OVER (PARTITION BY pool, large, author ORDER BY goal_turn, shape_turn, {BestFirst}) AS author_turn
                FROM goals WHERE goal_turn <= $4),
            pools AS (
                SELECT *, row_number() OVER (PARTITION BY standing, pool, large ORDER BY author_turn, goal_turn, shape_turn, {BestFirst}) AS turn FROM authors)
            SELECT id FROM pools WHERE turn <= CASE pool WHEN 0 THEN iif(large, $5, $6) WHEN 1 THEN iif(large, $7, $8) ELSE iif(large, $9, $10) END
            """;
        var authors = file.Query("SELECT DISTINCT author FROM runs WHERE task_type = $0", row => row.GetString(0), taskType);
        var trusted = $"[\"{string.Join("\",\"", authors.Where(isTrusted))}\"]";
        object[] pools = [limits.MaxLargeRuns, limits.MaxRuns, limits.MaxLargeFailures, limits.MaxFailures, limits.MaxLargeRepairs, limits.MaxRepairs];
        return file.Query(Ranking, ToId, [taskType, self, trusted, limits.MaxSmallEnvelopeBytes, limits.MaxPerGoal, .. pools]);
    }
}
