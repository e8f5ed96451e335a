using FsCheck;
using FsCheck.Xunit;
using Hyperspace.Actors.Learning.Examples;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;

namespace Hyperspace.Tests.Learning.Trajectories;

public class ExampleSelectionTests
{
    private const int Trusted = 2;
    private static readonly ExampleLimits Small = new(MaxRuns: 6, MaxFailures: 3, MaxRepairs: 8, MaxPerGoal: 2);

    [Property(MaxTest = 10)]
    public async Task Selection_fills_each_pool_whatever_the_order_and_the_duplicates(int seed)
    {
        var random = new Random(seed);
        var runs = Enumerable.Range(0, 120).Select(i => Run(3 + (i % 5), i * 7 % 11 / 10.0, $"goal {i / 5 % 4}", i, $"{i % 3}")).ToList();
        var selected = await SelectAsync(runs);

        Assert.Equal(Small.MaxRuns + Small.MaxFailures, selected.Count);
        Assert.Equal(selected.Order(), (await SelectAsync([.. runs.Concat(runs).OrderBy(_ => random.Next())])).Order());
    }

    [Theory]
    [InlineData("another author")]
    [InlineData("a trusted author")]
    [InlineData("a rare input")]
    [InlineData("other steps")]
    [InlineData("a failure")]
    [InlineData("a repair")]
    public async Task Flood_of_better_runs_does_not_displace(string kind)
    {
        var worse = kind switch
        {
            "a trusted author" => Run(Trusted, 0.6, "goal"),
            "a failure" => Run(3, 0, "goal"),
            "a repair" => Runs.SealedRepair(3, 0.6, "goal", Runs.Stored(3, 0, "goal")),
            _ => Run(3, 0.6, "goal", arguments: "other"),
        };
        var flood = Enumerable
            .Range(0, 50)
            .Select(i =>
                kind switch
                {
                    "another author" => Run(4, 1, $"flood {i}", i),
                    "a rare input" => Run(3, 1, "common", i, $"{i}"),
                    "other steps" => Run(3, 1, "goal", i),
                    _ => Run(3 + (i % 6), 1, $"flood {i}", i),
                }
            );

        var selected = await SelectAsync([worse, .. flood]);

        Assert.Contains(worse.Id, selected);
        Assert.InRange(selected.Count, 2, Small.MaxRuns + 1);
    }

    [Fact]
    public void Retrieval_orders_by_input_similarity_then_by_reward()
    {
        var yamux = Runs.Stored(1, 0.8, "How does yamux flow control work?");
        var better = Runs.Stored(2, 1.0, "yamux: flow control?", 1);
        var noise = Runs.Stored(3, 1.0, "Which cipher does noise use?", 2);
        var failed = Runs.Stored(4, 0.1, "yamux flow control", 3);
        var runs = new[] { noise, yamux, failed, better }.Order(StoredTrajectory.BestFirst).ToList();

        Assert.Equal([better, failed, yamux, noise], TrajectoryRetrieval.Query(runs, "flow control of yamux", 10));
        Assert.Equal(1.0, TrajectoryRetrieval.Query(runs, null, 1)[0].Reward);
    }

    [Fact]
    public void Goals_ignore_word_order_case_and_punctuation()
    {
        Assert.Equal(Runs.Stored(1, 1, "What is the Yamux window?").Goal, Runs.Stored(2, 1, "window, yamux").Goal);
        Assert.NotEqual(Runs.Stored(1, 1, "yamux").Goal, Runs.Stored(1, 1, "noise").Goal);
    }

    private static SignedEnvelope Run(int author, double reward, string input, int serial = 0, string arguments = "") =>
        Runs.Sealed(author, reward, input, serial, Runs.TaskType, Runs.Call("t", arguments));

    private static async Task<List<string>> SelectAsync(List<SignedEnvelope> runs)
    {
        using var files = new RunFiles();
        files.Trust(Trusted);
        var copies = files.Open();
        await copies.CacheAsync(runs);
        return copies.RankExamples(Runs.TaskType, Small).ConvertAll(run => run.Id);
    }
}
