using Google.Protobuf;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Exchange;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Learning.Trajectories;
using Hyperspace.Tests.Replication;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests when a task type's records are published to the index and read from it.</summary>
public sealed class RunExchangeTests : IDisposable
{
    private readonly FakeTimeProvider _time = new(Runs.Now);
    private readonly SwitchableTrafficBudget _traffic = new();
    private readonly InMemoryIndex _index;
    private readonly RunExchange _exchange;

    public RunExchangeTests()
    {
        _index = new InMemoryIndex(_time, [.. TaskTypeRecords.Kinds]);
        _exchange = new RunExchange(_index, new LoopbackNetwork().Join(Runs.Author(1).PeerId), _traffic, new LearningOptions(), _time, NullLogger.Instance);
    }

    public void Dispose() => _exchange.Dispose();

    [Fact]
    public void First_runs_are_published_immediately_and_only_the_best_of_a_burst_follow()
    {
        var runs = Enumerable.Range(0, 100).Select(i => Runs.Sealed(1, i / 100.0, $"goal {i}", i)).ToList();
        runs.ForEach(_exchange.Publish);
        Assert.Equal(runs.Take(ExchangeLimits.UndelayedPublications), _index.Published);

        _index.Published.Clear();
        _time.Advance(ExchangeLimits.InitialBackoff);
        Assert.Equal(runs.TakeLast(RunExchangeLimits.MaxBatchRecords).Reverse(), _index.Published);

        Enumerable.Range(0, 10).ToList().ForEach(_ => _time.Advance(TimeSpan.FromHours(1)));
        Assert.Equal(RunExchangeLimits.MaxPendingRecords, _index.Published.Count);
    }

    [Fact]
    public async Task Retraction_is_not_delayed_and_replaces_a_published_or_waiting_run()
    {
        var runs = Enumerable.Range(0, ExchangeLimits.UndelayedPublications + 1).Select(i => Runs.Sealed(1, 1, $"goal {i}", i)).ToList();
        runs.ForEach(_exchange.Publish);
        SignedEnvelope[] retractions = [Retract(runs[0]), Retract(runs[^1])];
        Array.ForEach(retractions, _exchange.Publish);
        Assert.Equal(retractions, _index.Published.TakeLast(2));

        _time.Advance(TimeSpan.FromHours(1));
        Assert.DoesNotContain(runs[^1], _index.Published);
        Assert.Equal(retractions.Concat(runs[1..^1]).Select(r => r.Id).Order(), (await PullAsync()).Select(r => r.Id).Order());

        static SignedEnvelope Retract(SignedEnvelope run) =>
            Runs.Seal(
                1,
                EnvelopeTypes.Trajectory,
                new Trajectory { TaskType = Runs.TaskType, Retracts = ByteString.CopyFrom(Convert.FromHexString(run.Id)) },
                99
            );
    }

    [Theory]
    [InlineData(RunExchangeLimits.SaturationAuthors, 0.9, false)]
    [InlineData(RunExchangeLimits.SaturationAuthors, 0.5, true)]
    [InlineData(1, 1.0, true)]
    public void Run_is_withheld_only_if_enough_other_authors_have_runs_that_are_as_good(int authors, double theirReward, bool isPublished)
    {
        for (var i = 0; i < RunExchangeLimits.SaturationAuthors; i++)
        {
            using var keys = KeyPair.FromSeed([.. Enumerable.Repeat((byte)(50 + (i % authors)), 32)]);
            foreach (var theirs in new[] { Runs.Sealed(2, theirReward, $"goal {i}", i), Runs.Delta(2, $"Lesson {i}.", 1, 0, i) })
            {
                _index.Publish(SignedEnvelope.Seal(keys, theirs.Type, theirs.Payload.ToArray(), theirs.Time));
            }
        }

        var (run, lesson) = (Runs.Sealed(1, 1.0, "mine"), Runs.Delta(1, "My lesson.", 1, 0));
        _exchange.Publish(run);
        _exchange.Publish(lesson);
        Assert.Equal((isPublished, true), (_index.Published.Contains(run), _index.Published.Contains(lesson)));
        Assert.Single(_index.Queries);
    }

    [Fact]
    public void Restart_publishes_one_batch_without_expired_records()
    {
        var expired = Runs.Seal(1, EnvelopeTypes.Trajectory, new Trajectory { TaskType = "old", Reward = 1 }, 0, Runs.Now - ExchangeLimits.MaxRecordAge);
        _exchange.Republish("old", [expired]);
        Assert.Empty(_index.Queries);

        var runs = Enumerable.Range(0, 20).Select(i => Runs.Sealed(1, 1, $"goal {i}", i)).ToList();
        _exchange.Republish(Runs.TaskType, runs);
        _exchange.Republish(Runs.TaskType, runs);
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Equal(RunExchangeLimits.MaxBatchRecords, _index.Published.Count);
    }

    [Fact]
    public async Task Reads_return_the_best_runs_first_and_continue_with_the_rest_after_an_hour()
    {
        var runs = Enumerable.Range(0, 4).Select(i => Runs.SealedBy(Runs.Author(2 + i), 1 - (i / 10.0), "goal", new string('x', 15_000))).ToList();
        runs.ForEach(record => _index.Publish(record));
        Assert.Equal(runs[..2], await PullAsync());
        Assert.False(_exchange.TryBeginPull(Runs.TaskType, isBackground: false));

        _time.Advance(TimeSpan.FromHours(1));
        Assert.Equal(runs[2..], await PullAsync());
    }

    [Fact]
    public void Spent_traffic_budget_stops_topics_and_background_reads_only()
    {
        _traffic.IsExhausted = true;
        Assert.False(_exchange.ChargeTopics(0));
        Assert.False(_exchange.TryBeginPull(Runs.TaskType, isBackground: true));
        Assert.True(_exchange.TryBeginPull(Runs.TaskType, isBackground: false));
    }

    [Fact]
    public void Refreshes_leave_half_of_the_budget_for_first_reads()
    {
        var pulls = new PullSchedule(new ExchangeBudget(1000), TimeSpan.FromMinutes(1), maxBytes: 0, maxKnownIds: 1);
        Assert.True(pulls.TryBegin("a", 600, Runs.Now));
        pulls.End("a", [], isComplete: true, Runs.Now);
        var later = Runs.Now.AddMinutes(1);
        Assert.Equal((false, true, false), (pulls.TryBegin("a", 600, later), pulls.TryBegin("b", 600, later), pulls.TryBegin("c", 600, later)));
        Assert.True(pulls.TryBegin("a", 600, later.AddDays(1)));
    }

    [Fact]
    public void Incomplete_read_is_repeated_after_a_growing_backoff()
    {
        var (pulls, now) = (new PullSchedule(new ExchangeBudget(1000), TimeSpan.FromHours(1), maxBytes: 0, maxKnownIds: 1), Runs.Now);
        foreach (var seconds in new[] { 1, 2, 4 })
        {
            Assert.True(pulls.TryBegin("a", 1, now));
            pulls.End("a", [], isComplete: false, now);
            now = now.AddSeconds(seconds);
            Assert.False(pulls.TryBegin("a", 1, now.AddMilliseconds(-1)));
        }
    }

    private Task<IReadOnlyList<SignedEnvelope>> PullAsync()
    {
        Assert.True(_exchange.TryBeginPull(Runs.TaskType, isBackground: false));
        return _exchange.PullAsync(Runs.TaskType, CancellationToken.None);
    }
}
