using System.Data.Common;
using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Actors.Learning.Runs.RunRows;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Stores runs in SQL tables. No operation on one run reads other conversations, so its cost does not grow with the store.</summary>
internal sealed class SqlRunStore(IRunDatabase database, ExampleChanges examples, TimeProvider time) : IRunStore
{
    private const string OfPlaybook = "task_type = $0 AND audience = $1";
    private const int KeysPerQuery = 50;
    private const int MaxRecountedTurns = 64;
    private const int RunsComparedForCrashes = 2000;
    private const int DeletionsPerQuery = 10_000;

    // Other writes wait for one such commit.
    private const int DeletionsPerCommit = 32;

    // The size of a run's rows and index entries without its text.
    private const int RowBytes = 800;

    private readonly SemaphoreSlim _deleting = new(1);

    public RunTags Tags { get; } = new(database);

    /// <inheritdoc cref="RunLogLimits.MaxBytes"/>
    public long MaxBytes { get; init; } = RunLogLimits.MaxBytes;

    public TimeSpan Lifetime { get; init; } = RunLogLimits.RunLifetime;

    private long NowMs => time.GetUtcNow().ToUnixTimeMilliseconds();

    public async Task<LoggedRun?> AddAsync(NewRun added)
    {
        var changes = await ChangeAsync(file =>
            {
                file.Lock(added.Run.Locator);
                var feedback = added.Run.Feedback;
                var number = Insert(file, added);
                if (number is null && DeleteUnfinished(file, added) is { } earlier)
                {
                    feedback = earlier;
                    number = Insert(file, added);
                }

                if (number is null)
                {
                    return [];
                }

                var run = added.Run with { Number = number.Value, Feedback = [] };
                InsertExample(file, run.Number, added);
                if (feedback.Count > 0 || added.HasCrashed)
                {
                    file.Lock(run.Locator);
                }

                run = feedback.Count == 0 ? run : SetFeedback(file, run, feedback);
                run = added.HasCrashed && run is { Share: > 0, Feedback: [] } ? CountCrash(file, run) : run;
                RunTags.Add(file, run, added.Content.Lessons);
                RunTags.MarkCompleteIfFirst(file, run);
                return [new RunRated(run, null) { ExampleId = run.IsConversation ? null : added.Content.Id }];
            })
            .ConfigureAwait(false);
        return changes.FirstOrDefault()?.Run;
    }

    public async Task<List<RunRated>?> RateAsync(string locator, IReadOnlyList<Feedback> feedback)
    {
        var isStored = false;
        var changes = await ChangeAsync(file =>
            {
                file.Lock(locator);
                if (ForgetCrash(file, Find(file, locator)) is not { } run || Verdict.Merge(run.AllFeedback, feedback) is not { } merged)
                {
                    return [];
                }

                isStored = true;
                return merged.ToHashSet().SetEquals(run.AllFeedback) ? [] : [Rate(file, run, merged)];
            })
            .ConfigureAwait(false);
        return isStored ? changes : null;
    }

    public bool IsErased(string id) => database.Read(file => file.Scalar("SELECT 1 FROM erasures WHERE id = $0", id)) is not null;

    public Task MarkErasedAsync(string id) => database.WriteAsync(file => MarkErased(file, id));

    public LoggedRun? Find(string locator) => database.Read(file => Find(file, locator));

    public LoggedRun? Find(long number) => database.Read(file => Select(file, "number = $0", number)).FirstOrDefault();

    public string? FindTaskRun(string taskId, string? stepId) =>
        database.Read(file => file.Scalar("SELECT run_id FROM task_runs WHERE work = $0", GetWork(taskId, stepId))) as string;

    public List<string> SelectRecordedWork(IEnumerable<string> work)
    {
        var query = $"SELECT work FROM task_runs WHERE work IN ({string.Join(", ", Enumerable.Range(0, KeysPerQuery).Select(index => $"${index}"))})";
        var chunks = work.Chunk(KeysPerQuery).Select(chunk => chunk.Concat(Enumerable.Repeat("", KeysPerQuery - chunk.Length)).ToArray<object?>());
        return database.Read(file => chunks.SelectMany(keys => file.Query(query, row => row.GetString(0), keys)).ToList());
    }

    public RunContent? FindContent(long number)
    {
        const string Query = "SELECT contents.bytes, agents.bytes FROM contents LEFT JOIN run_agents USING (number) LEFT JOIN agents USING (hash)";
        return database.Read(file => file.Query($"{Query} WHERE number = $0", ToContent, number)).FirstOrDefault();

        static RunContent ToContent(DbDataReader row)
        {
            var content = RunContent.Parser.ParseFrom((byte[])row[0]);
            content.Agent = AgentVersion.Parser.ParseFrom(row[1] as byte[] ?? []);
            return content;
        }
    }

    public List<LoggedRun> ListBefore(long number, string? taskType, int limit)
    {
        var ofType = taskType is null ? "CAST($1 AS TEXT) IS NULL" : "task_type = $1";
        return database.Read(file => Select(file, $"number < $0 AND {ofType} ORDER BY number DESC LIMIT $2", number, taskType, limit));
    }

