using Hyperspace.Actors.Learning.Examples;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts;

namespace Hyperspace.Tests.Learning.Trajectories.Curation;

public class ExemplarRankerTests
{
    [Fact]
    public void Exemplar_with_better_credits_ranks_first_among_equally_similar_runs()
    {
        var (a, b) = (Runs.Stored(1, 1.0, "yamux window"), Runs.Stored(2, 1.0, "window of yamux", 1));
        Dictionary<string, (double, double)> credits = new() { [a.Id] = (1, 10), [b.Id] = (9, 10) };
        Assert.Equal([b, a], Rank([a, b], "yamux", credits));
        Assert.Equal([b, a], Rank([b, a], "yamux", credits));
    }

    [Fact]
    public void More_similar_run_ranks_first_among_runs_of_equal_value()
    {
        var (near, far) = (Runs.Stored(1, 1.0, "yamux flow control window"), Runs.Stored(2, 1.0, "noise handshake"));
        Assert.Equal([near, far], Rank([far, near], "yamux window", []));
    }

    [Fact]
    public void Best_run_of_every_goal_ranks_before_the_second_run_of_any_goal()
    {
        var runs = Enumerable.Range(0, 4).Select(i => Runs.Stored(i, 1.0, "yamux window", i)).Append(Runs.Stored(5, 0.8, "noise", 9)).ToList();
        Assert.Equal(runs[4], Rank(runs, "yamux window", [])[1]);
    }

    [Fact]
    public void Failures_and_unverified_repairs_are_excluded_and_verified_repairs_rank_last()
    {
        var (success, failure) = (Runs.Stored(1, 0.8, "noise"), Runs.Stored(2, 0.1, "yamux"));
        var (good, bad) = (Runs.Repair(3, 1.0, "yamux", failure), Runs.Repair(4, 0.5, "yamux", failure));
        Assert.Equal([success, good], Rank([good, success, bad, failure], "yamux", []));
        Assert.Equal((false, false, true), (good.IsSuccess, bad.IsFailure, good.IsVerifiedRepair));
        Assert.Equal(failure.Id, good.Repairs);
    }

    [Fact]
    public void Curriculum_contains_goals_with_mixed_outcomes()
    {
        StoredTrajectory[] Goal(string input, int author, int successes, int failures) =>
            [.. Enumerable.Range(0, successes + failures).Select(i => Runs.Stored(author, i < successes ? 1 : 0, input, i))];
        StoredTrajectory[] runs =
        [
            .. Goal("even", 1, 2, 2),
            .. Goal("often", 1, 4, 1),
            .. Goal("always", 1, 5, 0),
            .. Goal("never", 1, 0, 5),
            .. Goal("rarely", 1, 1, 3),
            .. Goal("even", 2, 0, 9),
            Runs.Repair(1, 1, "never", Runs.Stored(1, 0, "never")),
        ];

        var goals = Curriculum.SelectGoals(runs, peer => peer == Runs.Author(1).PeerId.ToString() ? 1 : 0, 10);
        Assert.Equal([("even", 0.5, 4L, 1.0), ("often", 0.8, 5L, 0.4)], goals.Select(goal => (goal.Input, goal.SuccessRate, goal.Attempts, goal.Value)));
        Assert.Equal("50 % of 4 attempts by 1 peer succeeded.", goals[0].Why);
        Assert.Single(Curriculum.SelectGoals(runs, _ => 1, 1));
    }

    [Fact]
    public void Curriculum_references_the_newest_unrepaired_failure()
    {
        var self = Runs.Author(1).PeerId.ToString();
        var (older, newer) = (Runs.Stored(1, 0, "yamux", 1), Runs.Stored(1, 0.1, "yamux", 2));
        string? Failed(params StoredTrajectory[] repairs) =>
            Assert
                .Single(
                    Curriculum.SelectGoals(
                        [older, newer, Runs.Stored(1, 1, "yamux", 3), Runs.Stored(1, 1, "yamux", 4), .. repairs],
                        peer => peer == self ? 1 : 0,
                        10
                    )
                )
                .FailedTrajectoryId;

        Assert.Equal(newer.Id, Failed());
        Assert.Equal(newer.Id, Failed(Runs.Repair(1, 0.5, "yamux", newer)));
        Assert.Equal(newer.Id, Failed(Runs.Repair(2, 1, "yamux", newer)));
        Assert.Equal(older.Id, Failed(Runs.Repair(1, 1, "yamux", newer)));
        Assert.Null(Failed(Runs.Repair(1, 1, "yamux", newer), Runs.Repair(1, 0.9, "yamux", older)));
    }

    private static IReadOnlyList<StoredTrajectory> Rank(IReadOnlyList<StoredTrajectory> runs, string input, Dictionary<string, (double, double)> credits) =>
        [.. ExemplarRanker.Rank(runs, input, run => credits.GetValueOrDefault(run.Id)).Select(exemplar => exemplar.Run)];
}
