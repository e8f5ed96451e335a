using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Tests.Engine;

namespace Hyperspace.Tests.Persistence;

/// <summary>Tests storing the outcomes of paid calls in the payments journal file.</summary>
public sealed class PaidOutcomesTests : IDisposable
{
    private static readonly DateTimeOffset Start = DateTimeOffset.UnixEpoch.AddYears(50);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-test-");
    private readonly SqliteDatabase _file;
    private readonly PaidOutcomes _outcomes;

    public PaidOutcomesTests()
    {
        var path = Path.Combine(_directory.FullName, "outcomes.db");
        _file = new SqliteDatabase(path, SqliteOutcomes.Schema);
        _outcomes = SqliteOutcomes.CreateReader(_file);
    }

    public void Dispose()
    {
        _file.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task Latest_outcome_is_found_by_caller_and_request_id()
    {
        await StoreAsync(Start, ("alice", "r", 1), ("bob", "r", 2));
        await StoreAsync(Start.AddSeconds(1), ("alice", "r", 3));
        Assert.Equal((3, 2), ((await _outcomes.FindAsync("alice", "r"))!.Length, (await _outcomes.FindAsync("bob", "r"))!.Length));
        Assert.Null(await _outcomes.FindAsync("carol", "r"));
        Assert.Null(await _outcomes.FindAsync("alice", "other"));
    }

    [ThoroughFact]
    public async Task Oldest_outcomes_are_evicted_and_large_outcomes_do_not_evict_small_ones()
    {
        const int LargeBytes = OutcomeLimits.LargeThresholdBytes;
        await StoreAsync(Start, ("p", "large", 2 * LargeBytes), ("p", "first", 10), ("p", "second", LargeBytes));
        await StoreAsync(Start, [.. Enumerable.Range(0, OutcomeLimits.MaxTotalLargeBytes / (4 * LargeBytes)).Select(i => ("p", $"large {i}", 4 * LargeBytes))]);
        Assert.Null(await _outcomes.FindAsync("p", "large"));
        Assert.NotNull(await _outcomes.FindAsync("p", "large 1"));
        Assert.NotNull(await _outcomes.FindAsync("p", "first"));

        await StoreAsync(Start, [.. Enumerable.Range(0, OutcomeLimits.MaxTotalBytes / LargeBytes).Select(i => ("p", $"{i}", LargeBytes))]);
        Assert.Null(await _outcomes.FindAsync("p", "first"));
        Assert.Null(await _outcomes.FindAsync("p", "second"));
        Assert.NotNull(await _outcomes.FindAsync("p", "1"));
        Assert.InRange(await _file.ReadAsync(file => (long)file.Scalar("SELECT sum(length(outcome)) FROM outcomes")!), 1, OutcomeLimits.MaxTotalBytes);
    }

    [Fact]
    public async Task Outcome_older_than_a_day_is_evicted_by_the_next_write()
    {
        await StoreAsync(Start, ("p", "old", 10));
        await StoreAsync(Start + OutcomeLimits.Retention, ("p", "day", 10));
        Assert.NotNull(await _outcomes.FindAsync("p", "old"));
        await StoreAsync(Start + OutcomeLimits.Retention + TimeSpan.FromSeconds(1), ("p", "new", 10));
        Assert.Null(await _outcomes.FindAsync("p", "old"));
        Assert.NotNull(await _outcomes.FindAsync("p", "day"));
    }

    private Task StoreAsync(DateTimeOffset now, params (string Caller, string RequestId, int Bytes)[] outcomes) =>
        _file.WriteAsync(file =>
        {
            foreach (var (caller, requestId, bytes) in outcomes)
            {
                SqliteOutcomes.Save(file, new PaidOutcome(caller, requestId, new byte[bytes]), now);
            }
        });
}
