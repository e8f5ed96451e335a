using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons;

namespace Hyperspace.Tests.Learning;

public class TokenBudgetTests
{
    [Fact]
    public void Budget_is_filled_with_the_best_items_that_fit()
    {
        var budget = new TokenBudget(6);
        Assert.Equal([2, 1], budget.Take([2, 5, 1, 1], size => size, maxCount: 2));
        Assert.Equal([3], budget.Take([4, 3, 1], size => size));
        Assert.Equal(6, budget.Spent);
    }

    [Fact]
    public void Token_count_matches_the_o200k_encoding()
    {
        Assert.Equal(2, TokenCounter.Count("hello world"));
        Assert.Equal(0, TokenCounter.Count(""));
    }
}