    public List<LoggedRun> ListRated(PlaybookKey playbook, string? model, Reading reading, int limit)
    {
        const string Rated = $"{OfPlaybook} AND rated_ms > 0 AND (model = $2 OR $2 IS NULL) AND is_reflected = $3 ORDER BY rated_ms DESC LIMIT $4";
        return database.Read(file => Select(file, Rated, playbook.TaskType, playbook.Audience.Value, model, (int)reading, limit));
    }

    public List<LoggedRun> ListPreceding(LoggedRun run, int limit)
    {
        var ofModel = run.Model is null ? "model IS NULL AND CAST($2 AS TEXT) IS NULL" : "model = $2";
        var preceding = $"{OfPlaybook} AND {ofModel} AND number < $3 ORDER BY number DESC LIMIT $4";
        return database.Read(file => Select(file, preceding, run.Playbook.TaskType, run.Playbook.Audience.Value, run.Model, run.Number, limit));
    }

    public List<PlaybookKey> ListPlaybooks(string? taskType = null) =>
        database.Read(file => RunRows.ListPlaybooks(file, "rated_runs", "rated_ms > 0", taskType));

    public List<PlaybookKey> ListTaskTypes(bool includesConversations) =>
        database.Read(file => RunRows.ListPlaybooks(file, "run_kinds", "true", null).FindAll(key => includesConversations || HasExamples(file, key)));

    public List<(LoggedRun Run, FailureEvidence Evidence)> ListFailures(string taskType, long maxNumber, int limit)
    {
        const string Latest = "SELECT number, bytes FROM failures WHERE task_type = $0 AND number <= $1 ORDER BY number DESC LIMIT $2";
        const string Query = $"SELECT {Columns}, bytes FROM ({Latest}) AS latest JOIN runs USING (number) ORDER BY number DESC";
        return database.Read(file => file.Query(Query, row => (ToRun(row), FailureEvidence.Parser.ParseFrom((byte[])row[14])), taskType, maxNumber, limit));
    }

    public Task UpdateFailuresAsync(long number, FailureEvidence evidence) =>
        database.WriteAsync(file => file.Execute("UPDATE failures SET bytes = $1 WHERE number = $0", number, evidence.ToByteArray()));

    public List<RankedExample> RankExamples(string taskType, ExampleLimits limits)
    {
        const string Rank = "id, goal, reward, coalesce((SELECT recorded_ms FROM runs WHERE runs.number = pools.number), 0), number";
        var latest = $"""
            SELECT *, '' AS author, 0 AS standing, number AS wall_ms, 0 AS counter
            FROM examples WHERE task_type = $0 ORDER BY number DESC LIMIT {RunLogLimits.MaxRankedRuns}
            """;
        return database.Read(file => file.Query(ExampleSelection.GetQuery(latest, limits, Rank), ToRank, taskType));

        static RankedExample ToRank(DbDataReader row) => new(row.GetString(0), row.GetString(1), row.GetDouble(2), row.GetInt64(3), row.GetInt64(4));
    }

    public (uint Tries, uint Successes) CountAttempts(string taskType, string input)
    {
        const string Latest = "SELECT reward FROM examples WHERE task_type = $0 AND goal = $1 AND pool <> $2 ORDER BY number DESC LIMIT $3";
        object[] values = [taskType, Wording.GetKey(input), (int)RunPool.Repairs, RunLogLimits.MaxCountedAttempts];
        var rewards = database.Read(file => file.Query(Latest, row => row.GetDouble(0), values));
        return ((uint)rewards.Count, (uint)rewards.Count(reward => Verdict.Accepts(reward) is true));
    }

    public bool HasCopy(long number) => database.Read(file => file.Scalar("SELECT has_copy FROM examples WHERE number = $0", number)) is 1L;

    public List<string> ListRetractions() => database.Read(file => file.Query("SELECT id FROM retractions", row => row.GetString(0)));

    public Task MarkRetractedAsync(IReadOnlyList<string> ids) =>
        database.WriteAsync(file => ids.ToList().ForEach(id => file.Execute("DELETE FROM retractions WHERE id = $0", id)));

    public List<LoggedRun> ListUncredited() => database.Read(file => Select(file, "number IN (SELECT number FROM examples WHERE is_credited = 0)"));

    public Task MarkCreditedAsync(LoggedRun run) =>
        database.WriteAsync(file =>
        {
            file.Lock(run.Locator);
            if (Find(file, run.Locator)?.Feedback.SequenceEqual(run.Feedback) == true)
            {
                file.Execute("UPDATE examples SET is_credited = 1 WHERE number = $0", run.Number);
            }
        });

    public Task MarkReadAsync(IReadOnlyList<LoggedRun> runs) =>
        database.WriteAsync(file =>
        {
            file.Lock(runs.Select(run => run.Locator));
            foreach (var run in runs)
            {
                file.Execute("UPDATE runs SET is_reflected = $2 WHERE number = $0 AND rated_ms = $1", run.Number, run.RatedMs, (int)Reading.Done);
            }
        });

