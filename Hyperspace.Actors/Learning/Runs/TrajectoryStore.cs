using System.Collections.Concurrent;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The full content of a large run, stored under its hash.</summary>
/// <param name="Hash">The SHA-256 hash of <paramref name="Bytes"/>, as lowercase hex.</param>
/// <param name="Bytes">The serialized <c>Trajectory</c>, as its author created it.</param>
internal sealed record RunBody(string Hash, ReadOnlyMemory<byte> Bytes);

/// <summary>
/// The ids of the session and the learning context of a local run. They identify the playbook lessons and examples that the agent was given for the run. The
/// ids are not published, because callers choose them and other peers do not need them.
/// </summary>
/// <param name="ContextId">The id of the context that the run was recorded with, or null if there is none.</param>
/// <param name="SessionId">The id of the run's session, or null if there is none.</param>
internal sealed record RunOrigin(string? ContextId, SessionId? SessionId);

/// <summary>
/// A local run that is stored but not yet fully processed. Processing has two steps. First, the run's success or failure is attributed to the lessons and
/// examples that the agent was given. Second, the results of the run's tool calls are reported for use in ranking tools.
/// </summary>
/// <param name="Envelope">The signed run.</param>
/// <param name="Origin">The context and session that the run was recorded with.</param>
internal sealed record UnfinishedRun(SignedEnvelope Envelope, RunOrigin Origin);

/// <summary>The changes to the runs of one task type. Apply the removals first.</summary>
internal sealed record RunChanges(string TaskType, List<string> Removed, List<StoredTrajectory> Added);

/// <summary>
/// The view of the record store for runs, and the cache of other peers' public ones. Every read includes the writes that were acknowledged
/// before it. The file is rebuilt if it is lost. This type is thread-safe.
/// </summary>
internal sealed class TrajectoryStore : IDisposable
{
    // RunPool values as SQL literals, which match the partial index of retractions.
    private const string OutlinePool = "3";
    private const string RetractionPool = "4";

    private const string BodySlotPrefix = "body/";
    private const int DeletionsPerCommit = 1000;

    private readonly string _self;
    private readonly string _dataDirectory;
    private readonly RecordExchange _records;
    private readonly ExperienceLimits _limits;
    private readonly IPeerDirectory _directory;
    private readonly SqliteDatabase _database;
    private readonly RunRetention _retention;
    private readonly RecordFeed _feed;
    private readonly ConcurrentDictionary<string, (SignedEnvelope Record, PendingRun Run)> _unfinished = new();

    public TrajectoryStore(string dataDirectory, string self, RecordExchange records, ExperienceLimits limits, IPeerDirectory directory)
    {
        _self = self;
        _records = records;
        _limits = limits;
        _directory = directory;
        _retention = new RunRetention(limits, IsTrusted);
        _dataDirectory = dataDirectory;
        _database = new(Path.Combine(dataDirectory, ExperienceFile.FileName), ExperienceFile.Schema) { MaxIdleLogBytes = RunRetention.GetMaxLogBytes(limits) };
        _feed = records.Subscribe([EnvelopeTypes.Trajectory, EnvelopeTypes.PendingRun], ApplyAsync, GetKnownAsync);
    }

    /// <summary>Raised after runs have changed, before the write is acknowledged. Handlers must not block.</summary>
    public event Action<RunChanges>? Changed;

    /// <summary>The file, which also holds the <see cref="ContextLog"/>.</summary>
    public SqliteDatabase Database => _database;

    /// <inheritdoc cref="RecordFeed.WaitAsync"/>
    public Task<bool> WaitAsync() => _feed.WaitAsync();

    /// <summary>Stores and publishes a local run and its outline. The run counts as unfinished, even after a crash, until <see cref="FinishAsync"/>.</summary>
    public Task<Reply<Publication>> RecordAsync(LocalRun local, RunOrigin origin, Trajectory? outline)
    {
        var pending = new PendingRun
        {
            Id = local.Run.Id,
            TaskType = local.Run.TaskType,
            ContextId = origin.ContextId ?? "",
            SessionId = origin.SessionId?.Value ?? "",
        };
        SignedEnvelope?[] records =
        [
            _records.Sign(EnvelopeTypes.PendingRun, pending.ToByteArray(), Audience.Private),
            local.Envelope,
            local.Body is null ? null : _records.Sign(EnvelopeTypes.RunBody, local.Body.Bytes, Audience.Private, BodySlotPrefix + local.Run.Id),
            outline is null ? null : _records.Sign(EnvelopeTypes.Trajectory, outline.ToByteArray(), Audience.Public),
        ];
        return PublishAsync([.. records.OfType<SignedEnvelope>()]);
    }

