using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning.Trajectories;

public class RunVerdictTests
{
    [Theory]
    [InlineData(true, true, false)]
    [InlineData(true, false, true)]
    [InlineData(false, true, false)]
    [InlineData(false, false, false)]
    public void Later_rejection_overrules_the_first_reward_unless_only_that_is_a_reviewers(bool isFirstReviewed, bool isLaterReviewed, bool isAccepted)
    {
        var first = new Feedback { IsReviewer = isFirstReviewed, Reward = 1 };
        var later = new Feedback { IsReviewer = isLaterReviewed, TimeMs = 1 };

        Assert.Equal(isAccepted, Verdict.From([later, first])?.IsAccepted);
    }

    [Theory]
    [InlineData(1.0, true, "yamux", true)]
    [InlineData(1.0, false, "yamux", false)]
    [InlineData(0.0, true, "yamux", false)]
    [InlineData(0.5, true, "yamux", null)]
    [InlineData(0.5, false, "yamux", false)]
    [InlineData(0.6, true, "", true)]
    [InlineData(0.4, true, "", false)]
    public void Failed_step_or_failed_run_is_a_negative_outcome_for_the_tool(double reward, bool ok, string input, bool? isGood) =>
        Assert.Equal(isGood is { } good ? [Outcome.ResultOf(good)] : [], GetResults(reward, reward, ok, input, isFirst: true));

    [Fact]
    public void Later_verdict_replaces_the_answers_score_and_counts_no_failed_call_again()
    {
        Assert.Equal([OutcomeResult.Failed], GetResults(firstReward: 1, reward: 0, ok: true, "yamux", isFirst: false));
        Assert.Empty(GetResults(firstReward: 1, reward: 0, ok: false, "yamux", isFirst: false));
    }

    private static IEnumerable<OutcomeResult> GetResults(double firstReward, double reward, bool ok, string input, bool isFirst)
    {
        var run = new LoggedRun("run", new(Runs.TaskType, Audience.Private), Runs.Now) { Feedback = [new Feedback { Reward = reward }] };
        var content = new RunContent { Run = Runs.Stored(1, firstReward, input, 0, Runs.Call("docs-search", "{}", ok)).Parse() };
        return RunEffects.GetToolOutcomes(run, content, isFirst)?.Outcomes.Select(outcome => outcome.Result) ?? [];
    }
}
