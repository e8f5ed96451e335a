using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Learning.Trajectories;

public sealed class TrajectoryStoreTests : IDisposable
{
    private static readonly string Self = Runs.Author(1).PeerId.ToString();
    private readonly string _directory = Directory.CreateTempSubdirectory("hyperspace-test-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [SkippableFact]
    public async Task Stored_run_survives_a_restart_in_files_readable_only_by_the_owner()
    {
        var run = Runs.Sealed(2, 1.0, "yamux", 1);
        await using (var store = Open())
        {
            Assert.Equal(RunWriteResult.Stored, await store.KeepAsync(run));
            Assert.Equal(RunWriteResult.AlreadyExists, await store.KeepAsync(run));
        }

        await using var again = Open();
        var loaded = Assert.Single(await again.LoadAsync(Runs.TaskType, TrajectoryLimits.Default));
        Assert.Equal(run.Bytes.ToArray(), loaded.Bytes.ToArray());
        var ids = ReadIds(Runs.TaskType);
        Assert.Equal((1, true), (ids.Count, Has(ids, run)));
        Assert.Empty(ReadIds("other"));
        foreach (var file in Directory.GetFiles(_directory))
        {
            UnixFiles.AssertOwnerOnly(file);
        }
    }

    [Fact]
    public async Task Unfinished_run_survives_restarts_and_is_not_evicted_until_it_is_finished()
    {
        var (first, second) = (Runs.Sealed(1, 0.0, "worst"), Runs.Sealed(1, 0.1, "second"));
        var limits = new ExperienceLimits { MaxRecordsPerTaskType = 16 };
        await using (var store = Open(limits))
        {
            Assert.Equal(
                RunWriteResult.Stored,
                await store.RecordAsync(Runs.TaskType, first, Runs.Stored(first), new RunOrigin("ctx_1", new SessionId("ses_1")), null)
            );
            Assert.Equal(RunWriteResult.Stored, await store.RecordAsync(Runs.TaskType, second, Runs.Stored(second), new RunOrigin(null, null), null));
            Assert.Equal(RunWriteResult.AlreadyExists, await store.RecordAsync(Runs.TaskType, first, Runs.Stored(first), new RunOrigin("ctx_2", null), null));
        }

        await using var again = Open(limits);
        Assert.Equal([Runs.TaskType], await again.GetUnfinishedTaskTypesAsync());
        Assert.Equal(
            [(first.Id, new RunOrigin("ctx_1", new SessionId("ses_1"))), (second.Id, new RunOrigin(null, null))],
            (await again.GetUnfinishedAsync(Runs.TaskType)).Select(run => (run.Envelope.Id, run.Origin))
        );
        Assert.Empty(await again.GetUnfinishedAsync("other"));
        for (var i = 0; i < 64; i++)
        {
            await again.KeepAsync(Runs.Sealed(1, 1.0, $"better {i}", i));
        }

        Assert.Equal(RunWriteResult.Stored, await again.FinishAsync(Runs.TaskType, first.Id));
        Assert.Equal(RunWriteResult.AlreadyExists, await again.FinishAsync(Runs.TaskType, first.Id));
        Assert.Equal(second.Id, Assert.Single(await again.GetUnfinishedAsync(Runs.TaskType)).Envelope.Id);
        await again.KeepAsync(Runs.Sealed(1, 1.0, "one more", 100));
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
        await using (var store = Open(new ExperienceLimits { MaxRecordsPerTaskType = 16 }))
        {
            foreach (var run in tried)
            {
                await store.RecordAsync(Runs.TaskType, run, Runs.Stored(run), new RunOrigin(null, null), null);
                await store.FinishAsync(Runs.TaskType, run.Id);
            }
        }

        await using var again = Open();
        Assert.False(Has(ReadIds(Runs.TaskType), tried[^2]));
        Assert.Equal(new Attempts(40, 1), (await again.GetAttemptsAsync(Runs.TaskType)).Find(Runs.Stored(tried[0]).Goal));
        Assert.Null((await again.GetAttemptsAsync("other")).Find(Runs.Stored(tried[0]).Goal));
    }

    [Fact]
    public async Task Unfinished_run_is_loaded_from_a_legacy_file_without_a_session_column()
    {
        var run = Runs.Sealed(1, 1.0, "yamux");
        await using (var store = Open())
        {
            await store.RecordAsync(Runs.TaskType, run, Runs.Stored(run), new RunOrigin("ctx_1", null), null);
        }

        var path = Path.Combine(_directory, ExperienceFile.FileName);
        using (var file = ExperienceFile.OpenWrite(path))
        using (var older = file.Command("ALTER TABLE unfinished DROP COLUMN session"))
        {
            older.ExecuteNonQuery();
        }

        await using var again = Open();
        Assert.Equal(new RunOrigin("ctx_1", null), Assert.Single(await again.GetUnfinishedAsync(Runs.TaskType)).Origin);
        var next = Runs.Sealed(1, 1.0, "noise");
        Assert.Equal(RunWriteResult.Stored, await again.RecordAsync(Runs.TaskType, next, Runs.Stored(next), new RunOrigin(null, new SessionId("ses_1")), null));
    }

    [Fact]
    public async Task Loaded_subset_produces_the_same_state_as_all_runs()
    {
        var small = new TrajectoryLimits(MaxRuns: 6, MaxFailures: 3, MaxLargeRuns: 2, MaxLargeFailures: 1, MaxSmallEnvelopeBytes: 400);
        var runs = Enumerable
            .Range(0, 200)
            .Select(i => Runs.Sealed(i % 5, i * 7 % 11 / 10.0, $"goal {i / 5 % 4}" + (i % 6 == 0 ? new string('x', 300) : ""), i))
            .ToList();
        await using var store = Open();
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
        await using var store = Open(new ExperienceLimits { MaxRecordsPerTaskType = 32, MaxRecordsPerAuthor = 24 });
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
    public async Task Half_of_the_quota_is_reserved_for_trusted_authors()
    {
        var proven = Runs.Author(2).PeerId.ToString();
        await using var store = new TrajectoryStore(_directory, Self, new ExperienceLimits { MaxRecordsPerTaskType = 4 }, NullLogger.Instance, author =>
            author == proven
        );
        var theirs = Enumerable.Range(0, 3).Select(i => Runs.Sealed(2, 0.1 + (i / 10.0), "proven", i)).ToList();
        await Task.WhenAll(theirs.Select(run => store.KeepAsync(run)));
        for (var author = 3; author <= 8; author++)
        {
            await store.KeepAsync(Runs.Sealed(author, 1.0, "best", author));
        }

        var ids = ReadIds(Runs.TaskType);
        Assert.Equal((4, false, true, true), (ids.Count, Has(ids, theirs[0]), Has(ids, theirs[1]), Has(ids, theirs[2])));
    }

    [Fact]
    public async Task Task_type_with_the_most_runs_is_evicted_from_at_the_total_limit()
    {
        await using var store = Open(new ExperienceLimits { MaxRecords = 64 });
        for (var batch = 0; batch < 10; batch++)
        {
            await Task.WhenAll(Enumerable.Range(batch * 20, 20).Select(i => store.KeepAsync(Sealed("large", i), "large")));
            await store.KeepAsync(Sealed("small", batch), "small");
        }

        Assert.Equal(10, ReadIds("small").Count);
        Assert.InRange(ReadIds("large").Count, 40, 64);

        static SignedEnvelope Sealed(string taskType, int i) => Runs.Sealed(3, 0.5, $"goal {i}", i, taskType);
    }

    [Fact]
    public async Task Only_the_newest_local_runs_are_listed_for_publication()
    {
        await using var store = Open();
        var runs = Enumerable.Range(0, 30).Select(i => Runs.Sealed(1, 1.0, $"goal {i}", i)).ToList();
        await Task.WhenAll(runs.Append(Runs.Sealed(2, 1.0, "theirs", 99)).Select(run => store.KeepAsync(run)));
        Assert.Equal(runs.TakeLast(8).Select(run => run.Id).Order(), (await store.GetOwnPublicAsync(Runs.TaskType, 8)).Select(run => run.Id).Order());
    }

    [Fact]
    public async Task Failed_write_is_reported_to_the_caller_and_later_writes_succeed()
    {
        await using var store = Open();
        var (first, second) = (Runs.Sealed(2, 1.0, "first"), Runs.Sealed(2, 1.0, "second"));
        Assert.Equal(RunWriteResult.Failed, await WithTimeout(store.AddAsync(Runs.TaskType, first, Runs.Stored(first), new RunBody("no hash", new byte[1]))));
        Assert.Equal(RunWriteResult.Stored, await WithTimeout(store.KeepAsync(first)));

        Execute("ALTER TABLE runs RENAME TO away");
        Assert.Equal(RunWriteResult.Failed, await WithTimeout(store.KeepAsync(second)));
        Assert.Equal(RunWriteResult.Failed, await WithTimeout(store.KeepAsync(second)));
        Execute("ALTER TABLE away RENAME TO runs");
        Assert.Equal(RunWriteResult.Stored, await WithTimeout(store.KeepAsync(second)));
        Assert.Equal(2, ReadIds(Runs.TaskType).Count);

        static Task<RunWriteResult> WithTimeout(Task<RunWriteResult> written) => written.WaitAsync(HangGuard.Timeout);
    }

    [Fact]
    public async Task Authors_are_deleted_after_all_their_runs_are_evicted()
    {
        await using (var store = Open(new ExperienceLimits { MaxRecordsPerTaskType = 8 }))
        {
            for (var i = 0; i < 40; i++)
            {
                await store.KeepAsync(Runs.SealedBy(KeyPair.Generate(), i / 40.0, "goal"));
            }

            Assert.InRange(Execute("SELECT count(*) FROM authors"), 8, 17);
        }

        await using var again = Open();
        Assert.Equal(8, Execute("SELECT count(*) FROM authors"));
        Assert.Equal(RunWriteResult.Stored, await again.KeepAsync(Runs.Sealed(2, 0.0, "one more")));
        Assert.Equal(9, (await again.LoadAsync(Runs.TaskType, TrajectoryLimits.Default)).Count);
    }

    private long Execute(string sql)
    {
        using var file = ExperienceFile.OpenWrite(Path.Combine(_directory, ExperienceFile.FileName));
        using var command = file.Command(sql);
        return command.ExecuteScalar() as long? ?? 0;
    }

    private List<string> ReadIds(string taskType)
    {
        using var file = ExperienceFile.OpenWrite(Path.Combine(_directory, ExperienceFile.FileName));
        using var command = file.Command("SELECT lower(hex(id)) FROM runs JOIN task_types ON number = task_type WHERE name = $type", ("$type", taskType));
        using var rows = command.ExecuteReader();
        return [.. rows.Cast<System.Data.IDataRecord>().Select(row => row.GetString(0))];
    }

    private static bool Has(List<string> ids, SignedEnvelope run) => ids.Contains(run.Id);

    private TrajectoryStore Open(ExperienceLimits? limits = null) => new(_directory, Self, limits ?? new ExperienceLimits(), NullLogger.Instance);
}
