using System.Threading.Channels;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Actors.Telemetry;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// An <see cref="ITrajectoryStore"/> backed by an SQLite file. A single writer commits queued writes in batches, and a limited number of readers run
/// concurrently.
/// </summary>
internal sealed class TrajectoryStore : ITrajectoryStore
{
    private const int MaxQueuedWrites = 8_192;
    private const long MaxQueuedBytes = 64L << 20;
    private const int MaxBatchSize = 1_024;
    private const int MaxReaders = 4;

    private readonly Channel<PendingWrite> _writes = Channel.CreateBounded<PendingWrite>(new BoundedChannelOptions(MaxQueuedWrites) { SingleReader = true });
    private readonly SemaphoreSlim _readers = new(MaxReaders);
    private readonly string _path;
    private readonly Func<string, bool>? _isTrusted;
    private readonly ILogger _log;
    private readonly Func<TrajectoryStoreWriter> _openWriter;
    private readonly Task _writeLoop;
    private readonly StoreOutboxWriter? _mirror;

    // Null after a failed rollback. The next batch opens a new writer.
    private volatile TrajectoryStoreWriter? _writer;

    private long _queuedBytes;

    /// <summary>Opens or creates the file in the data directory.</summary>
    /// <param name="dataDirectory">The directory that contains the file.</param>
    /// <param name="self">This peer's id.</param>
    /// <param name="limits">The storage limits.</param>
    /// <param name="log">The logger for write failures.</param>
    /// <param name="isTrusted">A predicate that returns whether an author is currently trusted, or null to treat all authors equally.</param>
    /// <param name="createMirror">
    /// A factory for the writer that mirrors <see cref="ExperienceFile.Shared"/> to the database, or null if the peer has only the local file.
    /// </param>
    /// <param name="isStranger">A predicate that returns whether an author's public runs count toward the strangers' quota, or null for no quota.</param>
    public TrajectoryStore(
        string dataDirectory,
        string self,
        ExperienceLimits limits,
        ILogger log,
        Func<string, bool>? isTrusted = null,
        Func<StoreOutboxWriter>? createMirror = null,
        Func<string, bool>? isStranger = null
    )
    {
        _path = Path.Combine(dataDirectory, ExperienceFile.FileName);
        _isTrusted = isTrusted;
        _log = log;
        ExperienceFile.EnsureCreated(_path);
        _mirror = createMirror?.Invoke();
        _openWriter = () =>
        {
            var file = ExperienceFile.OpenWrite(_path);
            _mirror?.CaptureChanges(file);
            return new TrajectoryStoreWriter(file, self, limits, isTrusted, isStranger);
        };
        _writer = _openWriter();
        _writeLoop = Task.Factory.StartNew(RunWriteLoop, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private sealed record PendingWrite(int Bytes, Func<TrajectoryStoreWriter, bool> Execute, TaskCompletionSource<RunWriteResult> Completion);

    public Task<RunWriteResult> AddAsync(string taskType, SignedEnvelope envelope, StoredTrajectory run, RunBody? body = null) =>
        EnqueueAsync(envelope.Bytes.Length + (body?.Bytes.Length ?? 0), writer => writer.Add(taskType, envelope, run, body));

    public async Task<RunWriteResult> RecordAsync(string taskType, SignedEnvelope envelope, StoredTrajectory run, RunOrigin origin, RunBody? body)
    {
        var outcome = await EnqueueAsync(envelope.Bytes.Length + (body?.Bytes.Length ?? 0), writer => writer.Record(taskType, envelope, run, origin, body))
            .ConfigureAwait(false);
        if (outcome is not (RunWriteResult.Stored or RunWriteResult.AlreadyExists) || _mirror is null)
        {
            return outcome;
        }

        try
        {
            // Save even if the run already exists, because the first attempt to save it may have failed.
            await _mirror.FlushAsync().ConfigureAwait(false);
            return outcome;
        }
        catch (DatabaseException e)
        {
            _log.LogError("Failed to save a recorded run to the database. The run may be lost if this process crashes: {Reason}", e.Message);
            return RunWriteResult.Failed;
        }
    }

    public Task<RunWriteResult> FinishAsync(string taskType, string id) => EnqueueAsync(0, writer => writer.Finish(taskType, id));

    public Task<IReadOnlyList<UnfinishedRun>> GetUnfinishedAsync(string taskType) =>
        ReadAsync<IReadOnlyList<UnfinishedRun>>(file =>
        {
            using var command = file.Command(
                $"""
                SELECT id, bytes, {ExperienceFile.IsPublic}, context, session FROM unfinished JOIN runs USING (task_type, id) JOIN envelopes USING (place)
                WHERE task_type = (SELECT number FROM task_types WHERE name = $type) ORDER BY unfinished.number
                """,
                ("$type", taskType)
            );
            using var rows = command.ExecuteReader();
            var found = new List<UnfinishedRun>();
            while (rows.Read())
            {
                found.Add(
                    new UnfinishedRun(
                        ReadEnvelope(rows),
                        new RunOrigin(rows.IsDBNull(3) ? null : rows.GetString(3), rows.IsDBNull(4) ? null : new SessionId(rows.GetString(4)))
                    )
                );
            }

            return found;
        });

    public Task<IReadOnlyList<string>> GetUnfinishedTaskTypesAsync() =>
        ReadAsync<IReadOnlyList<string>>(file =>
        {
            using var command = file.Command("SELECT name FROM task_types WHERE number IN (SELECT task_type FROM unfinished) ORDER BY name");
            using var rows = command.ExecuteReader();
            var names = new List<string>();
            while (rows.Read())
            {
                names.Add(rows.GetString(0));
            }

            return names;
        });

    public Task<GoalAttempts> GetAttemptsAsync(string taskType) =>
        ReadAsync(file =>
        {
            using var command = file.Command(
                """
                SELECT goal, tries, successes FROM (
                  SELECT * FROM attempts WHERE task_type = (SELECT number FROM task_types WHERE name = $type) ORDER BY latest DESC, goal LIMIT $most)
                ORDER BY latest, goal DESC
                """,
                ("$type", taskType),
                ("$most", GoalAttempts.MaxGoals)
            );
            using var rows = command.ExecuteReader();
            var attempts = GoalAttempts.Empty;
            while (rows.Read())
            {
                attempts = attempts.With(Convert.ToHexStringLower((byte[])rows.GetValue(0)), new Attempts((uint)rows.GetInt64(1), (uint)rows.GetInt64(2)));
            }

            return attempts;
        });

    public async Task<bool> AddBodyAsync(RunBody body) =>
        await EnqueueAsync(body.Bytes.Length, writer => writer.AddBody(body)).ConfigureAwait(false) == RunWriteResult.Stored;

    public Task<IReadOnlyList<SignedEnvelope>> LoadAsync(string taskType, TrajectoryLimits limits) =>
        ReadAsync(file =>
        {
            if (FindTaskTypeNumber(file, taskType) is not { } number)
            {
                return [];
            }

            // Reproduces the fair-share ranking of TrajectoryState in SQL, without reading the envelopes.
            using var command = file.Command(
                $"""
                WITH mine AS (
                    SELECT *, size > $small AS large, iif(own, 2, author IN (SELECT value FROM json_each($proven))) AS standing
                    FROM runs WHERE task_type = $type AND pool <> {(int)RunPool.Retractions} AND NOT (own AND pool = {(int)RunPool.Outlines})),
                  shapes AS (
                    SELECT *, row_number() OVER (PARTITION BY standing, pool, large, author, goal, shape
                        ORDER BY {ExperienceFile.BestFirstOrderBy}) AS shape_turn
                    FROM mine),
                  goals AS (
                    SELECT *, row_number() OVER (
                      PARTITION BY standing, pool, large, author, goal ORDER BY shape_turn, {ExperienceFile.BestFirstOrderBy}) AS goal_turn
                    FROM shapes),
                  authors AS (
                    SELECT *, row_number() OVER (
                      PARTITION BY standing, pool, large, author ORDER BY goal_turn, shape_turn, {ExperienceFile.BestFirstOrderBy}) AS author_turn
                    FROM goals WHERE goal_turn <= $perGoal),
                  pools AS (
                    SELECT id, place, pool, large, row_number() OVER (
                      PARTITION BY standing, pool, large ORDER BY author_turn, goal_turn, shape_turn, {ExperienceFile.BestFirstOrderBy}) AS turn
                    FROM authors)
                SELECT id, bytes, {ExperienceFile.IsPublic} FROM pools JOIN envelopes USING (place)
                WHERE turn <= CASE pool WHEN {(int)RunPool.Runs} THEN iif(large, $largeRuns, $runs) WHEN {(int)
                    RunPool.Failures} THEN iif(large, $largeFailures, $failures) ELSE iif(large, $largeRepairs, $repairs) END
                """,
                ("$type", number),
                ("$proven", ExperienceFile.GetTrustedAuthorsJson(file, null, number, _isTrusted)),
                ("$small", limits.MaxSmallEnvelopeBytes),
                ("$perGoal", limits.MaxPerGoal),
                ("$runs", limits.MaxRuns),
                ("$failures", limits.MaxFailures),
                ("$repairs", limits.MaxRepairs),
                ("$largeRuns", limits.MaxLargeRuns),
                ("$largeFailures", limits.MaxLargeFailures),
                ("$largeRepairs", limits.MaxLargeRepairs)
            );
            return ReadEnvelopes(command);
        });

    public Task<IReadOnlyDictionary<string, long>> GetChecksumsAsync(string? taskType, Func<string, bool> isSelected) =>
        ReadAsync<IReadOnlyDictionary<string, long>>(file =>
        {
            using var command = file.Command(
                $"""
                SELECT task_types.name, authors.name, checksum FROM (
                  SELECT task_type, author, sum(1 + (wall_ms + counter) % 1000000007) AS checksum FROM runs
                  WHERE pool <> {(int)RunPool.Outlines} {(taskType is null ? "" : "AND task_type = (SELECT number FROM task_types WHERE name = $type)")}
                  GROUP BY task_type, author)
                JOIN task_types ON task_types.number = task_type JOIN authors ON authors.number = author
                """,
                ("$type", taskType ?? "")
            );
            using var rows = command.ExecuteReader();
            var checksums = new Dictionary<string, long>(StringComparer.Ordinal);
            while (rows.Read())
            {
                if (isSelected(rows.GetString(1)))
                {
                    checksums[rows.GetString(0)] = checksums.GetValueOrDefault(rows.GetString(0)) + rows.GetInt64(2);
                }
            }

            return checksums;
        });

    public Task<IReadOnlyList<SignedEnvelope>> GetOwnPublicAsync(string taskType, int count) =>
        ReadAsync(file =>
        {
            using var command = file.Command(
                $"""
                SELECT id, bytes, 1 FROM (
                  SELECT id, place FROM runs WHERE task_type = (SELECT number FROM task_types WHERE name = $type) AND own = 1 AND {ExperienceFile.IsPublic}
                  ORDER BY wall_ms DESC, counter DESC LIMIT $count)
                JOIN envelopes USING (place)
                """,
                ("$type", taskType),
                ("$count", count)
            );
            return ReadEnvelopes(command);
        });

    public Task<SignedEnvelope?> FindAsync(string taskType, string id) =>
        ReadAsync(file =>
        {
            using var command = file.Command(
                $"""
                SELECT id, bytes, {ExperienceFile.IsPublic} FROM runs JOIN envelopes USING (place)
                WHERE task_type = (SELECT number FROM task_types WHERE name = $type) AND id = $id
                """,
                ("$type", taskType),
                ("$id", Convert.FromHexString(id))
            );
            return ReadEnvelopes(command) is [var run] ? run : null;
        });

    public Task<Audience?> FindAudienceAsync(string id) =>
        ReadAsync(file =>
        {
            using var command = file.Command(
                $"""
                SELECT id, bytes, {ExperienceFile.IsPublic} FROM runs JOIN envelopes USING (place)
                WHERE task_type IN (SELECT number FROM task_types) AND id = $id
                """,
                ("$id", Convert.FromHexString(id))
            );
            return ReadEnvelopes(command) is [var run, ..] ? run.Audience : null;
        });

    public Task<ReadOnlyMemory<byte>?> GetBodyAsync(string hash, bool isPublicOnly = false) =>
        ReadAsync<ReadOnlyMemory<byte>?>(file =>
        {
            using var command = file.Command(
                $"""
                SELECT bytes FROM bodies WHERE hash = $hash
                  AND (NOT $publicOnly OR EXISTS (SELECT 1 FROM runs WHERE body = $hash AND runs.own = bodies.own AND {ExperienceFile.IsPublic}))
                """,
                ("$hash", Convert.FromHexString(hash)),
                ("$publicOnly", isPublicOnly)
            );
            return command.ExecuteScalar() is byte[] bytes ? bytes : default(ReadOnlyMemory<byte>?);
        });

    public async ValueTask DisposeAsync()
    {
        if (_writes.Writer.TryComplete())
        {
            await DiskWork.RunAsync(_writeLoop.GetAwaiter().GetResult).ConfigureAwait(false);
            _writer?.Dispose();
            _mirror?.Dispose();
            ExperienceFile.ClearConnectionPool(_path);
            _readers.Dispose();
        }
    }

    private static long? FindTaskTypeNumber(SqliteConnection file, string taskType)
    {
        using var number = file.Command("SELECT number FROM task_types WHERE name = $type", ("$type", taskType));
        return number.ExecuteScalar() as long?;
    }

    private static IReadOnlyList<SignedEnvelope> ReadEnvelopes(SqliteCommand command)
    {
        var found = new List<SignedEnvelope>();
        using var rows = command.ExecuteReader();
        while (rows.Read())
        {
            found.Add(ReadEnvelope(rows));
        }

        return found;
    }

    /// <summary>Reads the envelope from a row with the columns id, bytes and <see cref="ExperienceFile.IsPublic"/>.</summary>
    private static SignedEnvelope ReadEnvelope(SqliteDataReader row)
    {
        var envelope = SignedEnvelope.OpenStored((byte[])row.GetValue(1), Convert.ToHexStringLower((byte[])row.GetValue(0)))
            ?? throw new InvalidDataException(
                $"{ExperienceFile.FileName} is corrupt: the content of a stored record does not match the record's id. "
                    + $"Restore the data directory from a backup."
            );

        // Runs from before audiences existed were signed as public, but their authors never chose that.
        return envelope.Audience.IsPublic && !row.GetBoolean(2) ? envelope with { Audience = Audience.Private } : envelope;
    }

    private Task<RunWriteResult> EnqueueAsync(int bytes, Func<TrajectoryStoreWriter, bool> write)
    {
        var pending = new PendingWrite(bytes, write, new TaskCompletionSource<RunWriteResult>(TaskCreationOptions.RunContinuationsAsynchronously));
        DiskWork.Begin();
        if (Interlocked.Add(ref _queuedBytes, bytes) <= MaxQueuedBytes && _writes.Writer.TryWrite(pending))
        {
            return pending.Completion.Task;
        }

        DiskWork.End();
        Interlocked.Add(ref _queuedBytes, -bytes);
        return Task.FromResult(RunWriteResult.Busy);
    }

    private async Task<T> ReadAsync<T>(Func<SqliteConnection, T> read)
    {
        await _readers.WaitAsync().ConfigureAwait(false);
        try
        {
            return await Task.Run(() =>
                {
                    using var file = ExperienceFile.OpenRead(_path);
                    return read(file);
                })
                .ConfigureAwait(false);
        }
        finally
        {
            _readers.Release();
        }
    }

    private void RunWriteLoop()
    {
        var batch = new List<(PendingWrite Write, RunWriteResult Outcome)>(MaxBatchSize);
        while (_writes.Reader.WaitToReadAsync().AsTask().GetAwaiter().GetResult())
        {
            batch.Clear();
            while (batch.Count < MaxBatchSize && _writes.Reader.TryRead(out var write))
            {
                batch.Add((write, RunWriteResult.Failed));
                Interlocked.Add(ref _queuedBytes, -write.Bytes);
            }

            try
            {
                var writer = _writer ??= _openWriter();
                writer.Begin();
                for (var i = 0; i < batch.Count; i++)
                {
                    batch[i] = (batch[i].Write, batch[i].Write.Execute(writer) ? RunWriteResult.Stored : RunWriteResult.AlreadyExists);
                }

                writer.Commit();
                PeerTelemetry.Runs.Add(batch.Count(one => one is { Outcome: RunWriteResult.Stored, Write.Bytes: > 0 }));
                batch.ForEach(one => one.Write.Completion.SetResult(one.Outcome));
                writer.TruncateLogIfDue();
            }
            catch (Exception e)
            {
                // On any failure, complete the waiting callers before anything else can fail, then continue with the next batch.
                batch.ForEach(one => one.Write.Completion.TrySetResult(RunWriteResult.Failed));
                _log.LogError(
                    e,
                    "Write to {File} failed for {Count} runs. Check the disk that holds the data directory.",
                    ExperienceFile.FileName,
                    batch.Count
                );
                RollBack();
            }

            DiskWork.End(batch.Count);
        }
    }

    private void RollBack()
    {
        try
        {
            _writer?.RollBack();
        }
        catch (Exception e)
        {
            // The connection is in an unknown state, and closing it could fail in the same way.
            _log.LogError(e, "Transaction rollback failed for {File}. The file will be reopened.", ExperienceFile.FileName);
            _writer = null;
        }
    }
}
