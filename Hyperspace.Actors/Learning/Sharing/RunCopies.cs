using System.Text.Json;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Learning.Sharing;

/// <summary>A copy of another peer's run, without its text.</summary>
internal sealed record CopyHeader(string Id, string TaskType, string Author, Audience Audience, double Reward, long TimeMs, bool IsOutline);

/// <summary>
/// Indexes the signed copies of runs. A circle's copies are in the record store, and other peers' public ones are cached here. The rows can be rebuilt, and
/// have their own quota. Call <see cref="WaitAsync"/> before a read. This type is thread-safe.
/// </summary>
internal sealed class RunCopies : IDisposable
{
    /// <summary>The envelope types of runs and of their corrections.</summary>
    public static readonly string[] Types = [EnvelopeTypes.Trajectory, EnvelopeTypes.RunVerdict];

    private const int FirstPageSize = 64;

    // The values of RunPool as literals, which match the partial indexes.
    private const string IsRun = "pool < 4";
    private const string IsRetraction = "pool = 4";
    private const string LatestVerdict = "FROM copies WHERE goal = $0 AND author = $1 AND pool = 5 ORDER BY wall_ms DESC, counter DESC LIMIT 1";

    private readonly string _self;
    private readonly RunFile _file;
    private readonly RecordExchange _records;
    private readonly IPeerDirectory _directory;
    private readonly RunRestorer _restorer;
    private readonly CopyRetention _retention;
    private readonly RecordFeed _feed;

    public RunCopies(string self, RunFile file, RecordExchange records, RunRestorer restorer, ExperienceLimits limits, IPeerDirectory directory)
    {
        _self = self;
        _file = file;
        _records = records;
        _directory = directory;
        _restorer = restorer;
        _retention = new CopyRetention(limits, IsTrusted);
        _feed = records.Subscribe(Types, ApplyAsync, GetKnownAsync);
    }

    /// <summary>Returns the ID in the first column of a row.</summary>
    public static string ToId(SqliteDataReader row) => Convert.ToHexStringLower(row.GetFieldValue<byte[]>(0));

    /// <inheritdoc cref="RecordFeed.WaitAsync"/>
    public Task<bool> WaitAsync() => _feed.WaitAsync();

    /// <summary>Returns the copy or outline with an ID, or null.</summary>
    public SignedEnvelope? Find(string id) =>
        TrajectoryRules.IsTrajectoryId(id) ? Load($"FROM copies WHERE id = $0 AND {IsRun}", Convert.FromHexString(id)) : null;

    /// <summary>Returns another peer's run with its author's latest verdict, or with a later reward from <see cref="RateAsync"/>, or null.</summary>
    public StoredTrajectory? FindReceived(string id)
    {
        if (Find(id) is not { } copy || StoredTrajectory.Read(copy) is not { } run || run.Author == _self)
        {
            return null;
        }

        var text = ReadWithVerdict(copy);
        text.Reward = _file.Database.Read(file => file.Scalar("SELECT reward FROM copies WHERE id = $0", Convert.FromHexString(id))) as double? ?? text.Reward;
        return text.Equals(run.Parse()) ? run : new(id, run.Author, run.Audience, run.Time, text);
    }

    /// <summary>Returns the run in a valid copy, with its author's latest verdict.</summary>
    public Trajectory ReadWithVerdict(SignedEnvelope copy)
    {
        var run = copy.TryParse(Trajectory.Parser)!;
        return FindVerdict(copy) is { } verdict ? new(run) { Reward = verdict.Reward, IsReviewed = verdict.IsReviewed } : run;
    }

    /// <summary>Returns whether the latest verdict of a run's author reports that its reviewers disagree.</summary>
    public bool IsDisputed(string id, string author) => FindVerdict(id, author) is { IsDisputed: true };

    /// <summary>Applies a local reviewer's reward to a member's copy until that member, who may be offline, sends the verdict of all reviewers.</summary>
    public Task RateAsync(SignedEnvelope copy, Feedback feedback) =>
        WriteAsync(batch =>
        {
            const string Statement = "UPDATE copies SET reward = $1 WHERE id = $0 RETURNING task_type, author";
            if (FindVerdict(copy)?.RatedMs != feedback.TimeMs)
            {
                var id = Convert.FromHexString(copy.Id);
                batch.Changes.AddRange(batch.File.Query(Statement, row => (row.GetString(0), copy.Id, row.GetString(1)), id, feedback.Reward));
            }
        });