    public (long Number, LoggedRun Run)? FindConversation(long first, long last)
    {
        const string Query = $"""
            SELECT {Columns}, conversation FROM runs WHERE conversation BETWEEN $0 AND $1 ORDER BY conversation DESC, share DESC, number DESC LIMIT 1
            """;
        return database.Read(file => file.Query(Query, row => ((long)row["conversation"], ToRun(row)), first, last)) is [var found] ? found : null;
    }

    public bool HasComparedRuns(string taskType) =>
        database.Read(file => file.Scalar("SELECT 1 FROM runs INDEXED BY compared_runs WHERE task_type = $0 AND share > 0 LIMIT 1", taskType)) is not null;

    public ReflectionProgress GetReflection(PlaybookKey playbook)
    {
        var bytes = database.Read(file => file.Scalar($"SELECT bytes FROM reflections WHERE {OfPlaybook}", playbook.TaskType, playbook.Audience.Value));
        var progress = ReflectionProgress.Parser.ParseFrom(bytes as byte[] ?? []);
        var isToday = progress.TimeMs / TimeSpan.MillisecondsPerDay == NowMs / TimeSpan.MillisecondsPerDay;
        return isToday
            ? progress
            : new(progress)
            {
                Tokens = 0,
                MaxPromptTokens = 0,
                MaxAnswerTokens = 0,
            };
    }

    public Task SetReflectionAsync(PlaybookKey playbook, ReflectionProgress progress)
    {
        const string Upsert = "INSERT INTO reflections VALUES ($0, $1, 0, $2) ON CONFLICT (task_type, audience) DO UPDATE SET bytes = $2";
        return database.WriteAsync(file => file.Execute(Upsert, playbook.TaskType, playbook.Audience.Value, progress.ToByteArray()));
    }

    public LearningProgress GetProgress(PlaybookKey playbook)
    {
        const string Query = $"""
            SELECT count(*), count(*) FILTER (WHERE is_reflected NOT IN ($2, $3, $4)), coalesce((SELECT skipped FROM reflections WHERE {OfPlaybook}), 0)
            FROM runs WHERE {OfPlaybook} AND rated_ms > 0 AND is_reflected <> $5
            """;
        var last = GetReflection(playbook);
        object[] values = [playbook.TaskType, playbook.Audience.Value, (int)Reading.Done, (int)Reading.Acceptance, (int)Reading.Forwarded, (int)Reading.Paired];
        var refused = last.Remedy.Length > 0 ? null : last.Refused.Where(IsUnread).MinBy(run => run.RetryMs);
        var remedy = refused is null ? last.Remedy : $"A run is set aside. {refused.Reason}";
        return database.Read(file => file.Query(Query, ToProgress, values))[0];

        LearningProgress ToProgress(DbDataReader row) => new(row.GetInt64(0), row.GetInt64(1), row.GetInt64(2), last.Tokens, last.Result, remedy);

        bool IsUnread(RefusedRun run) =>
            database.Read(file => file.Scalar("SELECT 1 FROM runs WHERE number = $0 AND rated_ms = $1", run.Number, run.RatedMs)) is not null;
    }

    public HoldoutCounts GetHoldoutCounts(PlaybookKey playbook, long resumedMs)
    {
        const string Query = $"SELECT day, share, is_held_out, is_reviewer, rated, accepted FROM holdout WHERE {OfPlaybook} AND resumed_ms = $2 AND rated > 0";
        var counts = database.Read(file => file.Query(Query, ToCount, playbook.TaskType, playbook.Audience.Value, resumedMs));
        return new HoldoutCounts
        {
            TaskType = playbook.TaskType,
            ResumedMs = resumedMs,
            Counts = { counts },
            Finished = { database.Read(file => CountFinished(file, playbook, resumedMs)) },
        };
    }

    public List<(DateTimeOffset At, string[] Lessons)> GetVersions(PlaybookKey playbook) =>
        database.Read(file =>
            file.Query(
                $"SELECT time_ms, lessons FROM playbooks WHERE {OfPlaybook} ORDER BY time_ms",
                row => (DateTimeOffset.FromUnixTimeMilliseconds(row.GetInt64(0)), row.GetString(1).Split(' ', StringSplitOptions.RemoveEmptyEntries)),
                playbook.TaskType,
                playbook.Audience.Value
            )
        );

    public Task AddVersionAsync(PlaybookKey playbook, IEnumerable<string> lessons)
    {
        object[] values = [playbook.TaskType, playbook.Audience.Value, NowMs, string.Join(' ', lessons.Order(StringComparer.Ordinal))];
        const string Latest = $"SELECT lessons FROM playbooks WHERE {OfPlaybook} ORDER BY time_ms DESC LIMIT 1";
        const string Upsert = $"""
            INSERT INTO playbooks SELECT $0, $1, $2, $3 WHERE $3 <> coalesce(({Latest}), '')
            ON CONFLICT (task_type, audience, time_ms) DO UPDATE SET lessons = $3
            """;
        return database.WriteAsync(file => file.Execute(Upsert, values));
    }

