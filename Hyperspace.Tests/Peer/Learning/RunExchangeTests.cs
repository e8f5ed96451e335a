using Google.Protobuf;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Learning.Trajectories;
using Hyperspace.Tests.Records;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests when a task type's records are published to the index and read from it.</summary>
public sealed class RunExchangeTests : IDisposable
{
    private readonly FakeTimeProvider _time = new(Runs.Now);
    private readonly InMemoryIndex _index;
    private readonly PublicExchange _exchange;

    public RunExchangeTests()
    {
        _index = new InMemoryIndex(_time, [.. TaskTypeRecords.Kind.Types]);
        _exchange = ExchangeFixture.Create(Runs.Author(1), _index, new FakePubSub(_time, TaskTypeRecords.Kind));
    }

    public void Dispose() => _exchange.Dispose();

    [Fact]
    public void First_runs_are_published_immediately_and_only_the_best_of_a_burst_follow()
    {
        var runs = Enumerable.Range(0, 100).Select(i => Runs.Sealed(1, i / 100.0, $"goal {i}", i)).ToList();
        runs.ForEach(Publish);
        Assert.Equal(runs.Take(ExchangeLimits.UndelayedPublications), _index.Published);

        _index.Published.Clear();
        _time.Advance(ExchangeLimits.InitialBackoff);
        Assert.Equal(runs.TakeLast(ExchangeLimits.MaxBatchRecords).Reverse(), _index.Published);

        Enumerable.Range(0, 10).ToList().ForEach(_ => _time.Advance(TimeSpan.FromHours(1)));
        Assert.Equal(ExchangeLimits.MaxPendingRecords, _index.Published.Count);
    }

    [Fact]
    public async Task Retraction_is_not_delayed_and_replaces_a_published_or_waiting_run()
    {
        var runs = Enumerable.Range(0, ExchangeLimits.UndelayedPublications + 1).Select(i => Runs.Sealed(1, 1, $"goal {i}", i)).ToList();
        runs.ForEach(Publish);
        SignedEnvelope[] retractions = [Retract(runs[0]), Retract(runs[^1])];
        Array.ForEach(retractions, Publish);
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
    [InlineData(ExchangeLimits.SaturationAuthors, 0.9, false)]
    [InlineData(ExchangeLimits.SaturationAuthors, 0.5, true)]
    [InlineData(1, 1.0, true)]
    public void Run_is_withheld_only_if_enough_other_authors_have_runs_that_are_as_good(int authors, double theirReward, bool isPublished)
    {
        for (var i = 0; i < ExchangeLimits.SaturationAuthors; i++)
        {
            using var keys = KeyPair.FromSeed([.. Enumerable.Repeat((byte)(50 + (i % authors)), 32)]);
            foreach (var theirs in new[] { Runs.Sealed(2, theirReward, $"goal {i}", i), Runs.Lesson(2, $"Lesson {i}.", i) })
            {
                _index.Publish(SignedEnvelope.Seal(keys, theirs.Type, theirs.Payload.ToArray(), theirs.Time, slot: theirs.Slot));
            }
        }

        var (run, lesson) = (Runs.Sealed(1, 1.0, "mine"), Runs.Lesson(1, "My lesson."));
        Publish(run);
        Publish(lesson);
        Assert.Equal((isPublished, true), (_index.Published.Contains(run), _index.Published.Contains(lesson)));
        Assert.Single(_index.Queries);
    }

    [Fact]
    public async Task Reads_return_the_best_runs_first_and_continue_with_the_rest_after_an_hour()
    {
        var runs = Enumerable.Range(0, 4).Select(i => Runs.SealedBy(Runs.Author(2 + i), 1 - (i / 10.0), "goal", new string('x', 15_000))).ToList();
        runs.ForEach(record => _index.Publish(record));
        Assert.Equal(runs[..2], await PullAsync());
        Assert.Empty(await PullAsync());

        _time.Advance(TimeSpan.FromHours(1));
        Assert.Equal(runs[2..], await PullAsync());
    }

    private void Publish(SignedEnvelope record) => Assert.True(_exchange.Records.PublishAsync(record).IsCompletedSuccessfully);

    private Task<IReadOnlyList<SignedEnvelope>> PullAsync() => _exchange.WantAsync(TaskTypeRecords.Kind, Runs.TaskType);
}
