using Hyperspace.Actors.Learning.Examples;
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

    [Theory]
    [InlineData(0.5, 0, 1)]
    [InlineData(0.75, 0, 0.5)]
    [InlineData(1, 0, 0)]
    [InlineData(0, 2, 0)]
    [InlineData(0.5, 3, 0.25)]
    public void Proposer_earns_most_for_a_new_task_that_is_solved_half_the_time(double rate, int similar, double reward) =>
        Assert.Equal(reward, PracticeRules.GetTaskReward(rate, similar));
}
