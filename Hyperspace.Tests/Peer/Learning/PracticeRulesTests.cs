using Hyperspace.Actors.Learning.Delivery.Contexts;
using Hyperspace.Host.Cli.Practice;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

public class PracticeRulesTests
{
    [Fact]
    public void Runs_that_differ_by_a_build_number_form_one_goal()
    {
        var builds = Enumerable.Range(0, 10).Select(i => Runs.Stored(1, i % 2, $"Fix the failing build #{4100 + i} at commit a{i}f3c", i));
        var goal = Assert.Single(Curriculum.SelectGoals([.. builds, Runs.Stored(1, 1, "Fix the typo in the changelog")], _ => 1, 10));
        Assert.Equal((0.5, 10L), (goal.SuccessRate, goal.Attempts));
    }

    [Fact]
    public void Similar_tasks_are_held_out_together()
    {
        string[] texts = ["Sort the list", "Fix build 1", "Fix build 2", "Rename a column", "Parse the date"];
        var (_, heldOut) = PracticeTask.Split([.. texts.Select(text => PracticeTask.Parse(text)!)]);
        Assert.Equal(["Fix build 1", "Fix build 2", "Parse the date"], heldOut.Select(task => task.Text));
    }

    [Theory]
    [InlineData(0.5, 0, 1)]
    [InlineData(0.75, 0, 0.5)]
    [InlineData(1, 0, 0)]
    [InlineData(0, 2, 0)]
    [InlineData(0.5, 3, 0.25)]
    public void Proposer_earns_most_for_a_new_task_that_is_solved_half_the_time(double rate, int similar, double reward) =>
        Assert.Equal(reward, PracticeRules.GetTaskReward(rate, similar));

    [Theory]
    [InlineData(0, 0, false)]
    [InlineData(1, 0, false)]
    [InlineData(2, 0, true)]
    [InlineData(3, 1, false)]
    [InlineData(4, 1, true)]
    [InlineData(0, 5, false)]
    [InlineData(1000, 1000, false)]
    public void Candidate_needs_more_gains_than_chance_explains(int gains, int losses, bool isKept)
    {
        bool[] changed = [.. Enumerable.Repeat(true, gains), .. Enumerable.Repeat(false, losses)];
        Assert.Equal(isKept, new HeldOutScore([true, false, .. changed]).Beats(new([true, false, .. changed.Select(passed => !passed)])));
    }

    [Theory]
    [InlineData(81, 263, 0.2553, 0.3662)]
    [InlineData(0, 20, 0, 0.1611)]
    public void Interval_matches_published_Wilson_intervals(int passed, int tasks, double low, double high)
    {
        var score = new HeldOutScore([.. Enumerable.Range(0, tasks).Select(i => i < passed)]);
        Assert.Equal((low, high), (score.Low, score.High));
    }
}
