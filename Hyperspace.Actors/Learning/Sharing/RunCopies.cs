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
    // RunPool.Retractions as a literal, which matches the partial index.
    private const string IsRetraction = "pool = 4";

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
        _feed = records.Subscribe([EnvelopeTypes.Trajectory], ApplyAsync, GetKnownAsync);
    }

    /// <summary>Returns the ID in the first column of a row.</summary>
    public static string ToId(SqliteDataReader row) => Convert.ToHexStringLower(row.GetFieldValue<byte[]>(0));

    /// <inheritdoc cref="RecordFeed.WaitAsync"/>
    public Task<bool> WaitAsync() => _feed.WaitAsync();

    /// <summary>Returns the copy or outline with an ID, or null.</summary>
    public SignedEnvelope? Find(string id)
    {
        const string Query = $"SELECT bytes FROM copies LEFT JOIN envelopes USING (place) WHERE id = $0 AND NOT {IsRetraction}";
        var rows = TrajectoryRules.IsTrajectoryId(id) ? _file.Database.Read(file => file.Query(Query, row => row[0], Convert.FromHexString(id))) : [];
        return rows switch
        {
            [] => null,
            [byte[] cached] => SignedEnvelope.OpenStored(cached, id),
            _ => _records.Find(id),
        };
    }

    /// <summary>Returns another peer's run, with the reward from <see cref="RateAsync"/> if it has one, or null.</summary>
    public StoredTrajectory? FindReceived(string id)
    {
        if (Find(id) is not { } copy || StoredTrajectory.Read(copy) is not { } run || run.Author == _self)
        {
            return null;
        }

        var rated = _file.Database.Read(file => file.Scalar("SELECT reward FROM copies WHERE id = $0", Convert.FromHexString(id)));
        return rated is double reward && reward != run.Reward ? new(id, run.Author, run.Audience, run.Time, new(run.Parse()) { Reward = reward }) : run;
    }

    /// <summary>Applies a local reviewer's reward to a member's copy, because that member may be offline and retract it only later.</summary>
    public Task RateAsync(string id, double reward) =>
        WriteAsync(batch =>
        {
            const string Statement = "UPDATE copies SET reward = $1 WHERE id = $0 RETURNING task_type, author";
            batch.Changes.AddRange(batch.File.Query(Statement, row => (row.GetString(0), id, row.GetString(1)), Convert.FromHexString(id), reward));
        });

    /// <summary>Returns other peers' copies of one task type or of all, newest first. They are read as the result is enumerated.</summary>
    public IEnumerable<CopyHeader> List(string? taskType)
    {
        const int PageSize = 4_096;
        var query = $"""
            SELECT id, task_type, author, coalesce(audience, ''), reward, wall_ms, pool = {(int)RunPool.Outlines} FROM copies
            WHERE {(taskType is null ? "$0 IS NULL" : "task_type = $0")} AND author <> $1 AND NOT {IsRetraction}
            ORDER BY wall_ms DESC, counter DESC LIMIT {PageSize} OFFSET $2
            """;
        var pages = Enumerable
            .InfiniteSequence(0, PageSize)
            .Select(offset => _file.Database.Read(file => file.Query(query, ToHeader, taskType, _self, offset)));
        return pages.TakeWhile(page => page.Count > 0).SelectMany(page => page);

        static CopyHeader ToHeader(SqliteDataReader row) =>
            new(ToId(row), row.GetString(1), row.GetString(2), new(row.GetString(3)), row.GetDouble(4), row.GetInt64(5), row.GetBoolean(6));
    }

    /// <summary>Returns each task type and audience that has whole runs of circle members or trusted peers.</summary>
    public IEnumerable<PlaybookKey> ListTaskTypes()
    {
        const string Query = "SELECT DISTINCT task_type, coalesce(audience, ''), author FROM copies WHERE pool < $0";
        var rows = _file.Database.Read(file =>
            file.Query(Query, row => (Key: new PlaybookKey(row.GetString(0), new(row.GetString(1))), Author: row.GetString(2)), (int)RunPool.Outlines)
        );
        return rows.Where(row => _directory.IsTrusted(row.Author, row.Key.Audience)).Select(row => row.Key);
    }

    /// <summary>Returns the IDs of other peers' copies that <see cref="ExampleSelection"/> selects. Strangers compete only with each other.</summary>
    public List<string> SelectExamples(string taskType, ExampleLimits limits) =>
        _file.Database.Read(file =>
        {
            const string Candidates = $"""
                SELECT *, author IN (SELECT value FROM json_each($2)) AS standing FROM copies WHERE task_type = $0 AND author <> $1 AND NOT {IsRetraction}
                """;
            var authors = file.Query("SELECT DISTINCT author FROM copies WHERE task_type = $0", row => row.GetString(0), taskType);
            return file.Query(
                ExampleSelection.GetQuery(Candidates, limits),
                ToId,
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

        // This peer's own record is new if the data directory was restored from an older backup.
        foreach (var (record, _) in isOwn[true].Where(copy => _records.Find(copy.Run.Id) is null))
        {
            await _records.PublishAsync(record).ConfigureAwait(false);
        }

        await WriteAsync(batch =>
            {
                foreach (
                    var (record, run) in isOwn[false].Where(copy => batch.File.Scalar(IsKnown, Convert.FromHexString(copy.Run.Id), copy.Run.Author) is null)
                )
                {
                    Add(batch, record, run, isCached: true);
                    _retention.Evict(batch.File, run, !IsTrusted(run.Author), id => Delete(batch, id));
                }
            })
            .ConfigureAwait(false);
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
        await WriteAsync(batch =>
            {
                changes.Removed.Union(changes.Added.Select(record => record.Id)).ToList().ForEach(id => Delete(batch, id));
                added.ForEach(copy => Add(batch, copy.Record, copy.Run, isCached: false));
            })
            .ConfigureAwait(false);
    }

    private void Add(Batch batch, SignedEnvelope record, StoredTrajectory run, bool isCached)
    {
        batch.File.Execute(
            "INSERT INTO copies VALUES ($0, $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12)",
            Convert.FromHexString(run.Id),
            run.TaskType,
            run.Author,
            isCached ? null : run.Audience.Value,
            Convert.FromHexString(run.Retracts ?? run.Goal),
            Convert.FromHexString(run.Shape),
            run.Reward,
            (long)run.Time.WallMs,
            (long)run.Time.Counter,
            (int)run.Pool,
            record.Bytes.Length,
            isCached ? batch.File.Scalar("INSERT INTO envelopes (bytes) VALUES ($0) RETURNING place", record.Bytes.ToArray()) : null,
            isCached && !IsTrusted(run.Author) ? 1 : 0
        );
        batch.Changes.AddRange(run.IsOutline && run.Author == _self ? [] : [(run.TaskType, run.Id, run.Author)]);
        PeerTelemetry.Runs.Add(run.Author != _self && run.Retracts is null ? 1 : 0);

        const string Retracted = $"SELECT 1 FROM copies WHERE id = $0 AND author = $1 AND audience IS NULL AND NOT {IsRetraction}";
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

    /// <summary>A transaction, and the copies that it changes.</summary>
    private sealed record Batch(SqliteStatements File, List<(string TaskType, string Id, string Author)> Changes);
}
