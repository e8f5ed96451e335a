using Google.Protobuf;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning.Trajectories;

public sealed class TrajectoryStoreTests : IDisposable
{
    private static readonly string Self = Runs.Author(1).PeerId.ToString();
    private readonly RunFiles _files = new();

    public void Dispose() => _files.Dispose();

    [SkippableFact]
    public async Task Stored_run_survives_a_restart_in_files_readable_only_by_the_owner()
    {
        var run = Runs.Sealed(2, 1.0, "yamux", 1);
        var store = Open();
        await store.KeepAsync(run);
        await store.KeepAsync(run);

        var again = Open();
        var loaded = Assert.Single(await again.LoadAsync(Runs.TaskType, TrajectoryLimits.Default));
        Assert.Equal(run.Bytes.ToArray(), loaded.Bytes.ToArray());
        var ids = ReadIds(Runs.TaskType);
        Assert.Equal((1, true), (ids.Count, Has(ids, run)));
        Assert.Empty(ReadIds("other"));
        foreach (var file in Directory.GetFiles(_files.Folder))
        {
            UnixFiles.AssertOwnerOnly(file);
        }
    }

    [Fact]
    public async Task Unfinished_run_survives_restarts_and_is_not_evicted_until_it_is_finished()
    {
        var (first, second) = (Runs.Sealed(1, 0.0, "worst"), Runs.Sealed(1, 0.1, "second"));
        var limits = new ExperienceLimits { MaxRecordsPerTaskType = 16 };
        var store = Open(limits);
        await store.RecordAsync(Local(first), new RunOrigin("ctx_1", new SessionId("ses_1")), null);
        await store.RecordAsync(Local(second), new RunOrigin(null, null), null);

        var again = Open(limits);
        Assert.Equal([Runs.TaskType], await again.GetUnfinishedTaskTypesAsync());
        Assert.Equal(
            [(first.Id, new RunOrigin("ctx_1", new SessionId("ses_1"))), (second.Id, new RunOrigin(null, null))],
            (await again.GetUnfinishedAsync(Runs.TaskType)).Select(run => (run.Envelope.Id, run.Origin))
        );
        Assert.Empty(await again.GetUnfinishedAsync("other"));
        for (var i = 0; i < 64; i++)
        {
            await _files.Records.PublishAsync(Runs.Sealed(1, 1.0, $"better {i}", i));
        }

        await again.FinishAsync(first.Id);
        await again.FinishAsync(first.Id);
        Assert.Equal(second.Id, Assert.Single(await again.GetUnfinishedAsync(Runs.TaskType)).Envelope.Id);
        await _files.Records.PublishAsync(Runs.Sealed(1, 1.0, "one more", 100));
        await again.WaitAsync();
        Assert.Contains("more than 16 runs", Assert.Single(DataNotices.Read(_files.Folder)), StringComparison.Ordinal);
        Assert.Null(_files.Records.Find(first.Id));
        var ids = ReadIds(Runs.TaskType);
        Assert.Equal((false, true), (Has(ids, first), Has(ids, second)));
    }

    [Fact]
    public async Task Attempt_count_of_a_goal_survives_the_eviction_of_its_runs()
    {
        var tried = Enumerable
            .Range(1, 40)
            .Select(i =>
                Runs.Seal(
                    1,
                    EnvelopeTypes.Trajectory,
                    new Trajectory
                    {
                        TaskType = Runs.TaskType,
                        Input = "yamux",
                        Reward = 1.0 / i,
                        RecordedMs = 1,
                        Tries = (uint)i,
                        Successes = 1,
                    },
                    i
                )
            )
            .ToList();
        var store = Open(new ExperienceLimits { MaxRecordsPerTaskType = 16 });
        foreach (var run in tried)
        {
            await store.RecordAsync(Local(run), new RunOrigin(null, null), null);
            await store.FinishAsync(run.Id);
        }

        var again = Open();
        Assert.False(Has(ReadIds(Runs.TaskType), tried[^2]));
        Assert.Equal(new Attempts(40, 1), (await again.GetAttemptsAsync(Runs.TaskType)).Find(Runs.Stored(tried[0]).Goal));
        Assert.Null((await again.GetAttemptsAsync("other")).Find(Runs.Stored(tried[0]).Goal));
    }

    [Fact]
    public async Task Loaded_subset_produces_the_same_state_as_all_runs()
    {
        var small = new TrajectoryLimits(MaxRuns: 6, MaxFailures: 3, MaxLargeRuns: 2, MaxLargeFailures: 1, MaxSmallEnvelopeBytes: 400);
        var runs = Enumerable
            .Range(0, 200)
            .Select(i => Runs.Sealed(i % 5, i * 7 % 11 / 10.0, $"goal {i / 5 % 4}" + (i % 6 == 0 ? new string('x', 300) : ""), i))
            .ToList();
        var store = Open();
        await Task.WhenAll(runs.Select(run => store.KeepAsync(run)));
        var loaded = (await store.LoadAsync(Runs.TaskType, small)).Select(envelope => StoredTrajectory.Read(envelope, Runs.TaskType, out _)!).ToList();
        Assert.InRange(loaded.Count, 1, 48);
        Assert.Equal(Ids(runs.Select(run => Runs.Stored(run))), Ids(loaded));

        IEnumerable<string> Ids(IEnumerable<StoredTrajectory> some) =>
            some.Aggregate(TrajectoryState.Empty(Self, small), (state, run) => state.Add(run)).BestFirst.Select(run => run.Id);
    }