    /// <summary>Deletes one of this peer's runs, here and at every peer that receives the retraction.</summary>
    public Task<Reply<Publication>> RetractAsync(SignedEnvelope run, string taskType)
    {
        var retraction = new Trajectory { TaskType = taskType, Retracts = ByteString.CopyFrom(Convert.FromHexString(run.Id)) };
        return PublishAsync([run.Audience.IsPublic ? _records.Sign(run.Type, retraction.ToByteArray(), run.Audience, run.Id) : _records.SignDeletion(run)]);
    }

    /// <summary>Records that a local run's outcome has been fully processed.</summary>
    public Task FinishAsync(string id) =>
        _unfinished.TryRemove(id, out var pending) ? Task.Run(() => _records.DiscardAsync([pending.Record.Id])) : Task.CompletedTask;

    /// <summary>Deletes the end users' runs up to a time that earlier versions stored here. Such runs now go to the <see cref="RunLog"/>.</summary>
    public async Task ExpireConversationsAsync(DateTimeOffset until)
    {
        // Only a run's text shows its kind, so the stored time prevents a second read of the runs that stay.
        const string Unchecked = """
            SELECT id FROM runs WHERE author = $0 AND audience NOTNULL AND wall_ms <= $1 AND wall_ms > coalesce((SELECT checked_ms FROM expiry), -1)
            """;
        var untilMs = until.ToUnixTimeMilliseconds();
        var isCurrent = await _feed.WaitAsync().ConfigureAwait(false);
        var ids = await _database.ReadAsync(file => file.Query(Unchecked, ExperienceFile.ToId, _self, untilMs)).ConfigureAwait(false);
        if (!isCurrent || ids.Count == 0)
        {
            return;
        }

        var expired = ids.Where(id => _records.Find(id)?.TryParse(Trajectory.Parser) is { IsConversation: true });
        foreach (var batch in expired.Chunk(DeletionsPerCommit))
        {
            await _records.DiscardAsync(batch).ConfigureAwait(false);
        }

        await _database.WriteAsync(file => file.Execute("INSERT OR REPLACE INTO expiry VALUES (1, $0)", untilMs)).ConfigureAwait(false);
    }

    /// <summary>Returns a task type's unfinished runs, oldest first.</summary>
    public async Task<IReadOnlyList<UnfinishedRun>> GetUnfinishedAsync(string taskType)
    {
        await _feed.WaitAsync().ConfigureAwait(false);
        var found = new List<UnfinishedRun>();
        foreach (var (_, run) in _unfinished.Values.Where(pending => pending.Run.TaskType == taskType).OrderBy(pending => pending.Record.Time))
        {
            if (_records.Find(run.Id) is { } envelope)
            {
                var origin = new RunOrigin(run.ContextId is "" ? null : run.ContextId, run.SessionId is "" ? null : new SessionId(run.SessionId));
                found.Add(new UnfinishedRun(envelope, origin));
            }
            else
            {
                await FinishAsync(run.Id).ConfigureAwait(false);
            }
        }

        return found;
    }

    /// <summary>Returns the task types that have unfinished runs.</summary>
    public Task<List<string>> GetUnfinishedTaskTypesAsync() => ReadAsync(_ => _unfinished.Values.Select(pending => pending.Run.TaskType).Distinct().ToList());

    /// <summary>Returns the task types that have runs other than outlines.</summary>
    public Task<List<string>> GetTaskTypesAsync() =>
        ReadAsync(file => file.Query($"SELECT DISTINCT task_type FROM runs WHERE pool < {OutlinePool}", row => row.GetString(0)));

    /// <summary>Returns how often this peer has attempted the recent goals of a task type.</summary>
    public Task<GoalAttempts> GetAttemptsAsync(string taskType) =>
        ReadAsync(file =>
            file.Query(
                    "SELECT goal, tries, successes FROM attempts WHERE task_type = $0 ORDER BY latest",
                    row => (Goal: row.GetString(0), Counts: new Attempts((uint)row.GetInt64(1), (uint)row.GetInt64(2))),
                    taskType
                )
                .Aggregate(GoalAttempts.Empty, (attempts, row) => attempts.With(row.Goal, row.Counts))
        );

