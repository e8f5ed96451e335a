using FsCheck.Xunit;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests the rules of "Worker selection" in docs/concepts/workers.md. A market lists each worker's price and traits.</summary>
public class WorkerSelectionTests
{
    private static readonly Dictionary<string, Func<WorkerRecord, WorkerRecord>> Traits = new()
    {
        ["trusted"] = worker => worker with { IsTrusted = true },
        ["proven"] = worker => worker with { Track = worker.Track with { Window = 8 } },
        ["lost"] = worker => worker with { Track = worker.Track with { HasLostStep = true } },
        ["closed"] = worker => worker with { Track = worker.Track with { Window = 0 } },
        ["busy"] = worker => worker with { Track = worker.Track with { StalledFor = QueueLimits.MinLateAge } },
        ["late"] = worker => worker with { Track = worker.Track with { StalledFor = QueueLimits.MinLateAge, IsAtWork = true } },
        ["for-minutes"] = worker => worker with { Track = worker.Track with { StalledFor = QueueLimits.HangTimeout } },
        ["failing"] = worker => worker with { Track = worker.Track with { IsFailing = true } },
        ["offline"] = worker => worker with { IsUnresponsive = true },
        ["left"] = worker => worker with { HasLeft = true },
        ["failed-step"] = worker => worker with { HasFailedStep = true },
        ["at-peer0"] = worker => worker with { Tool = worker.Tool with { PeerId = "peer0" } },
        ["slow"] = worker => worker with { IsSlow = true },
        ["good"] = worker => worker with { Ratings = new(new(10, 0), new(10, 0), HasPraise: true) },
        ["fair"] = worker => worker with { Ratings = new(new(6, 4), new(6, 4), HasPraise: true) },
        ["wrong"] = worker => worker with { Ratings = new(new(0, 3), new(0, 3)) },
        ["repaired"] = worker => worker with { Ratings = new(new(1, 9), new(1, 9), HasPraise: true, IsImproving: true) },
        ["2-mistakes"] = worker => worker with { Ratings = new(new(0, 2), new(38, 2)) },
        ["8-mistakes"] = worker => worker with { Ratings = new(new(0, 8), new(32, 8)) },
        ["14-mistakes"] = worker => worker with { Ratings = new(new(0, 14), new(26, 14)) },
    };

    [Theory]
    [InlineData("10, 10, 11", "Preferred, Preferred, Overflow expensive")]
    [InlineData("10, 15 trusted", "Overflow, Preferred")]
    [InlineData("10, 30, 41", "Preferred, Standby 10% expensive, none")]
    [InlineData("0, 10", "Preferred, Overflow")]
    [InlineData("1, 10 trusted", "Overflow, Preferred")]
    [InlineData("1 busy, 10", "Overflow, Preferred expensive")]
    [InlineData("1 failing, 10", "Preferred, Overflow expensive")]
    [InlineData("1 closed, 10", "LastResort, Preferred expensive")]
    [InlineData("1 wrong, 10", "LastResort 2%, Preferred expensive")]
    [InlineData("1 late, 10, 10", "Overflow, Preferred expensive, Preferred expensive")]
    [InlineData("1 late, 10", "Preferred, none")]
    [InlineData("1 late for-minutes, 10", "Overflow, Preferred expensive")]
    [InlineData("1 left, 10", "none, none")]
    [InlineData("1, 10 good", "Standby 10%, Preferred")]
    [InlineData("10 good, 10, 10", "Preferred, Standby 5%, Standby 5%")]
    [InlineData("10 good, 10 fair, 10 wrong proven", "Preferred, Standby 1%, LastResort 1%")]
    [InlineData("10 good, 10 repaired", "Preferred, LastResort 10%")]
    [InlineData("10 fair, 15", "Preferred, Preferred expensive")]
    [InlineData("10 good late, 10", "Preferred, Standby 10%")]
    [InlineData("10 good offline, 10", "LastResort, Preferred")]
    [InlineData("10 late for-minutes, 10 wrong", "Preferred, LastResort 2%")]
    [InlineData("10 busy for-minutes, 10 wrong", "LastResort, Preferred")]
    [InlineData("10, 10 2-mistakes, 10 8-mistakes", "Preferred, Preferred, Standby 2%")]
    [InlineData("10 8-mistakes, 10 14-mistakes", "Preferred, Preferred")]
    [InlineData("10 failed-step, 10, 10 proven lost, 10 proven", "Standby, Standby, Standby, Preferred")]
    [InlineData("1 failed-step, 10", "Standby, Preferred expensive")]
    public void Step_goes_to_the_cheapest_worker_that_delivers_and_could_be_the_best(string market, string expected) =>
        Assert.Equal(expected, Describe(market, new()));

