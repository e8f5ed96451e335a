using System.Threading.Channels;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Actors.Replication;
using Hyperspace.Actors.Telemetry;
using Hyperspace.Contracts.State;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// An <see cref="IExperienceStore"/> backed by an SQLite file. A single writer commits queued writes in batches, and a limited number of readers run
/// concurrently.
/// </summary>
internal sealed class ExperienceStore : IExperienceStore
{
    private const int MaxWaiting = 8_192;
    private const long MaxWaitingBytes = 64L << 20;
    private const int MaxBatch = 1_024;
    private const int MaxReaders = 4;

    private readonly Channel<Write> _writes = Channel.CreateBounded<Write>(new BoundedChannelOptions(MaxWaiting) { SingleReader = true });
    private readonly SemaphoreSlim _readers = new(MaxReaders);
    private readonly string _path;
    private readonly int _recordsPerAuthor;
    private readonly Func<string, bool>? _isProven;
    private readonly ILogger _log;
    private readonly Func<ExperienceWriter> _open;
    private readonly Task _writing;
    private readonly RowWriter? _shared;

    // Null after a failed rollback. The next batch opens a new writer.
    private volatile ExperienceWriter? _writer;

    private long _waitingBytes;

    /// <summary>Opens or creates the file in the data directory.</summary>
    /// <param name="dataDirectory">The directory that contains the file.</param>
    /// <param name="self">This peer's id.</param>
    /// <param name="limits">The storage limits.</param>
    /// <param name="log">The logger for write failures.</param>
    /// <param name="isProven">A predicate that returns whether an author is currently trusted, or null to treat all authors equally.</param>
    /// <param name="share">
    /// A factory for the writer that mirrors <see cref="ExperienceFile.Shared"/> to the database, or null if the peer has only the local file.
    /// </param>
    public ExperienceStore(
        string dataDirectory,
        string self,
        ExperienceLimits limits,
        ILogger log,
        Func<string, bool>? isProven = null,
        Func<RowWriter>? share = null
    )
    {
        _path = Path.Combine(dataDirectory, ExperienceFile.FileName);
        _recordsPerAuthor = limits.MaxRecordsPerAuthor;
        _isProven = isProven;
        _log = log;
        ExperienceFile.Prepare(_path);
        _shared = share?.Invoke();
        _open = () =>
        {
            var file = ExperienceFile.OpenToWrite(_path);
            _shared?.Capture(file);
            return new ExperienceWriter(file, self, limits, isProven);
        };
        _writer = _open();
        _shared?.ReplayLateRecords(Replay);
        _writing = Task.Factory.StartNew(WriteAll, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private sealed record Write(int Bytes, Func<ExperienceWriter, bool> Do, TaskCompletionSource<KeepOutcome> Done);

    public Task<KeepOutcome> KeepAsync(string taskType, SignedEnvelope envelope, KeptTrajectory run, RunBody? body = null) =>
        EnqueueAsync(envelope.Bytes.Length + (body?.Bytes.Length ?? 0), writer => writer.Add(taskType, envelope, run, body));

    public async Task<KeepOutcome> RecordAsync(string taskType, SignedEnvelope envelope, KeptTrajectory run, RunOrigin origin, RunBody? body)
    {
        var outcome = await EnqueueAsync(envelope.Bytes.Length + (body?.Bytes.Length ?? 0), writer => writer.Record(taskType, envelope, run, origin, body))
            .ConfigureAwait(false);
        if (outcome is not (KeepOutcome.Kept or KeepOutcome.Known) || _shared is null)
        {
            return outcome;
        }

        try
        {
            // Save even if the run already exists, because the first attempt to save it may have failed.
            await _shared.SaveAsync().ConfigureAwait(false);
            return outcome;
        }
        catch (DatabaseException e)
        {
            _log.LogError("Failed to save a recorded run to the database. The run may be lost if this process crashes: {Reason}", e.Message);
            return KeepOutcome.Failed;
        }
    }

    public Task<KeepOutcome> FinishAsync(string taskType, string id) => EnqueueAsync(0, writer => writer.Finish(taskType, id));

    public Task<IReadOnlyList<UnfinishedRun>> UnfinishedAsync(string taskType) =>
        ReadAsync<IReadOnlyList<UnfinishedRun>>(file =>
        {
            using var command = file.Command(
                """
                SELECT id, bytes, context, session FROM unfinished JOIN runs USING (task_type, id) JOIN envelopes USING (place)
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
                        Envelope(rows),
                        new RunOrigin(rows.IsDBNull(2) ? null : rows.GetString(2), rows.IsDBNull(3) ? null : new SessionId(rows.GetString(3)))
                    )
                );
            }

            return found;
        });

    public Task<IReadOnlyList<string>> UnfinishedTaskTypesAsync() =>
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

    public Task<GoalAttempts> AttemptsAsync(string taskType) =>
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
            var attempts = GoalAttempts.None;
            while (rows.Read())
            {
                attempts = attempts.With(Convert.ToHexStringLower((byte[])rows.GetValue(0)), new Attempts((uint)rows.GetInt64(1), (uint)rows.GetInt64(2)));
            }

            return attempts;
        });

    public async Task<bool> KeepBodyAsync(RunBody body) =>
        await EnqueueAsync(body.Bytes.Length, writer => writer.AddBody(body)).ConfigureAwait(false) == KeepOutcome.Kept;

    public Task<IReadOnlyList<SignedEnvelope>> LoadAsync(string taskType, TrajectoryLimits limits) =>
        ReadAsync(file =>
        {
            if (NumberOf(file, taskType) is not { } number)
            {
                return [];
            }

            // Reproduces the fair-share ranking of TrajectoryState in SQL, without reading the envelopes.
            using var command = file.Command(
                $"""
                WITH mine AS (
                    SELECT *, size > $small AS large, iif(own, 2, author IN (SELECT value FROM json_each($proven))) AS standing
                    FROM runs WHERE task_type = $type),
                  shapes AS (
                    SELECT *, row_number() OVER (PARTITION BY standing, pool, large, author, goal, shape ORDER BY {ExperienceFile.BestFirst}) AS shape_turn
                    FROM mine),
                  goals AS (
                    SELECT *, row_number() OVER (
                      PARTITION BY standing, pool, large, author, goal ORDER BY shape_turn, {ExperienceFile.BestFirst}) AS goal_turn
                    FROM shapes),
                  authors AS (
                    SELECT *, row_number() OVER (
                      PARTITION BY standing, pool, large, author ORDER BY goal_turn, shape_turn, {ExperienceFile.BestFirst}) AS author_turn
                    FROM goals WHERE goal_turn <= $perGoal),
                  pools AS (
                    SELECT id, place, pool, large, row_number() OVER (
                      PARTITION BY standing, pool, large ORDER BY author_turn, goal_turn, shape_turn, {ExperienceFile.BestFirst}) AS turn
                    FROM authors)
                SELECT id, bytes FROM pools JOIN envelopes USING (place)
                WHERE turn <= CASE pool WHEN {(int)RunPool.Runs} THEN iif(large, $largeRuns, $runs) WHEN {(int)
                    RunPool.Failures} THEN iif(large, $largeFailures, $failures) ELSE iif(large, $largeRepairs, $repairs) END
                """,
                ("$type", number),
                ("$proven", ExperienceFile.Proven(file, null, number, _isProven)),
                ("$small", limits.SmallBytes),
                ("$perGoal", limits.PerGoal),
                ("$runs", limits.Runs),
                ("$failures", limits.Failures),
                ("$repairs", limits.Repairs),
                ("$largeRuns", limits.LargeRuns),
                ("$largeFailures", limits.LargeFailures),
                ("$largeRepairs", limits.LargeRepairs)
            );
            return Envelopes(command);
        });

    public Task<RunIds> IdsAsync(string taskType) =>
        ReadAsync(file =>
        {
            using var named = file.Command(
                $"""
                WITH mine AS (SELECT number FROM task_types WHERE name = $type)
                SELECT id FROM runs WHERE task_type = (SELECT number FROM mine) AND (own = 0 OR id NOT IN (
                  SELECT id FROM runs WHERE task_type = (SELECT number FROM mine) AND own = 1 ORDER BY {ExperienceFile.BestFirst} LIMIT -1 OFFSET $perAuthor))
                ORDER BY id
                """,
                ("$type", taskType),
                ("$perAuthor", _recordsPerAuthor)
            );
            using var own = file.Command(
                "SELECT id FROM runs WHERE task_type = (SELECT number FROM task_types WHERE name = $type) AND own = 1 ORDER BY id",
                ("$type", taskType)
            );
            var ids = Ids(named);
            var held = ids.With(Ids(own));

            // Read the evicted ids last, so that a run that is evicted concurrently appears in at least one of the two sets.
            return new RunIds(ids, NumberOf(file, taskType) is { } type ? held.With(_writer?.Evicted(type) ?? IdSet.Empty) : held);
        });

    public Task<(IReadOnlyList<SignedEnvelope> Found, int LookedFor)> FindAsync(string taskType, IReadOnlyList<byte[]> ids, int maxBytes) =>
        ReadAsync(file =>
        {
            using var command = file.Command(
                "SELECT id, bytes FROM runs JOIN envelopes USING (place) WHERE task_type = (SELECT number FROM task_types WHERE name = $type) AND id = $id",
                ("$type", taskType),
                ("$id", DBNull.Value)
            );
            var found = new List<SignedEnvelope>();
            for (var i = 0; i < ids.Count; i++)
            {
                command.Parameters["$id"].Value = ids[i];
                var one = Envelopes(command);
                maxBytes -= one.Sum(envelope => envelope.Bytes.Length);
                if (maxBytes < 0 && found.Count > 0)
                {
                    return ((IReadOnlyList<SignedEnvelope>)found, i);
                }

                found.AddRange(one);
            }

            return (found, ids.Count);
        });

    public Task<ReadOnlyMemory<byte>?> BodyAsync(string hash) =>
        ReadAsync<ReadOnlyMemory<byte>?>(file =>
        {
            using var command = file.Command("SELECT bytes FROM bodies WHERE hash = $hash", ("$hash", Convert.FromHexString(hash)));
            return command.ExecuteScalar() is byte[] bytes ? bytes : default(ReadOnlyMemory<byte>?);
        });

    public async ValueTask DisposeAsync()
    {
        if (_writes.Writer.TryComplete())
        {
            await _writing.ConfigureAwait(false);
            _writer?.Dispose();
            _shared?.Dispose();
            ExperienceFile.Release(_path);
            _readers.Dispose();
        }
    }

    /// <summary>
    /// Writes the runs that an older version acknowledged but had not yet included in its copy of the file. Their post-processing is repeated.
    /// </summary>
    private void Replay(IReadOnlyList<byte[]> late)
    {
        _writer!.Begin();
        foreach (var (taskType, envelope, run, origin, body) in late.Select(LateRuns.Read).OfType<LateRuns.Recorded>())
        {
            _writer.Record(taskType, envelope, run, origin, body);
        }

        _writer.Commit();
    }

    private static long? NumberOf(SqliteConnection file, string taskType)
    {
        using var number = file.Command("SELECT number FROM task_types WHERE name = $type", ("$type", taskType));
        return number.ExecuteScalar() as long?;
    }

    private static IdSet Ids(SqliteCommand command)
    {
        using var rows = command.ExecuteReader();
        using var ids = new MemoryStream();
        var id = new byte[IdSet.IdBytes];
        while (rows.Read())
        {
            rows.GetBytes(0, 0, id, 0, id.Length);
            ids.Write(id);
        }

        return IdSet.OfSorted(ids.ToArray());
    }

    private static IReadOnlyList<SignedEnvelope> Envelopes(SqliteCommand command)
    {
        var found = new List<SignedEnvelope>();
        using var rows = command.ExecuteReader();
        while (rows.Read())
        {
            found.Add(Envelope(rows));
        }

        return found;
    }

    /// <summary>Reads the envelope from a row with the columns id and bytes.</summary>
    private static SignedEnvelope Envelope(SqliteDataReader row) =>
        SignedEnvelope.OpenStored((byte[])row.GetValue(1), Convert.ToHexStringLower((byte[])row.GetValue(0)))
        ?? throw new InvalidDataException(
            $"{ExperienceFile.FileName} is corrupt: a stored envelope does not match its id. Restore the data directory from a backup."
        );

    private Task<KeepOutcome> EnqueueAsync(int bytes, Func<ExperienceWriter, bool> write)
    {
        var waiting = new Write(bytes, write, new TaskCompletionSource<KeepOutcome>(TaskCreationOptions.RunContinuationsAsynchronously));
        if (Interlocked.Add(ref _waitingBytes, bytes) <= MaxWaitingBytes && _writes.Writer.TryWrite(waiting))
        {
            return waiting.Done.Task;
        }

        Interlocked.Add(ref _waitingBytes, -bytes);
        return Task.FromResult(KeepOutcome.Busy);
    }

    private async Task<T> ReadAsync<T>(Func<SqliteConnection, T> read)
    {
        await _readers.WaitAsync().ConfigureAwait(false);
        try
        {
            return await Task.Run(() =>
                {
                    using var file = ExperienceFile.OpenToRead(_path);
                    return read(file);
                })
                .ConfigureAwait(false);
        }
        finally
        {
            _readers.Release();
        }
    }

    private void WriteAll()
    {
        var batch = new List<(Write Write, KeepOutcome Outcome)>(MaxBatch);
        while (_writes.Reader.WaitToReadAsync().AsTask().GetAwaiter().GetResult())
        {
            batch.Clear();
            while (batch.Count < MaxBatch && _writes.Reader.TryRead(out var write))
            {
                batch.Add((write, KeepOutcome.Failed));
                Interlocked.Add(ref _waitingBytes, -write.Bytes);
            }

            try
            {
                var writer = _writer ??= _open();
                writer.Begin();
                for (var i = 0; i < batch.Count; i++)
                {
                    batch[i] = (batch[i].Write, batch[i].Write.Do(writer) ? KeepOutcome.Kept : KeepOutcome.Known);
                }

                writer.Commit();
                PeerTelemetry.Runs.Add(batch.Count(one => one is { Outcome: KeepOutcome.Kept, Write.Bytes: > 0 }));
                batch.ForEach(one => one.Write.Done.SetResult(one.Outcome));
            }
            catch (Exception e)
            {
                // On any failure, complete the waiting callers before anything else can fail, then continue with the next batch.
                batch.ForEach(one => one.Write.Done.TrySetResult(KeepOutcome.Failed));
                _log.LogError(e, "Write to {File} failed for {Count} runs. Check the disk that holds the data directory.", ExperienceFile.FileName, batch.Count);
                RollBack();
            }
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