    /// <summary>Returns other peers' copies of one task type or of all, newest first. They are read as the result is enumerated.</summary>
    /// <param name="taskType">The task type, or null for all.</param>
    /// <param name="verdict">Leaves out most copies that cannot have this verdict. Null leaves out none.</param>
    /// <param name="sinceMs">The time of the oldest copy, in Unix milliseconds.</param>
    public IEnumerable<CopyHeader> List(string? taskType, string? verdict = null, long sinceMs = 0)
    {
        var source = verdict switch
        {
            "disputed" => "(SELECT DISTINCT goal AS judged FROM copies WHERE pool = 5) CROSS JOIN copies ON id = judged",
            "failed" or "unrated" => $"(SELECT * FROM copies INDEXED BY unaccepted_copies WHERE {RunFile.IsUnaccepted})",
            _ => "copies",
        };
        var query = $"""
            SELECT id, task_type, author, coalesce(audience, ''), reward, wall_ms, pool = {(int)RunPool.Outlines} FROM {source}
            WHERE {(taskType is null ? "$0 IS NULL" : "task_type = $0")} AND author <> $1 AND {IsRun} AND wall_ms >= $4
            ORDER BY wall_ms DESC, counter DESC LIMIT $3 OFFSET $2
            """;
        for (var offset = 0; ; offset += offset + FirstPageSize)
        {
            var page = _file.Database.Read(file => file.Query(query, ToHeader, taskType, _self, offset, offset + FirstPageSize, sinceMs));
            foreach (var copy in page)
            {
                yield return copy;
            }

            if (page.Count < offset + FirstPageSize)
            {
                yield break;
            }
        }

        static CopyHeader ToHeader(SqliteDataReader row) =>
            new(ToId(row), row.GetString(1), row.GetString(2), new(row.GetString(3)), row.GetDouble(4), row.GetInt64(5), row.GetBoolean(6));
    }

    /// <summary>Returns each task type and audience that has whole runs of circle members or trusted peers.</summary>
    public IEnumerable<PlaybookKey> ListTaskTypes()
    {
        // Each step of the recursion skips the other copies from one source.
        const string Next = $"FROM copies INDEXED BY copies_by_source WHERE pool < 3 AND {RunFile.CopySource}";
        const string Query = $"""
            WITH RECURSIVE sources (source) AS (
                SELECT '' UNION ALL SELECT (SELECT {RunFile.CopySource} {Next} > source ORDER BY 1 LIMIT 1) FROM sources WHERE source NOTNULL)
            SELECT task_type, coalesce(audience, ''), author FROM sources CROSS JOIN copies ON copies.rowid = (SELECT rowid {Next} = source LIMIT 1)
            """;
        var rows = _file.Database.Read(file =>
            file.Query(Query, row => (Key: new PlaybookKey(row.GetString(0), new(row.GetString(1))), Author: row.GetString(2)))
        );
        return rows.Where(row => _directory.IsTrusted(row.Author, row.Key.Audience)).Select(row => row.Key);
    }

    /// <summary>Returns the other peers' copies that <see cref="ExampleSelection"/> selects. Strangers compete only with each other.</summary>
    public List<RankedExample> RankExamples(string taskType, ExampleLimits limits) =>
        _file.Database.Read(file =>
        {
            const string Candidates = $"""
                SELECT *, author IN (SELECT value FROM json_each($2)) AS standing FROM copies WHERE task_type = $0 AND author <> $1 AND {IsRun}
                """;
            var authors = file.Query("SELECT DISTINCT author FROM copies WHERE task_type = $0", row => row.GetString(0), taskType);
            return file.Query(
                ExampleSelection.GetQuery(Candidates, limits, "id, goal, reward, wall_ms, counter"),
                row => new RankedExample(ToId(row), Convert.ToHexStringLower((byte[])row[1]), row.GetDouble(2), row.GetInt64(3), row.GetInt64(4)),
                taskType,
                _self,
                JsonSerializer.Serialize(authors.Where(_directory.IsTrusted))
            );
        });