    [Theory]
    [InlineData("1, 10, 10", "Preferred, Overflow expensive, Overflow expensive")]
    [InlineData("1, 3, 3", "Preferred, Overflow expensive, Overflow expensive")]
    [InlineData("1, 1, 10, 10, 10", "Preferred, Preferred, none, none, none")]
    public void Neither_one_cheap_worker_nor_many_expensive_ones_set_the_price_of_a_waiting_step(string market, string expected) =>
        Assert.Equal(expected, Describe(market, new(HasWaited: true)));

    [Theory]
    [InlineData("10, 12, 15", "Preferred, Overflow expensive, none")]
    [InlineData("10 busy, 15", "Overflow, Preferred")]
    [InlineData("1 busy, 15", "Preferred, none")]
    public void Price_that_the_budget_has_refused_is_paid_only_if_it_is_usual(string market, string expected) =>
        Assert.Equal(expected, Describe(market, new(RefusedPrice: 15)));

    [Theory]
    [InlineData(false, "Preferred, none, Standby")]
    [InlineData(true, "Preferred, Standby, Standby")]
    public void Interrupted_step_waits_briefly_before_it_accepts_another_agent_of_the_same_peer(bool hasWaited, string expected) =>
        Assert.Equal(expected, Describe("10 trusted, 10 trusted at-peer0, 10 trusted", new(HasWaited: hasWaited) { Interrupted = new("peer0/task.work") }));

    [Fact]
    public void Interrupted_stranger_keeps_its_rank() =>
        Assert.Equal("Overflow, Preferred", Describe("10, 10 trusted", new() { Interrupted = new("peer0/task.work") }));

    [Fact]
    public void Own_budget_approves_its_price() => Assert.Equal("Preferred, Overflow, none", Describe("1, 10, 11", new(ApprovedPrice: 10)));

    [Theory]
    [InlineData("10 slow, 10, 10 proven, 10 proven late", "none, none, Preferred, none")]
    [InlineData("10 slow good late, 10 proven", "none, none")]
    [InlineData("10 slow good late for-minutes, 10 proven, 10 proven wrong", "none, Preferred, none")]
    public void Backup_prefers_a_worker_that_has_delivered(string market, string expected) => Assert.Equal(expected, Describe(market, new(IsBackup: true)));

    [Property(MaxTest = 500)]
    public void Some_worker_is_preferred_every_stranger_has_a_window_and_reputations_change_nothing((byte Price, byte[] Traits)[] market, bool hasWaited)
    {
        var traits = Traits.Keys.Except(["left", "slow", "at-peer0"]).ToList();
        var descriptions = market.Take(6).Select(one => string.Join(' ', [$"{one.Price}", .. one.Traits.Take(3).Select(pick => traits[pick % traits.Count])]));
        var workers = descriptions.Select(Parse).ToList();
        var slandered = workers.Select((worker, i) => worker with { Tool = worker.Tool with { Reputation = i % 2 } }).ToList();

        var selected = WorkerSelection.Select(workers, new(HasWaited: hasWaited));

        Assert.All(selected.Take(1), first => Assert.Equal(Preference.Preferred, first.Preference));
        Assert.Equal(workers.Count == 0, selected.Count == 0);
        Assert.InRange(selected.Sum(candidate => candidate.TrialShare), 0, 0.121);
        Assert.All(selected, candidate => Assert.Equal(workers.Single(worker => worker.Tool == candidate.Tool).IsTrusted, candidate.Track is null));
        Assert.Equal(
            selected,
            WorkerSelection.Select(slandered, new(HasWaited: hasWaited)).Select(one => one with { Tool = one.Tool with { Reputation = 0.5 } })
        );
    }

    private static WorkerRecord Parse(string description, int index)
    {
        var words = description.Split(' ');
        var definition = new ToolDefinition("task.work", "", [], "{}", new Amount(ulong.Parse(words[0], provider: null), Currency.Usdc));
        var tool = new DiscoveredTool(new($"peer{index}/task.work"), definition, $"peer{index}", 0.5, 1, "gossip");
        return words.Skip(1).Aggregate(new WorkerRecord(tool, IsTrusted: false, default, new()), (worker, trait) => Traits[trait](worker));
    }

    private static string Describe(string market, SelectionTerms terms)
    {
        var workers = market.Split(", ").Select(Parse).ToList();
        var selected = WorkerSelection.Select(workers, terms);
        return string.Join(", ", workers.Select(worker => selected.Find(candidate => candidate.Tool == worker.Tool) is { } found ? Describe(found) : "none"));
    }

    private static string Describe(WorkerCandidate candidate) =>
        $"{candidate.Preference}{candidate.TrialShare: 0%;;''}{(candidate.IsExpensive ? " expensive" : "")}";
}
