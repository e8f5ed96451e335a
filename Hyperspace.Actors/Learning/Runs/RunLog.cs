using Google.Protobuf;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>A run to add to the <see cref="RunLog"/>.</summary>
/// <param name="Run">The run, without feedback.</param>
/// <param name="Content">The run's ID and redacted text.</param>
/// <param name="User">The hash of the end user's ID, or null.</param>
/// <param name="Conversation">A hash of the playbook, the conversation and the day. The holdout counts one run for each.</param>
/// <param name="ResumedMs">The start of the playbook's current comparison, in Unix milliseconds.</param>
internal sealed record NewRun(LoggedRun Run, RunContent Content, byte[]? User, long Conversation, long ResumedMs);

/// <summary>
/// Stores the runs that feedback can rate, in <c>runs.db</c>. They hold end users' words, so they stay on this peer, and expire. No operation on one run
/// reads other runs, so its cost does not grow with the log. This type is thread-safe.
/// </summary>
internal sealed class RunLog(string directory, TimeProvider time, Func<StoreOutboxWriter>? createMirror = null) : IDisposable
{
    /// <summary>The file name in the data directory.</summary>
    public const string FileName = "runs.db";

    // The text has its own table, so that feedback rewrites a small row.
    private const string Schema = """
        CREATE TABLE IF NOT EXISTS runs (
            number INTEGER PRIMARY KEY AUTOINCREMENT, locator BLOB NOT NULL UNIQUE, task_type TEXT NOT NULL, audience TEXT NOT NULL,
            recorded_ms INTEGER NOT NULL, model TEXT, token TEXT, source INTEGER NOT NULL, has_outside_text INTEGER NOT NULL, share REAL NOT NULL,
            is_held_out INTEGER NOT NULL, user BLOB, conversation INTEGER NOT NULL, resumed_ms INTEGER NOT NULL,
            feedback BLOB, rated_ms INTEGER NOT NULL DEFAULT 0, is_reflected INTEGER NOT NULL DEFAULT 0, is_counted INTEGER NOT NULL DEFAULT 0);
        CREATE INDEX IF NOT EXISTS rated_runs ON runs (task_type, audience, rated_ms) WHERE rated_ms > 0;
        CREATE INDEX IF NOT EXISTS counted_runs ON runs (conversation) WHERE is_counted;
        CREATE TABLE IF NOT EXISTS contents (number INTEGER PRIMARY KEY, bytes BLOB NOT NULL);
        CREATE TABLE IF NOT EXISTS holdout (
            task_type TEXT, audience TEXT, resumed_ms INTEGER, day INTEGER, share REAL, is_held_out INTEGER, is_reviewer INTEGER,
            rated INTEGER NOT NULL, accepted INTEGER NOT NULL,
            PRIMARY KEY (task_type, audience, resumed_ms, day, share, is_held_out, is_reviewer)) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS playbooks (
            task_type TEXT, audience TEXT, time_ms INTEGER, lessons TEXT NOT NULL, PRIMARY KEY (task_type, audience, time_ms)) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS erasures (id TEXT PRIMARY KEY, time_ms INTEGER NOT NULL) WITHOUT ROWID;
        """;

    private const string Columns =
        "number, locator, task_type, audience, recorded_ms, model, token, source, has_outside_text, share, is_held_out, feedback, rated_ms, is_reflected";

    private const string OfPlaybook = "task_type = $0 AND audience = $1";
    private const int DeletionsPerCommit = 1000;

    private readonly SqliteDatabase _database = new(Path.Combine(directory, FileName), Schema) { CreateMirror = createMirror };

    /// <summary>Raised after a commit, for each run whose feedback changed. Handlers must not block.</summary>
    public event Action<RunRated>? Rated;