    /// <summary>Caches public runs. Invalid and retracted runs are skipped.</summary>
    public async Task CacheAsync(IReadOnlyList<SignedEnvelope> records)
    {
        const string IsKnown = $"SELECT 1 FROM copies WHERE id = $0 UNION ALL SELECT 1 FROM copies WHERE goal = $0 AND author = $1 AND {IsRetraction}";
        var isOwn = Read(records).ToLookup(copy => copy.Run.Author == _self);
        var verdicts = ReadVerdicts(records);

        // This peer's own record is new if the data directory was restored from an older backup.
        var own = isOwn[true].Select(copy => copy.Record).Concat(from verdict in verdicts where verdict.Author == _self select verdict.Record);
        foreach (var record in own.Where(record => _records.Find(record.Id) is null))
        {
            await _records.PublishAsync(record).ConfigureAwait(false);
        }

        await WriteAsync(batch =>
            {
                foreach (var verdict in verdicts.Where(verdict => verdict.Author != _self && IsNew(batch, verdict.Record.Id, verdict.Author)))
                {
                    Add(batch, verdict, isCached: true);
                    _retention.Evict(batch.File, verdict.Content.TaskType, verdict.Record.Bytes.Length, !IsTrusted(verdict.Author), id => Delete(batch, id));
                }

                foreach (var (record, run) in isOwn[false].Where(copy => IsNew(batch, copy.Run.Id, copy.Run.Author)))
                {
                    Add(batch, record, run, isCached: true);
                    _retention.Evict(batch.File, run.TaskType, run.Size, !IsTrusted(run.Author), id => Delete(batch, id));
                }
            })
            .ConfigureAwait(false);

        static bool IsNew(Batch batch, string id, string author) => batch.File.Scalar(IsKnown, Convert.FromHexString(id), author) is null;
    }

