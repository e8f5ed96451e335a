using FsCheck.Xunit;
using Hyperspace.Actors.Learning.Delivery.Contexts;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

public class ContextTokenBudgetTests
{
    [Fact]
    public void Budget_is_filled_with_the_best_bullets_then_the_best_exemplars_that_fit()
    {
        BulletView Bullet(string text) => new(text, "insights", text, 1, 0, 0.5, [], 1);
        StoredTrajectory[] runs = [Runs.Stored(1, 1, "a long input of many words and more"), Runs.Stored(1, 1, "b")];
        var exemplars = TrajectoryMapper.ToViews(runs).ToList();
        FittedContext Fit(int? budget) =>
            ContextTokenBudget.Fit([Bullet("one two"), Bullet("three four five six seven"), Bullet("eight")], exemplars, 8, budget, text =>
                text.Split(' ', StringSplitOptions.RemoveEmptyEntries).Length
            );

        Assert.Equal((3, 2, Fit(null).Tokens), (Fit(null).Bullets.Count, Fit(null).Exemplars.Count, Fit(1_000).Tokens));
        var small = Fit(6);
        Assert.Equal(["one two", "eight"], small.Bullets.Select(bullet => bullet.Text));
        Assert.Equal([exemplars[1]], small.Exemplars);
        Assert.Equal(6, small.Tokens);
        Assert.Empty(Fit(1).Bullets);
    }

    [Fact]
    public void Token_count_matches_the_o200k_encoding()
    {
        Assert.Equal(2, TokenCounter.Count("hello world"));
        Assert.Equal(0, TokenCounter.Count(""));
    }
}