    /// <summary>The tables that a peer with several processes also stores in PostgreSQL.</summary>
    public static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["runs", "contents", "holdout", "playbooks", "erasures"]);

    /// <inheritdoc cref="RunLogLimits.MaxBytes"/>
    public long MaxBytes { get; init; } = RunLogLimits.MaxBytes;

    private long NowMs => time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Stores a run. Returns false if the log already has it.</summary>
    public Task<bool> AddAsync(NewRun added) =>
        _database.WriteAsync(file =>
        {
            var run = added.Run;
            var isNew =
                file.Execute(
                    """
                    INSERT INTO runs (locator, task_type, audience, recorded_ms, model, token, source, has_outside_text, share, is_held_out, user,
                        conversation, resumed_ms)
                    VALUES ($0, $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12) ON CONFLICT DO NOTHING
                    """,
                    Convert.FromHexString(run.Locator),
                    run.Playbook.TaskType,
                    run.Playbook.Audience.Value,
                    run.RecordedAt.ToUnixTimeMilliseconds(),
                    run.Model,
                    run.TokenId,
                    run.Source,
                    run.HasOutsideText ? 1 : 0,
                    run.Share,
                    run.IsHeldOut ? 1 : 0,
                    added.User,
                    added.Conversation,
                    added.ResumedMs
                ) > 0;
            if (isNew)
            {
                file.Execute("INSERT OR REPLACE INTO contents VALUES (last_insert_rowid(), $0)", added.Content.ToByteArray());
            }

            return isNew;
        });

    /// <summary>Adds feedback to a run. Returns false, and changes nothing, if the run is gone or has too many raters.</summary>
    public async Task<bool> RateAsync(string locator, IReadOnlyList<Feedback> feedback)
    {
        RunRated? change = null;
        var isStored = await _database
            .WriteAsync(file =>
            {
                if (Find(file, locator) is not { } run || Verdict.Merge(run.Feedback, feedback) is not { } merged)
                {
                    return false;
                }

                change = merged.ToHashSet().SetEquals(run.Feedback) ? null : SetFeedback(file, run, merged);
                return true;
            })
            .ConfigureAwait(false);
        Report(change is null ? [] : [change]);
        return isStored;
    }

    /// <summary>Returns a run, or null.</summary>
    public LoggedRun? Find(string locator) => _database.Read(file => Find(file, locator));

    /// <summary>Returns a run's ID and text, or null if the run is gone.</summary>
    public RunContent? FindContent(long number) =>
        _database.Read(file => file.Scalar("SELECT bytes FROM contents WHERE number = $0", number)) is byte[] bytes ? RunContent.Parser.ParseFrom(bytes) : null;

    /// <summary>Returns the latest runs before a number, newest first.</summary>
    public List<LoggedRun> ListBefore(long number, string? taskType, int limit) =>
        _database.Read(file => Select(file, "number < $0 AND ($1 IS NULL OR task_type = $1) ORDER BY number DESC LIMIT $2", number, taskType, limit));

    /// <summary>Returns the runs of a playbook that were rated last, newest first.</summary>
    public List<LoggedRun> ListRated(PlaybookKey playbook, int limit) =>
        _database.Read(file =>
            Select(file, $"{OfPlaybook} AND rated_ms > 0 ORDER BY rated_ms DESC LIMIT $2", playbook.TaskType, playbook.Audience.Value, limit)
        );

    /// <summary>Returns the playbooks that have rated runs.</summary>
    public List<PlaybookKey> ListPlaybooks() =>
        _database.Read(file => file.Query("SELECT DISTINCT task_type, audience FROM runs INDEXED BY rated_runs WHERE rated_ms > 0", ToPlaybook));

    /// <summary>Records that a model has reflected on runs.</summary>
    public Task MarkReflectedAsync(IReadOnlyList<LoggedRun> runs) =>
        _database.WriteAsync(file =>
        {
            foreach (var run in runs)
            {
                file.Execute("UPDATE runs SET is_reflected = 1 WHERE number = $0", run.Number);
            }
        });

    /// <summary>Returns this peer's counts of a playbook's current comparison.</summary>
    public HoldoutCounts GetHoldoutCounts(PlaybookKey playbook, long resumedMs)
    {
        const string Query = $"SELECT day, share, is_held_out, is_reviewer, rated, accepted FROM holdout WHERE {OfPlaybook} AND resumed_ms = $2 AND rated > 0";
        var counts = _database.Read(file => file.Query(Query, ToCount, playbook.TaskType, playbook.Audience.Value, resumedMs));
        return new HoldoutCounts
        {
            TaskType = playbook.TaskType,
            ResumedMs = resumedMs,
            Counts = { counts },
        };
    }

    /// <summary>Returns the lessons from feedback that this peer's agents received, at each change, oldest first.</summary>
    public List<(DateTimeOffset At, string[] Lessons)> GetVersions(PlaybookKey playbook) =>
        _database.Read(file =>
            file.Query(
                $"SELECT time_ms, lessons FROM playbooks WHERE {OfPlaybook} ORDER BY time_ms",
                row => (DateTimeOffset.FromUnixTimeMilliseconds(row.GetInt64(0)), row.GetString(1).Split(' ', StringSplitOptions.RemoveEmptyEntries)),
                playbook.TaskType,
                playbook.Audience.Value
            )
        );

    /// <summary>Records the lessons from feedback that agents receive now, unless they are the latest version's.</summary>
    public Task AddVersionAsync(PlaybookKey playbook, IEnumerable<string> lessons)
    {
        object[] values = [playbook.TaskType, playbook.Audience.Value, NowMs, string.Join(' ', lessons.Order(StringComparer.Ordinal))];
        const string Latest = $"SELECT lessons FROM playbooks WHERE {OfPlaybook} ORDER BY time_ms DESC LIMIT 1";
        return _database.WriteAsync(file =>
            file.Execute($"INSERT OR REPLACE INTO playbooks SELECT $0, $1, $2, $3 WHERE $3 <> coalesce(({Latest}), '')", values)
        );
    }

    /// <summary>Deletes an end user's runs and feedback, and returns the affected runs. An erasure applies once, so it spares the user's later runs.</summary>
    /// <param name="id">The erasure's ID.</param>
    /// <param name="user">The hash of the user's ID.</param>
    /// <param name="isIncluded">Selects the audiences to which the erasure applies.</param>
    public async Task<List<RunRated>> EraseAsync(string id, byte[] user, Func<Audience, bool> isIncluded)
    {
        List<RunRated> changes = [];
        await _database
            .WriteAsync(file =>
            {
                if (file.Execute("INSERT OR IGNORE INTO erasures VALUES ($0, $1)", id, NowMs) == 0)
                {
                    return;
                }

                changes.AddRange(Select(file, "user = $0", user).Where(run => isIncluded(run.Playbook.Audience)).Select(run => Erase(file, run)));
                foreach (var run in Select(file, "instr(feedback, $0) > 0", user).Where(run => isIncluded(run.Playbook.Audience)))
                {
                    changes.Add(SetFeedback(file, run, [.. run.Feedback.Where(item => !item.Rater.Span.SequenceEqual(user))]));
                    _database.Erase();
                }
            })
            .ConfigureAwait(false);
        Report(changes);
        return changes;
    }

    /// <summary>Deletes one run and its feedback, if the log has it.</summary>
    public async Task<List<RunRated>> EraseAsync(string locator)
    {
        var changes = await _database.WriteAsync<List<RunRated>>(file => Find(file, locator) is { } run ? [Erase(file, run)] : []).ConfigureAwait(false);
        Report(changes);
        return changes;
    }

    /// <summary>Deletes expired runs, and then the largest task type's oldest while the log is too large. Returns whether it was too large.</summary>
    public async Task<bool> ExpireAsync()
    {
        const string UsedBytes = "SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size";
        const string Expired = "SELECT number FROM (SELECT number, recorded_ms FROM runs ORDER BY number LIMIT $0) WHERE recorded_ms < $1";

        // One tenant's flood must not delete another's runs.
        const string Excess = """
            SELECT number FROM runs WHERE task_type =
                (SELECT task_type FROM runs JOIN contents USING (number) GROUP BY task_type
                ORDER BY sum(length(bytes) + coalesce(length(feedback), 0)) DESC LIMIT 1)
            ORDER BY number LIMIT $0
            """;
        var cutoff = NowMs - (long)RunLogLimits.RunLifetime.TotalMilliseconds;
        var wasFull = false;
        for (var deleted = 1; deleted > 0; )
        {
            deleted = await _database
                .WriteAsync(file =>
                {
                    var doomed = file.Query(Expired, row => row.GetInt64(0), DeletionsPerCommit, cutoff);
                    if (doomed.Count == 0 && (long)file.Scalar(UsedBytes)! > MaxBytes)
                    {
                        doomed = file.Query(Excess, row => row.GetInt64(0), DeletionsPerCommit);
                        wasFull |= doomed.Count > 0;
                    }

                    doomed.ForEach(number => Delete(file, number));
                    return doomed.Count;
                })
                .ConfigureAwait(false);
        }

        await _database.WriteAsync(ExpireHistory).ConfigureAwait(false);
        return wasFull;
    }

    /// <inheritdoc/>
    public void Dispose() => _database.Dispose();

    private static LoggedRun? Find(SqliteStatements file, string locator) => Select(file, "locator = $0", Convert.FromHexString(locator)).FirstOrDefault();

    private static List<LoggedRun> Select(SqliteStatements file, string condition, params ReadOnlySpan<object?> values) =>
        file.Query($"SELECT {Columns} FROM runs WHERE {condition}", ToRun, values);

    private static void Delete(SqliteStatements file, long number)
    {
        file.Execute("DELETE FROM runs WHERE number = $0", number);
        file.Execute("DELETE FROM contents WHERE number = $0", number);
    }

    // Turns of one conversation are not independent, so only its first rated run counts.
    private static void Count(SqliteStatements file, LoggedRun run, Verdict? verdict, int times)
    {
        const string Claim = """
            UPDATE runs SET is_counted = 1 WHERE number = $0
            AND NOT EXISTS (SELECT 1 FROM runs AS other WHERE other.conversation = runs.conversation AND other.is_counted AND other.number <> $0)
            """;
        const string Add = """
            INSERT INTO holdout SELECT task_type, audience, resumed_ms, $1, share, is_held_out, $2, $3, $4 FROM runs WHERE number = $0
            ON CONFLICT DO UPDATE SET rated = rated + $3, accepted = accepted + $4
            """;
        if (run.Share > 0 && verdict is var (isAccepted, isReviewed) && file.Execute(Claim, run.Number) > 0)
        {
            file.Execute(Add, run.Number, DateOnly.FromDateTime(run.RecordedAt.UtcDateTime).DayNumber, isReviewed ? 1 : 0, times, isAccepted ? times : 0);
        }
    }

    private static PlaybookKey ToPlaybook(SqliteDataReader row) => new(row.GetString(0), new Audience(row.GetString(1)));

    private static HoldoutCount ToCount(SqliteDataReader row) =>
        new()
        {
            Day = row.GetInt32(0),
            Share = row.GetDouble(1),
            IsHeldOut = row.GetBoolean(2),
            IsReviewer = row.GetBoolean(3),
            Rated = (uint)row.GetInt64(4),
            Accepted = (uint)row.GetInt64(5),
        };

    private static LoggedRun ToRun(SqliteDataReader row) =>
        new(
            Convert.ToHexStringLower(row.GetFieldValue<byte[]>(1)),
            new PlaybookKey(row.GetString(2), new Audience(row.GetString(3))),
            DateTimeOffset.FromUnixTimeMilliseconds(row.GetInt64(4))
        )
        {
            Number = row.GetInt64(0),
            Model = row[5] as string,
            TokenId = row[6] as string,
            Source = row.GetInt64(7),
            HasOutsideText = row.GetBoolean(8),
            Share = row.GetDouble(9),
            IsHeldOut = row.GetBoolean(10),
            Feedback = row[11] is byte[] feedback ? FeedbackList.Parser.ParseFrom(feedback).Items : [],
            RatedMs = row.GetInt64(12),
            IsReflected = row.GetBoolean(13),
        };

    private RunRated SetFeedback(SqliteStatements file, LoggedRun before, List<Feedback> feedback)
    {
        var run = before with { Feedback = feedback, IsReflected = false };

        // A run keeps its place unless another kind of rater now decides, so that a check counts it once.
        if (run.Verdict?.IsReviewed != before.Verdict?.IsReviewed)
        {
            const string Latest = $"SELECT max(rated_ms) FROM runs WHERE {OfPlaybook} AND rated_ms > 0";
            var latest = file.Scalar(Latest, run.Playbook.TaskType, run.Playbook.Audience.Value) as long? ?? 0;
            run = run with { RatedMs = run.Verdict is null ? 0 : Math.Max(NowMs, latest + 1) };
        }

        const string Update = "UPDATE runs SET feedback = $1, rated_ms = $2, is_reflected = 0 WHERE number = $0";
        file.Execute(Update, run.Number, new FeedbackList { Items = { feedback } }.ToByteArray(), run.RatedMs);
        Count(file, run, before.Verdict, times: -1);
        Count(file, run, run.Verdict, times: 1);
        return new RunRated(run, before.Verdict);
    }

    private RunRated Erase(SqliteStatements file, LoggedRun run)
    {
        Count(file, run, run.Verdict, times: -1);
        Delete(file, run.Number);
        _database.Erase();
        return new RunRated(run with { Feedback = [] }, run.Verdict, IsErased: true);
    }

    // A playbook keeps its latest version. A comparison keeps the days before its latest count, so that time alone ends no suspension.
    private void ExpireHistory(SqliteStatements file)
    {
        const string Same = "later.task_type = old.task_type AND later.audience = old.audience";
        var cutoff = NowMs - (RunLogLimits.HistoryDays * TimeSpan.MillisecondsPerDay);
        file.Execute($"DELETE FROM holdout AS old WHERE day <= (SELECT max(day) FROM holdout AS later WHERE {Same}) - $0", RunLogLimits.HistoryDays);
        file.Execute($"DELETE FROM playbooks AS old WHERE time_ms < (SELECT max(time_ms) FROM playbooks AS later WHERE {Same} AND time_ms < $0)", cutoff);
        file.Execute("DELETE FROM erasures WHERE time_ms < $0", cutoff);
    }

    private void Report(IEnumerable<RunRated> changes)
    {
        foreach (var change in changes)
        {
            Rated?.Invoke(change);
        }
    }
}