    [Fact]
    public async Task Flooding_author_evicts_only_its_own_runs()
    {
        var store = Open(new ExperienceLimits { MaxRecordsPerTaskType = 32, MaxRecordsPerAuthor = 24 });
        var own = Runs.Sealed(1, 0.1, "mine");
        var other = Runs.Sealed(2, 0.2, "theirs");
        await store.KeepAsync(own);
        await store.KeepAsync(other);
        for (var batch = 0; batch < 20; batch++)
        {
            await Task.WhenAll(Enumerable.Range(batch * 20, 20).Select(i => store.KeepAsync(Runs.Sealed(3, 1.0, $"flood {i}", i))));
        }

        var ids = ReadIds(Runs.TaskType);
        Assert.Equal((true, true), (Has(ids, own), Has(ids, other)));
        Assert.InRange(ids.Count, 20, 29);
    }

    [Fact]
    public async Task Strangers_do_not_displace_trusted_authors()
    {
        _files.Trust(2);
        var store = Open(new ExperienceLimits { MaxRecordsPerTaskType = 4 });
        var theirs = Enumerable.Range(0, 3).Select(i => Runs.Sealed(2, 0.1 + (i / 10.0), "proven", i)).ToList();
        await Task.WhenAll(theirs.Select(run => store.KeepAsync(run)));
        for (var author = 3; author <= 8; author++)
        {
            await store.KeepAsync(Runs.Sealed(author, 1.0, "best", author));
        }

        var ids = ReadIds(Runs.TaskType);
        Assert.Equal((4, true, true, true), (ids.Count, Has(ids, theirs[0]), Has(ids, theirs[1]), Has(ids, theirs[2])));
    }

    [Fact]
    public async Task Task_type_with_the_most_runs_is_evicted_from_at_the_total_limit()
    {
        var store = Open(new ExperienceLimits { MaxRecords = 64 });
        for (var batch = 0; batch < 10; batch++)
        {
            await Task.WhenAll(Enumerable.Range(batch * 20, 20).Select(i => store.KeepAsync(Sealed("large", i))));
            await store.KeepAsync(Sealed("small", batch));
        }

        Assert.Equal(10, ReadIds("small").Count);
        Assert.InRange(ReadIds("large").Count, 40, 64);

        static SignedEnvelope Sealed(string taskType, int i) => Runs.Sealed(3, 0.5, $"goal {i}", i, taskType);
    }

    [Fact]
    public async Task Failed_write_is_reported_to_the_caller_and_later_writes_succeed()
    {
        var store = Open();
        await store.KeepAsync(Runs.Sealed(2, 1.0, "first"));
        Execute("CREATE TRIGGER fail BEFORE INSERT ON runs BEGIN SELECT raise(ABORT, 'full'); END");
        await Assert.ThrowsAsync<Microsoft.Data.Sqlite.SqliteException>(() => store.KeepAsync(Runs.Sealed(2, 1.0, "second")));
        Execute("DROP TRIGGER fail");
        await store.KeepAsync(Runs.Sealed(2, 1.0, "second"));
        Assert.Equal(2, ReadIds(Runs.TaskType).Count);
    }

    [Fact]
    public async Task Retraction_deletes_the_body_of_a_large_run()
    {
        var (store, run) = (Open(), Runs.Sealed(1, 1.0));
        await store.RecordAsync(Local(run) with { Body = new RunBody("", new byte[1]) }, new RunOrigin(null, null), null);
        Assert.NotNull(store.FindOwnBody(run.Id));
        await store.RetractAsync(run, Runs.TaskType);
        Assert.Null(store.FindOwnBody(run.Id));
    }

    [Fact]
    public void Circle_run_with_a_slot_or_a_separate_body_is_invalid()
    {
        var circle = Audience.ForCircle(new string('c', 64));
        var truncated = Runs.Seal(
            2,
            EnvelopeTypes.Trajectory,
            new Trajectory
            {
                TaskType = Runs.TaskType,
                BodyHash = ByteString.CopyFrom(new byte[32]),
                BodyBytes = 1,
            }
        );
        Assert.NotNull(StoredTrajectory.Read(truncated));
        Assert.Null(StoredTrajectory.Read(truncated with { Audience = circle }));
        Assert.Null(StoredTrajectory.Read(Runs.Sealed(2, 1.0) with { Audience = circle, Slot = "other" }));
    }

    private static LocalRun Local(SignedEnvelope run) => new(run, Runs.Stored(run), Runs.Stored(run).Parse(), null, null);

    private long Execute(string sql)
    {
        using var file = SqliteFile.Open(Path.Combine(_files.Folder, ExperienceFile.FileName), ExperienceFile.Schema);
        using var command = file.Command(sql);
        return command.ExecuteScalar() as long? ?? 0;
    }

    private List<string> ReadIds(string taskType)
    {
        using var file = SqliteFile.Open(Path.Combine(_files.Folder, ExperienceFile.FileName), ExperienceFile.Schema);
        using var command = file.Command("SELECT lower(hex(id)) FROM runs WHERE task_type = $type", ("$type", taskType));
        using var rows = command.ExecuteReader();
        return [.. rows.Cast<System.Data.IDataRecord>().Select(row => row.GetString(0))];
    }

    private static bool Has(List<string> ids, SignedEnvelope run) => ids.Contains(run.Id);

    private TrajectoryStore Open(ExperienceLimits? limits = null) => _files.Open(limits);
}