    public List<LoggedRun> ListOfUser(byte[] user) => database.Read(file => Select(file, "runs.user = $0 OR instr(feedback, $0) > 0", user));

    public async Task<List<RunRated>> EraseAsync(string id, byte[] user, Func<LoggedRun, bool> isIncluded)
    {
        if (IsErased(id))
        {
            return [];
        }

        var changes = await DeleteInBatchesAsync(ListOfUser(user).Where(isIncluded), (file, run) => AddPending(file, EraseUser(file, run)))
            .ConfigureAwait(false);
        await MarkErasedAsync(id).ConfigureAwait(false);
        return changes;

        RunRated EraseUser(ISqlSession file, LoggedRun run)
        {
            file.EraseTraces();
            var isRater = file.Scalar("SELECT 1 FROM runs WHERE number = $0 AND runs.user = $1", run.Number, user) is null;
            return isRater ? Rate(file, run, [.. run.AllFeedback.Where(item => !item.Rater.Span.SequenceEqual(user))]) : Erase(file, run);
        }
    }

    public Task<List<RunRated>> EraseAsync(string locator) =>
        DeleteInBatchesAsync(Find(locator) is { } found ? [found] : [], (file, run) => AddPending(file, Erase(file, run)));

    public List<RunRated> ListPendingErasures()
    {
        const string Query = "SELECT id, bytes FROM pending_erasures";
        var pending = database.Read(file => file.Query(Query, row => (Id: row.GetString(0), Bytes: (byte[])row[1])));
        return pending.ConvertAll(row => ToChange(row.Id, PendingErasure.Parser.ParseFrom(row.Bytes)));
    }

    public Task MarkCompletedAsync(List<RunRated> changes) =>
        database.WriteAsync(file => changes.ForEach(change => file.Execute("DELETE FROM pending_erasures WHERE id = $0", change.PendingId!)));

    public async Task<bool> ExpireAsync()
    {
        const string Expired = "number IN (SELECT number FROM runs ORDER BY number LIMIT $0) AND recorded_ms < $1";
        var cutoff = NowMs - (long)Lifetime.TotalMilliseconds;
        while (database.Read(file => Select(file, Expired, DeletionsPerQuery, cutoff)) is { Count: > 0 } expired)
        {
            await DeleteInBatchesAsync(expired, Expire).ConfigureAwait(false);

            // Deleted rows are overwritten anyway. Rebuilding a large file for their residue would delay every shutdown.
            if (database.MeasureBytes() < SqliteEraser.MaxRebuiltBytes)
            {
                await database.WriteAsync(file => file.EraseTraces()).ConfigureAwait(false);
            }
        }

        var wasFull = false;
        while (await ListExcessAsync().ConfigureAwait(false) is { Count: > 0 } excess)
        {
            var listed = excess.ToDictionary(run => run.Locator, run => run.RatedMs);
            await DeleteInBatchesAsync(excess, (file, run) => run.RatedMs == listed[run.Locator] ? Expire(file, run) : null).ConfigureAwait(false);
            wasFull = true;
        }

        await database.WriteAsync(ExpireHistory).ConfigureAwait(false);
        return wasFull;
    }

    private static RunRated Expire(ISqlSession file, LoggedRun run)
    {
        CountSkipped(file, [run]);
        return Delete(file, run);
    }

    private static bool HasExamples(ISqlSession file, PlaybookKey key) =>
        file.Scalar($"SELECT 1 FROM runs INDEXED BY run_kinds WHERE {OfPlaybook} AND model IS NULL LIMIT 1", key.TaskType, key.Audience.Value) is not null;

    private static string GetWork(string taskId, string? stepId) => string.IsNullOrEmpty(stepId) ? taskId : $"{taskId}/{stepId}";

    private static LoggedRun? Find(ISqlSession file, string locator) => Select(file, "locator = $0", Convert.FromHexString(locator)).FirstOrDefault();