    /// <summary>Loads the runs of a task type that <see cref="TrajectoryState"/> would select from all of them.</summary>
    public Task<IReadOnlyList<SignedEnvelope>> LoadAsync(string taskType, TrajectoryLimits limits) =>
        ReadAsync<IReadOnlyList<SignedEnvelope>>(file =>
            [.. file.SelectWorkingSet(taskType, limits, _self, _directory.IsTrusted).Select(id => Find(file, id)).OfType<SignedEnvelope>()]
        );

    /// <summary>Returns a run of any task type, or null.</summary>
    public Task<SignedEnvelope?> FindAsync(string id) => ReadAsync(file => Find(file, id));

    /// <summary>Returns the audience of a run of any task type, or null.</summary>
    public Task<Audience?> FindAudienceAsync(string id) => ReadAsync(file => Find(file, id)?.Audience);

    /// <summary>Returns the record that holds the full content of one of this peer's large runs, or null.</summary>
    public SignedEnvelope? FindOwnBody(string id) => _records.FindBySlot(BodySlotPrefix + id).FirstOrDefault(record => record.Audience.IsPrivate);

    /// <summary>Returns the full content of a large public run by its hash, or null.</summary>
    public Task<byte[]?> GetPublicBodyAsync(string hash) =>
        ReadAsync(file =>
            file.Query(
                    "SELECT id, bytes FROM runs LEFT JOIN bodies USING (place) WHERE body = $0",
                    row => row[1] as byte[] ?? FindOwnBody(ExperienceFile.ToId(row))?.Payload.ToArray(),
                    Convert.FromHexString(hash)
                )
                .Find(body => body is not null)
        );

    /// <summary>Caches the full content of a trusted peer's large run, and evicts that of the oldest runs.</summary>
    public Task CacheBodyAsync(RunBody body) =>
        _database.WriteAsync(file =>
        {
            const string Run = "SELECT place, $1 FROM runs WHERE body = $0 AND audience IS NULL AND NOT is_stranger LIMIT 1";
            const string Totals = "SELECT place, sum(length(bytes)) OVER (ORDER BY place DESC) AS total FROM bodies";
            file.Execute($"INSERT OR IGNORE INTO bodies {Run}", Convert.FromHexString(body.Hash), body.Bytes.ToArray());
            file.Execute($"DELETE FROM bodies WHERE place IN (SELECT place FROM ({Totals}) WHERE total > $0)", _limits.MaxBodyBytes);
        });

    /// <summary>Caches public runs. Invalid and retracted runs are skipped.</summary>
    public async Task CacheAsync(IReadOnlyList<SignedEnvelope> records)
    {
        const string IsKnown = $"SELECT 1 FROM runs WHERE id = $0 UNION ALL SELECT 1 FROM runs WHERE goal = $0 AND author = $1 AND pool = {RetractionPool}";
        var runs = records.Select(record => (Record: record, Run: StoredTrajectory.Read(record)!)).Where(entry => entry.Run is not null).ToList();

        // This peer's own retraction is new if the data directory was restored from an older backup.
        if (runs.FindAll(entry => entry.Run.Author == _self && entry.Run.Retracts is not null) is [_, ..] own)
        {
            await PublishAsync(own.ConvertAll(entry => entry.Record)).ConfigureAwait(false);
        }

        await WriteAsync(batch =>
            {
                foreach (var (record, run) in runs)
                {
                    if (batch.File.Scalar(IsKnown, Convert.FromHexString(run.Id), run.Author) is not null)
                    {
                        continue;
                    }

                    batch.Add(run, record, isStranger: !IsTrusted(run.Author));
                    _retention.EvictCached(batch.File, run, !IsTrusted(run.Author), batch.Delete);
                }
            })
            .ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _feed.Dispose();
        _database.Dispose();
    }

    private bool IsTrusted(string author) => _directory.IsTrusted(author, Audience.Public);

    private SignedEnvelope? Find(SqliteStatements file, string id) =>
        file.Query("SELECT bytes FROM runs LEFT JOIN envelopes USING (place) WHERE id = $0", row => row[0], Convert.FromHexString(id)) switch
        {
            [] => null,
            [byte[] cached] => SignedEnvelope.OpenStored(cached, id),
            _ => _records.Find(id),
        };

    private async Task<Reply<Publication>> PublishAsync(IReadOnlyList<SignedEnvelope> records)
    {
        var reply = await _records.PublishAsync(records).ConfigureAwait(false);
        await _feed.WaitAsync().ConfigureAwait(false);
        return reply;
    }

