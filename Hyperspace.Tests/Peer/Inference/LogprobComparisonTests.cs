using Hyperspace.Actors.Inference.Checks;

namespace Hyperspace.Tests.Inference;

public class LogprobComparisonTests
{
    [Theory]
    [InlineData("abcde", 0.002, CheckVerdict.Passed)]
    [InlineData("abcxy", 0.07, CheckVerdict.Passed)]
    [InlineData("abcde", 0.25, CheckVerdict.Inconclusive)]
    [InlineData("abcde", 0.8, CheckVerdict.Failed)]
    [InlineData("abxyz", 0, CheckVerdict.Failed)]
    [InlineData("vwxyz", 0, CheckVerdict.Failed)]
    public void Verdict_follows_the_median_gap_and_missing_tokens_count_against_the_seller(string tokens, double shift, CheckVerdict expected)
    {
        var gap = LogprobComparison.GetGap(Create("abcde", 0), Create(tokens, shift))!.Value;

        Assert.Equal(expected, LogprobComparison.Judge([.. Enumerable.Repeat(gap, LogprobComparison.MinProbes)]).Verdict);
    }

    [Fact]
    public void Outliers_do_not_change_the_verdict_and_too_few_prompts_give_none()
    {
        Assert.Equal((CheckVerdict.Passed, 0.01), LogprobComparison.Judge([10, 0.01, 0, 10, 0]));
        Assert.Equal((CheckVerdict.Failed, 2), LogprobComparison.Judge([10, 2, 0, 10, 0]));
        Assert.Equal((CheckVerdict.Inconclusive, null), LogprobComparison.Judge([10, 10, 10, 10]));
    }

    [Fact]
    public void Partial_characters_and_absent_logprobs_are_not_compared()
    {
        Assert.Equal(0, LogprobComparison.GetGap(Create("ab\uFFFD\uFFFD\uFFFD", 0), Create("abxyz", 0)));
        Assert.Null(LogprobComparison.GetGap(Create("a\uFFFD", 0), Create("abcde", 0)));
        Assert.Null(LogprobComparison.GetGap(Create("abcde", 0), []));
    }

    [Theory]
    [InlineData("""[{"token":"a","top_logprobs":[{"token":"a","logprob":-1,"bytes":[97]},null,{"logprob":-2}]}]""", 1)]
    [InlineData("""[{"top_logprobs":[{"token":"a","logprob":"low"}]}]""", 0)]
    [InlineData("[null]", 0)]
    [InlineData("{", 0)]
    [InlineData(null, 0)]
    public void Malformed_logprobs_are_ignored(string? json, int expected) => Assert.Equal(expected, LogprobComparison.Parse(json).Count);

    private static List<TokenLogprob> Create(string tokens, double shift) => [.. tokens.Select((token, i) => new TokenLogprob($"{token}", -1 - i - shift))];
}
