using Google.Protobuf;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning.Trajectories;

public sealed class RunCopiesTests : IDisposable
{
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
        var loaded = again.Find(Assert.Single(again.RankExamples(Runs.TaskType, new())).Id)!;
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
        Execute("CREATE TRIGGER fail BEFORE INSERT ON copies BEGIN SELECT raise(ABORT, 'full'); END");
        await Assert.ThrowsAsync<Microsoft.Data.Sqlite.SqliteException>(() => store.KeepAsync(Runs.Sealed(2, 1.0, "second")));
        Execute("DROP TRIGGER fail");
        await store.KeepAsync(Runs.Sealed(2, 1.0, "second"));
        Assert.Equal(2, ReadIds(Runs.TaskType).Count);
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

    private long Execute(string sql)
    {
        using var file = SqliteFile.Open(Path.Combine(_files.Folder, RunFile.FileName), "");
        using var command = file.Command(sql);
        return command.ExecuteScalar() as long? ?? 0;
    }

    private List<string> ReadIds(string taskType)
    {
        using var file = SqliteFile.Open(Path.Combine(_files.Folder, RunFile.FileName), "");
        using var command = file.Command("SELECT lower(hex(id)) FROM copies WHERE task_type = $type", ("$type", taskType));
        using var rows = command.ExecuteReader();
        return [.. rows.Cast<System.Data.IDataRecord>().Select(row => row.GetString(0))];
    }

    private static bool Has(List<string> ids, SignedEnvelope run) => ids.Contains(run.Id);

    private RunCopies Open(ExperienceLimits? limits = null) => _files.Open(limits);
}