    private async Task<T> ReadAsync<T>(Func<SqliteStatements, T> query)
    {
        await _feed.WaitAsync().ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        return _database.Read(query);
    }

    private Task<IReadOnlyDictionary<string, Audience>> GetKnownAsync() =>
        _database.ReadAsync<IReadOnlyDictionary<string, Audience>>(file =>
            file.Query("SELECT id, audience FROM runs WHERE audience NOTNULL", row => (ExperienceFile.ToId(row), new Audience(row.GetString(1)))).ToDictionary()
        );

    private async Task ApplyAsync(RecordChanges changes, CancellationToken cancellationToken)
    {
        foreach (var record in changes.Added.Where(record => record is { Type: EnvelopeTypes.PendingRun, Audience.IsPrivate: true }))
        {
            var pending = PendingRun.Parser.ParseFrom(record.Payload.Span);
            _unfinished[pending.Id] = (record, pending);
        }

        // Bodies go before their index rows, so that a crash in between repeats the removal.
        var removed = changes.Removed.Except(changes.Added.Select(record => record.Id));
        await DiscardAsync(removed.Select(id => FindOwnBody(id)?.Id)).ConfigureAwait(false);
        var excess = new List<string>();
        await WriteAsync(batch => IndexRuns(batch, changes, excess)).ConfigureAwait(false);
        if (excess.Except(_unfinished.Keys).Any(id => _records.Find(id) is { } run && StoredTrajectory.Read(run) is { IsOutline: false }))
        {
            DataNotices.AddOnce(_dataDirectory, _retention.Notice);
        }

        await DiscardAsync(excess.Except(_unfinished.Keys)).ConfigureAwait(false);

        Task DiscardAsync(IEnumerable<string?> ids) => ids.OfType<string>().ToList() is [_, ..] some ? _records.DiscardAsync(some) : Task.CompletedTask;
    }

    /// <summary>Applies changes to the index, and adds the IDs of this peer's runs that exceed the retention limits to <paramref name="excess"/>.</summary>
    private void IndexRuns(Batch batch, RecordChanges changes, List<string> excess)
    {
        foreach (var id in changes.Removed.Union(changes.Added.Select(record => record.Id)))
        {
            batch.Delete(id);
        }

        foreach (var run in changes.Added.Select(StoredTrajectory.Read).OfType<StoredTrajectory>())
        {
            batch.Add(run, cached: null, isStranger: false);
            if (run.Author == _self)
            {
                excess.AddRange(_retention.SelectOwn(batch.File, run));
            }
        }
    }

    private async Task WriteAsync(Action<Batch> write)
    {
        var changes = new Dictionary<string, RunChanges>();
        await _database.WriteAsync(file => write(new Batch(this, file, changes))).ConfigureAwait(false);
        foreach (var change in changes.Values)
        {
            PeerTelemetry.Runs.Add(change.Added.Count);
            Changed?.Invoke(change);
        }
    }

    /// <summary>Changes runs in a transaction, and collects the changes by task type.</summary>
    private sealed record Batch(TrajectoryStore Store, SqliteStatements File, Dictionary<string, RunChanges> Changes)
    {
        public void Add(StoredTrajectory run, SignedEnvelope? cached, bool isStranger)
        {
            const string Retracted = $"SELECT 1 FROM runs WHERE id = $0 AND author = $1 AND audience IS NULL AND pool <> {RetractionPool}";
            File.AddRun(run, cached, isStranger);
            if (run.Retracts is { } id && File.Scalar(Retracted, Convert.FromHexString(id), run.Author) is not null)
            {
                Delete(id);
                Store._database.Erase();
            }
            else if (run.Retracts is null && !(run.IsOutline && run.Author == Store._self))
            {
                GetChanges(run.TaskType).Added.Add(run);
            }

            if (run.Author == Store._self && run.Tries > 0)
            {
                File.AddAttempt(run);
            }
        }

        public void Delete(string id)
        {
            if (File.Scalar("DELETE FROM runs WHERE id = $0 RETURNING task_type", Convert.FromHexString(id)) is string taskType)
            {
                GetChanges(taskType).Added.RemoveAll(run => run.Id == id);
                GetChanges(taskType).Removed.Add(id);
            }
        }

        private RunChanges GetChanges(string taskType)
        {
            if (!Changes.TryGetValue(taskType, out var changes))
            {
                changes = new RunChanges(taskType, [], []);
                Changes.Add(taskType, changes);
            }

            return changes;
        }
    }
}