    /// <summary>Returns the run's number, or null if the run is known or erased, or was deleted and still has a copy.</summary>
    private static long? Insert(ISqlSession file, NewRun added)
    {
        var run = added.Run;
        var number = file.Scalar(
            """
            INSERT INTO runs (locator, task_type, audience, recorded_ms, model, token, source, has_outside_text, share, is_held_out, "user",
                conversation, resumed_ms, is_reflected)
            SELECT $0, $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $15
            WHERE NOT EXISTS (SELECT 1 FROM retractions WHERE id = $13 UNION ALL SELECT 1 FROM erasures WHERE id = $14)
            ON CONFLICT DO NOTHING RETURNING number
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
            added.ResumedMs,
            added.Content.Id,
            run.Locator,
            (int)run.Reading
        );
        if (number is null)
        {
            return null;
        }

        file.Execute("INSERT INTO contents VALUES ($0, $1)", number, new RunContent(added.Content) { Agent = null }.ToByteArray());
        if (added.Content.Agent?.ToByteArray() is { Length: > 0 } agent)
        {
            var hash = Convert.ToHexString(SHA256.HashData(agent));
            file.Execute("INSERT INTO agents VALUES ($0, $1) ON CONFLICT DO NOTHING", hash, agent);
            file.Execute("INSERT INTO run_agents VALUES ($0, $1)", number, hash);
        }

        if (added.Content is { TaskId.Length: > 0 } task)
        {
            const string Link = "INSERT INTO task_runs VALUES ($0, $1, $2) ON CONFLICT (work) DO UPDATE SET run_id = $1, time_ms = $2";
            file.Execute(Link, GetWork(task.TaskId, task.StepId), task.Id, run.RecordedAt.ToUnixTimeMilliseconds());
        }

        if (added.Failures is { } failures)
        {
            file.Execute("INSERT INTO failures VALUES ($0, $1, $2)", number, run.Playbook.TaskType, failures.ToByteArray());
        }

        return (long)number;
    }

    /// <summary>Deletes the record that a flush made before the run went on, and returns its feedback. Returns null if there is no such record.</summary>
    private static IReadOnlyList<Feedback>? DeleteUnfinished(ISqlSession file, NewRun added)
    {
        var run = added.Run;
        if (
            Find(file, run.Locator) is not { IsConversation: true } known
            || (known.Playbook, known.TokenId, known.Source) != (run.Playbook, run.TokenId, run.Source)
        )
        {
            return null;
        }

        // A reviewer's verdict is on the text that they saw.
        var feedback = known.HasCrashed ? [] : known.AllFeedback;
        var before = RunContent.Parser.ParseFrom(file.Scalar("SELECT bytes FROM contents WHERE number = $0", known.Number) as byte[] ?? []).Run ?? new();
        var newSteps = added.Content.Run.Steps.Count - before.Steps.Count;
        var wentOn = newSteps > 0 || (newSteps == 0 && feedback.Count == 0 && added.Content.Run.Output != before.Output);
        if (!wentOn || feedback.Any(item => item.IsReviewer))
        {
            return null;
        }

        Count(file, known, times: -1);
        Delete(file, known);
        return feedback;
    }

    // Nobody rates a run that crashed, so it counts as a failure for each kind of rater that the playbook has.
    private static LoggedRun CountCrash(ISqlSession file, LoggedRun run)
    {
        const string Raters = $"SELECT DISTINCT is_reviewer FROM holdout WHERE {OfPlaybook} AND accepted > 0";
        var failures = file.Query(Raters, row => new Feedback { IsReviewer = row.GetInt64(0) != 0 }, run.Playbook.TaskType, run.Playbook.Audience.Value);
        return Recount(file, run, failures.Count > 0 ? failures : [new() { IsReviewer = true }, new()]);
    }

    private static LoggedRun? ForgetCrash(ISqlSession file, LoggedRun? run) => run is { HasCrashed: true } ? Recount(file, run, []) : run;

    private static LoggedRun Recount(ISqlSession file, LoggedRun before, List<Feedback> feedback)
    {
        var run = before with { Feedback = feedback };
        file.Execute("UPDATE runs SET feedback = $1 WHERE number = $0", run.Number, new FeedbackList { Items = { feedback } }.ToByteArray());
        Count(file, before, times: -1);
        Count(file, run, times: 1);
        RunTags.Update(file, run);
        return run;
    }

    private static void InsertExample(ISqlSession file, long number, NewRun added)
    {
        if (added.Run.IsConversation)
        {
            return;
        }

        var run = added.Content.Run;
        object[] rank = [Wording.GetKey(run.Input), TrajectoryShape.Compute(run), run.Reward, (int)StoredTrajectory.GetPool(run), run.CalculateSize()];
        object[] row = [number, added.Content.Id, run.TaskType, .. rank, added.HasCopy ? 1 : 0, added.Teaches ? 1 : 0, added.IsCredited ? 1 : 0];
        file.Execute("INSERT INTO examples VALUES ($0, $1, $2, $3, $4, $5, $6, $7, $8, $9, $10) ON CONFLICT DO NOTHING", row);
    }

    /// <summary>Ranks a run by its new feedback. The run is marked in the same transaction, so that no crash keeps the reward from its dependents.</summary>
    private static RunRated Judge(ISqlSession file, LoggedRun run, Verdict? before)
    {
        if (run.IsConversation)
        {
            return new(run, before);
        }

        const string Rank = "UPDATE examples SET is_credited = 0, reward = $1, pool = CASE WHEN pool = $2 THEN pool ELSE $3 END WHERE number = $0 RETURNING id";
        var pool = run.Verdict is { IsAccepted: false } ? RunPool.Failures : RunPool.Runs;
        return new(run, before) { ExampleId = file.Scalar(Rank, run.Number, run.Reward ?? Verdict.NeutralReward, (int)RunPool.Repairs, (int)pool) as string };
    }

    // The remaining work is listed in the erasing transaction, because nothing else can trace a deleted run.
    private static RunRated AddPending(ISqlSession file, RunRated change)
    {
        var id = Guid.NewGuid().ToString();
        var pending = new PendingErasure
        {
            Number = change.Run.Number,
            Locator = change.Run.Locator,
            TaskType = change.TaskType,
            Audience = change.Run.Playbook.Audience.Value,
            Share = change.Run.Share,
            ExampleId = change.ExampleId ?? "",
            IsErased = change.IsErased,
            IsWithdrawn = change.IsWithdrawn,
            ResultTags = { change.ResultTags },
            Work = change.Work,
        };
        file.Execute("INSERT INTO pending_erasures VALUES ($0, $1)", id, pending.ToByteArray());
        return change with { PendingId = id };
    }

    private static RunRated Delete(ISqlSession file, LoggedRun run)
    {
        // The retraction is listed in the transaction that causes it, so that no crash leaves the copy behind.
        file.Execute("INSERT INTO retractions SELECT id FROM examples WHERE number = $0 AND has_copy = 1 ON CONFLICT DO NOTHING", run.Number);
        file.Execute("DELETE FROM runs WHERE number = $0", run.Number);
        file.Execute("DELETE FROM contents WHERE number = $0", run.Number);
        file.Execute("DELETE FROM failures WHERE number = $0", run.Number);
        RunTags.Remove(file, run);
        if (file.Scalar("DELETE FROM run_agents WHERE number = $0 RETURNING hash", run.Number) is string agent)
        {
            file.Execute("DELETE FROM agents WHERE hash = $0 AND NOT EXISTS (SELECT 1 FROM run_agents WHERE hash = $0)", agent);
        }

        var exampleId = file.Scalar("DELETE FROM examples WHERE number = $0 RETURNING id", run.Number) as string;
        return new(run with { Feedback = [] }, run.Verdict, IsErased: true) { ExampleId = exampleId };
    }

    private static List<HoldoutCount> CountFinished(ISqlSession file, PlaybookKey playbook, long resumedMs)
    {
        const string Latest = "SELECT * FROM runs INDEXED BY compared_runs WHERE task_type = $0 AND share > 0 ORDER BY number DESC LIMIT $3";
        const string Query = $"SELECT {Columns}, conversation FROM ({Latest}) AS runs WHERE {OfPlaybook} AND resumed_ms = $2";
        object[] values = [playbook.TaskType, playbook.Audience.Value, resumedMs, RunsComparedForCrashes];
        var turns = file.Query(Query, row => (Run: ToRun(row), Conversation: row.GetInt64(row.FieldCount - 1)), values);
        var crashed = turns.Where(turn => turn.Run.HasCrashed).Select(turn => turn.Conversation).ToHashSet();
        var counts =
            from turn in turns.DistinctBy(turn => turn.Conversation)
            group turn.Conversation by (turn.Run.Share, turn.Run.IsHeldOut) into same
            select new HoldoutCount
            {
                Share = same.Key.Share,
                IsHeldOut = same.Key.IsHeldOut,
                Rated = (uint)same.Count(),
                Accepted = (uint)same.Except(crashed).Count(),
            };
        return crashed.Count == 0 ? [] : [.. counts];
    }

    // A crash takes the place of its conversation's rated turn, which returns when the crash no longer counts.
    private static void Count(ISqlSession file, LoggedRun run, int times)
    {
        const string OtherTurns = """
            (conversation, resumed_ms) = (SELECT conversation, resumed_ms FROM runs WHERE number = $0) AND number <> $0 AND length(feedback) > 0
            ORDER BY is_counted DESC, number LIMIT $1
            """;
        var others = run.HasCrashed ? Select(file, OtherTurns, run.Number, MaxRecountedTurns) : [];
        others.ForEach(other => CountTurn(file, other, times: -1));
        CountTurn(file, run, times);
        foreach (var other in others.OrderByDescending(other => other.HasCrashed))
        {
            CountTurn(file, other, times: 1);
        }
    }

    // Turns of one conversation are not independent, so only its first rated run counts for each kind of rater. In is_counted, 2 stands for end users, 4 for
    // reviewers, and 1 for a count that can no longer be revised.
    private static void CountTurn(ISqlSession file, LoggedRun run, int times)
    {
        const string Claim = """
            UPDATE runs SET is_counted = is_counted | $1 WHERE number = $0 AND is_counted <> 1 AND NOT EXISTS (
                SELECT 1 FROM runs AS other INDEXED BY counted_turns
                WHERE other.conversation = runs.conversation AND other.is_counted > 0 AND (other.is_counted & $1) > 0 AND other.resumed_ms = runs.resumed_ms)
            RETURNING 1
            """;
        const string Release = "UPDATE runs SET is_counted = is_counted - $1 WHERE number = $0 AND (is_counted & $1) > 0 RETURNING 1";
        const string Key = "task_type, audience, resumed_ms, day, share, is_held_out, is_reviewer";
        const string Add = $"""
            INSERT INTO holdout SELECT task_type, audience, resumed_ms, $1, share, is_held_out, $2, 1, $3 FROM runs WHERE number = $0
            ON CONFLICT ({Key}) DO UPDATE SET rated = holdout.rated + 1, accepted = holdout.accepted + $3
            """;
        const string Subtract = $"""
            UPDATE holdout SET rated = rated - 1, accepted = CASE WHEN accepted > $3 AND rated > 1 THEN accepted - $3 ELSE 0 END
            WHERE ({Key}) = (SELECT task_type, audience, resumed_ms, $1, share, is_held_out, $2 FROM runs WHERE number = $0) AND rated > 0
            """;
        var day = DateOnly.FromDateTime(run.RecordedAt.UtcDateTime).DayNumber;
        foreach (var kind in run.Feedback.Where(_ => run.Share > 0).GroupBy(item => item.IsReviewer))
        {
            if (Verdict.GetReward([.. kind]) is { } reward && file.Scalar(times > 0 ? Claim : Release, run.Number, kind.Key ? 4 : 2) is not null)
            {
                file.Execute(times > 0 ? Add : Subtract, run.Number, day, kind.Key ? 1 : 0, reward);
            }
        }
    }

    private static void CountSkipped(ISqlSession file, IEnumerable<LoggedRun> runs)
    {
        const string Add = "INSERT INTO reflections VALUES ($0, $1, 1, NULL) ON CONFLICT (task_type, audience) DO UPDATE SET skipped = reflections.skipped + 1";
        foreach (var run in runs.Where(run => run is { RatedMs: > 0, Reading: not Reading.Done, TeachesThroughWorker: false } && run.Corrections.Any()))
        {
            file.Execute(Add, run.Playbook.TaskType, run.Playbook.Audience.Value);
        }
    }

    private static Reading GetQueue(LoggedRun run) =>
        run switch
        {
            { TeachesThroughWorker: true } => run.Reading,
            _ when run.Corrections.Any() => run.IsReviewed ? Reading.Correction : Reading.UserCorrection,
            _ => run.IsFaulted ? Reading.Failure : Reading.Acceptance,
        };

    private static HoldoutCount ToCount(DbDataReader row) =>
        new()
        {
            Day = (int)row.GetInt64(0),
            Share = row.GetDouble(1),
            IsHeldOut = row.GetInt64(2) != 0,
            IsReviewer = row.GetInt64(3) != 0,
            Rated = (uint)row.GetInt64(4),
            Accepted = (uint)GetAccepted(row),
            Fraction = GetAccepted(row) % 1,
        };

    private static double GetAccepted(DbDataReader row) => Math.Min(Math.Round(row.GetDouble(5), 6), row.GetInt64(4));

    private RunRated ToChange(string id, PendingErasure pending)
    {
        var playbook = new PlaybookKey(pending.TaskType, new Audience(pending.Audience));
        var run = Find(pending.Locator) ?? new(pending.Locator, playbook, time.GetUtcNow()) { Number = pending.Number, Share = pending.Share };
        return new(run, run.Verdict, pending.IsErased)
        {
            PendingId = id,
            ExampleId = pending.ExampleId.Length > 0 ? pending.ExampleId : null,
            IsWithdrawn = pending.IsWithdrawn,
            ResultTags = [.. pending.ResultTags],
            Work = pending.Work,
        };
    }

    private async Task<List<RunRated>> ChangeAsync(Func<ISqlSession, List<RunRated>> write)
    {
        var changes = await database.WriteAsync(write).ConfigureAwait(false);
        foreach (var change in changes.Where(change => change.ExampleId is not null))
        {
            examples.Add(change.TaskType, change.ExampleId!, isTrusted: true);
        }

        return changes;
    }

    /// <summary>Returns the next runs to delete if the store is too large: unrated ones first, and unread corrections last.</summary>
    private async Task<List<LoggedRun>> ListExcessAsync()
    {
        const string Sizes = """
            SELECT task_type, CAST(sum(size) AS BIGINT), sum(is_run) FROM (
                SELECT task_type, length(bytes) + coalesce(length(feedback), 0) + $0 AS size, 1 AS is_run FROM runs JOIN contents USING (number)
                UNION ALL SELECT task_type, length(bytes), 0 FROM failures
                UNION ALL SELECT task_type, length(bytes), 0
                    FROM (SELECT DISTINCT task_type, hash FROM runs JOIN run_agents USING (number)) AS used JOIN agents USING (hash)) AS parts
            GROUP BY task_type
            """;
        const string LeastUseful = """
            number IN (SELECT number FROM runs WHERE task_type = $0 ORDER BY number LIMIT $1)
            ORDER BY CASE WHEN rated_ms = 0 THEN 0 WHEN is_reflected IN ($2, $3) THEN 2 ELSE 1 END, number LIMIT $4
            """;
        var usedBytes = database.MeasureBytes();
        if (usedBytes <= MaxBytes)
        {
            return [];
        }

        // These queries read the whole store, which takes seconds.
        List<LoggedRun> runs = [];
        await DiskWork.RunAsync(Scan).ConfigureAwait(false);
        return runs;

        void Scan()
        {
            var sizes = database.Read(file => file.Query(Sizes, row => new TaskTypeSize(row.GetString(0), row.GetInt64(1), row.GetInt64(2)), RowBytes));
            foreach (var excess in RunQuota.FindExcess(sizes, usedBytes, MaxBytes))
            {
                object[] values = [excess.TaskType, excess.Candidates, (int)Reading.Correction, (int)Reading.UserCorrection, excess.Runs];
                runs.AddRange(database.Read(file => Select(file, LeastUseful, values)));
            }
        }
    }

    // One batch at a time, because two could each leave a system prompt for the other to delete.
    private async Task<List<RunRated>> DeleteInBatchesAsync(IEnumerable<LoggedRun> runs, Func<ISqlSession, LoggedRun, RunRated?> delete)
    {
        List<RunRated> changes = [];
        foreach (var locators in runs.Select(run => run.Locator).Chunk(DeletionsPerCommit))
        {
            await _deleting.WaitAsync().ConfigureAwait(false);
            try
            {
                changes.AddRange(await ChangeAsync(file => DeleteBatch(file, locators)).ConfigureAwait(false));
            }
            finally
            {
                _deleting.Release();
            }
        }

        return changes;

        List<RunRated> DeleteBatch(ISqlSession file, string[] locators)
        {
            file.Lock(locators);
            return [.. locators.Select(locator => Find(file, locator) is { } run ? delete(file, run) : null).OfType<RunRated>()];
        }
    }

    private RunRated Rate(ISqlSession file, LoggedRun before, IReadOnlyList<Feedback> feedback)
    {
        var run = SetFeedback(file, before, feedback);
        var mayBeCounted = before.RatedMs > 0 || before.Reading == Reading.Done;
        var isOverturned = before.Corrections.Any() ? before.Corrections.Except(run.Corrections).Any() : run.Verdict != before.Verdict;
        return Judge(file, run, before.Verdict) with { IsWithdrawn = mayBeCounted && isOverturned };
    }

    private LoggedRun SetFeedback(ISqlSession file, LoggedRun before, IReadOnlyList<Feedback> feedback)
    {
        var run = before with { Feedback = feedback };
        var teaches = run.IsConversation || file.Scalar("SELECT teaches FROM examples WHERE number = $0", run.Number) is not 0L;

        // A run keeps its place unless it has something new to teach.
        if (teaches && (run.Verdict != before.Verdict || !run.Corrections.ToHashSet().SetEquals(before.Corrections)))
        {
            const string Latest = $"SELECT max(rated_ms) FROM runs WHERE {OfPlaybook} AND rated_ms > 0";
            var latest = file.Scalar(Latest, run.Playbook.TaskType, run.Playbook.Audience.Value) as long? ?? 0;
            run = run with { RatedMs = run is { Verdict: null, IsFaulted: false } ? 0 : Math.Max(NowMs, latest + 1), Reading = GetQueue(run) };
        }

        const string Update = "UPDATE runs SET feedback = $1, rated_ms = $2, is_reflected = $3 WHERE number = $0";
        file.Execute(Update, run.Number, new FeedbackList { Items = { feedback } }.ToByteArray(), run.RatedMs, (int)run.Reading);
        Count(file, before, times: -1);
        Count(file, run, times: 1);
        RunTags.Update(file, run);
        return run;
    }

    private void MarkErased(ISqlSession file, string id) => file.Execute("INSERT INTO erasures VALUES ($0, $1) ON CONFLICT DO NOTHING", id, NowMs);

    private RunRated Erase(ISqlSession file, LoggedRun run)
    {
        Count(file, run, times: -1);
        file.EraseTraces();
        MarkErased(file, run.Locator);
        var content = RunContent.Parser.ParseFrom(file.Scalar("SELECT bytes FROM contents WHERE number = $0", run.Number) as byte[] ?? []);
        return Delete(file, run) with { ResultTags = [.. content.ResultTags], Work = RunSteps.Describe(content, run.RecordedAt.ToUnixTimeMilliseconds()) };
    }

    // A playbook keeps its latest version. A comparison keeps the days before its latest count.
    private void ExpireHistory(ISqlSession file)
    {
        const string Same = "later.task_type = old.task_type AND later.audience = old.audience";
        var cutoff = NowMs - (RunLogLimits.HistoryDays * TimeSpan.MillisecondsPerDay);
        file.Execute($"DELETE FROM holdout AS old WHERE day <= (SELECT max(day) FROM holdout AS later WHERE {Same}) - $0", RunLogLimits.HistoryDays);
        file.Execute($"DELETE FROM playbooks AS old WHERE time_ms < (SELECT max(time_ms) FROM playbooks AS later WHERE {Same} AND time_ms < $0)", cutoff);
        file.Execute("DELETE FROM erasures WHERE time_ms < $0", cutoff);
        file.Execute("DELETE FROM task_runs WHERE time_ms < $0", cutoff);
        RunTags.Expire(file);
    }
}