    /// <summary>Deletes the cached copies from before a time. The record store expires a circle's copies.</summary>
    public async Task ExpireAsync(DateTimeOffset before)
    {
        var expired = _file.Database.Read(file =>
            file.Query("SELECT id FROM copies WHERE audience IS NULL AND wall_ms < $0", ToId, before.ToUnixTimeMilliseconds())
        );
        foreach (var ids in expired.Chunk(1000))
        {
            await WriteAsync(batch => Array.ForEach(ids, id => Delete(batch, id))).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _feed.Dispose();

    private static List<(SignedEnvelope Record, StoredTrajectory Run)> Read(IEnumerable<SignedEnvelope> records) =>
        [.. from record in records let run = StoredTrajectory.Read(record) where run is not null select (record, run)];

    private static List<SignedVerdict> ReadVerdicts(IEnumerable<SignedEnvelope> records) => [.. records.Select(SignedVerdict.Read).OfType<SignedVerdict>()];

    // A run and its verdict can arrive in either order.
    private static void ApplyVerdict(Batch batch, string id, string author)
    {
        if (batch.File.Scalar($"SELECT reward {LatestVerdict}", Convert.FromHexString(id), author) is double reward)
        {
            const string Statement =
                $"UPDATE copies SET reward = $2, pool = iif(pool > 1, pool, $3) WHERE id = $0 AND author = $1 AND {IsRun} RETURNING task_type";
            var pool = (int)StoredTrajectory.GetPool(new() { Reward = reward });
            batch.Changes.AddRange(batch.File.Query(Statement, row => (row.GetString(0), id, author), Convert.FromHexString(id), author, reward, pool));
        }
    }

    private static void Delete(Batch batch, string id)
    {
        const string Statement = "DELETE FROM copies WHERE id = $0 RETURNING task_type, author";
        batch.Changes.AddRange(batch.File.Query(Statement, row => (row.GetString(0), id, row.GetString(1)), Convert.FromHexString(id)));
    }

    private bool IsTrusted(string author) => _directory.IsTrusted(author, Audience.Public);

    private Task<IReadOnlyDictionary<string, Audience>> GetKnownAsync() =>
        _file.Database.ReadAsync<IReadOnlyDictionary<string, Audience>>(file =>
            file.Query("SELECT id, audience FROM copies WHERE audience NOTNULL", row => (ToId(row), new Audience(row.GetString(1)))).ToDictionary()
        );

    private async Task ApplyAsync(RecordChanges changes, CancellationToken cancellationToken)
    {
        // First, because an indexed record is not delivered again after a crash.
        var added = Read(changes.Added);
        await Task.WhenAll(changes.Removed.Select(id => _restorer.EraseIfRetractedAsync(id, _self))).ConfigureAwait(false);
        await Task.WhenAll(added.Where(copy => copy.Run.Author == _self).Select(copy => _restorer.RestoreAsync(copy.Record, copy.Run))).ConfigureAwait(false);
        var verdicts = ReadVerdicts(changes.Added);
        var ownRuns = added.Where(copy => copy.Run.Author == _self).Select(copy => copy.Run.Id);
        var ownVerdicts = verdicts.Where(verdict => verdict.Author == _self).Select(verdict => verdict.RunId);
        await Task.WhenAll(ownRuns.Union(ownVerdicts).Select(_restorer.RestoreVerdictAsync)).ConfigureAwait(false);
        await WriteAsync(batch =>
            {
                changes.Removed.Union(changes.Added.Select(record => record.Id)).ToList().ForEach(id => Delete(batch, id));
                added.ForEach(copy => Add(batch, copy.Record, copy.Run, isCached: false));
                verdicts.ForEach(verdict => Add(batch, verdict, isCached: false));
            })
            .ConfigureAwait(false);
    }

    private RunVerdict? FindVerdict(SignedEnvelope copy) => FindVerdict(copy.Id, AuthorIdCache.GetString(copy.Author));

    private RunVerdict? FindVerdict(string id, string author) => SignedVerdict.Read(Load(LatestVerdict, Convert.FromHexString(id), author))?.Content;

    private SignedEnvelope? Load(string source, params object[] values)
    {
        var query = $"SELECT id, (SELECT bytes FROM envelopes WHERE place = copies.place) {source}";
        return _file.Database.Read(file => file.Query(query, row => (Id: ToId(row), Bytes: row[1] as byte[]), values)) switch
        {
            [] => null,
            [(var id, { } cached), ..] => SignedEnvelope.OpenStored(cached, id),
            [var (id, _), ..] => _records.Find(id),
        };
    }

    private void Insert(Batch batch, SignedEnvelope record, Rank rank, bool isCached)
    {
        var author = AuthorIdCache.GetString(record.Author);
        batch.File.Execute(
            "INSERT INTO copies VALUES ($0, $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12)",
            Convert.FromHexString(record.Id),
            rank.TaskType,
            author,
            isCached ? null : record.Audience.Value,
            Convert.FromHexString(rank.Goal),
            Convert.FromHexString(rank.Shape),
            rank.Reward,
            (long)record.Time.WallMs,
            (long)record.Time.Counter,
            (int)rank.Pool,
            record.Bytes.Length,
            isCached ? batch.File.Scalar("INSERT INTO envelopes (bytes) VALUES ($0) RETURNING place", record.Bytes.ToArray()) : null,
            isCached && !IsTrusted(author) ? 1 : 0
        );
    }

    private void Add(Batch batch, SignedVerdict verdict, bool isCached)
    {
        Insert(batch, verdict.Record, new(verdict.Content.TaskType, verdict.RunId, verdict.RunId, verdict.Content.Reward, RunPool.Verdicts), isCached);
        ApplyVerdict(batch, verdict.RunId, verdict.Author);
    }

    private void Add(Batch batch, SignedEnvelope record, StoredTrajectory run, bool isCached)
    {
        Insert(batch, record, new(run.TaskType, run.Retracts ?? run.Goal, run.Shape, run.Reward, run.Pool), isCached);
        ApplyVerdict(batch, run.Id, run.Author);
        batch.Changes.AddRange(run.IsOutline && run.Author == _self ? [] : [(run.TaskType, run.Id, run.Author)]);
        PeerTelemetry.Runs.Add(run.Author != _self && run.Retracts is null ? 1 : 0);

        const string Retracted = $"SELECT 1 FROM copies WHERE id = $0 AND author = $1 AND audience IS NULL AND {IsRun}";
        if (run.Retracts is { } id && batch.File.Scalar(Retracted, Convert.FromHexString(id), run.Author) is not null)
        {
            Delete(batch, id);
            _file.Database.Erase();
        }
    }

    private async Task WriteAsync(Action<Batch> write)
    {
        List<(string TaskType, string Id, string Author)> changes = [];
        await _file.Database.WriteAsync(file => write(new Batch(file, changes))).ConfigureAwait(false);
        changes.ForEach(change => _file.Changes.Add(change.TaskType, change.Id, _directory.IsTrusted(change.Author)));
    }

    /// <summary>The columns by which a record is selected.</summary>
    private sealed record Rank(string TaskType, string Goal, string Shape, double Reward, RunPool Pool);

    /// <summary>A transaction, and the copies that it changes.</summary>
    private sealed record Batch(SqliteStatements File, List<(string TaskType, string Id, string Author)> Changes);
}
