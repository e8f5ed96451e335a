using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests which errors belong to a lesson, and when their counts are evidence. An x is a session with the error, and a dot is one without.</summary>
public class ErrorComparisonTests
{
    [Theory]
    [InlineData("xx.xxx.xxx.x", "............", true, true)]
    [InlineData("xx.xxx.xxx.x", "............", false, false)]
    [InlineData("xx.xxx.xxx.x", "....", true, false)]
    [InlineData("xx", "........................................", true, false)]
    [InlineData("x..x..x..x..x..", "....x......x...", true, false)]
    public void Gain_needs_enough_warned_sessions_and_more_errors_than_those_that_prompted_the_lesson(string before, string after, bool warned, bool isRarer) =>
        Assert.Equal(isRarer, Compare(before, after, warned).IsRarer);

    [Theory]
    [InlineData("x..x..x..", "x..x..x..x..x..", true)]
    [InlineData("x..x..x..", "x..x..x..x..", false)]
    [InlineData("....................xx", "x..x..x..x..x..", false)]
    [InlineData("", "xxx.xx", true)]
    public void Error_persists_if_it_is_as_frequent_as_before_or_follows_nearly_every_delivery(string before, string after, bool persists) =>
        Assert.Equal(persists, Compare(before, after, warned: true).PersistedDay > 0);

    [Fact]
    public void Placebo_rarely_earns_a_gain_although_it_is_judged_after_every_session()
    {
        var random = new Random(1);
        var gains = Enumerable
            .Range(0, 500)
            .Count(_ =>
            {
                var rate = random.NextDouble();
                var sessions = string.Concat(Enumerable.Range(0, 80).Select(_ => random.NextDouble() < rate ? 'x' : '.'));
                return Enumerable.Range(21, 60).Any(end => Compare(sessions[..20] + "xx", sessions[20..end], warned: true).IsRarer);
            });
        Assert.InRange(gains, 0, 10);
    }

    [Fact]
    public void Probability_matches_the_tea_tasting_experiment() => Assert.Equal(17.0 / 70, ErrorComparison.GetProbability(3, 4, 1, 4), 9);

    [Fact]
    public void Baseline_outlasts_its_sessions() => Assert.Equal(3, Compare("x", "..", warned: true, Compare("xx.x", "", warned: true)).ErrorsBefore);

    [Theory]
    [InlineData("/usr/bin/python: No module named pytest", "On No module named pytest, use uv.", true)]
    [InlineData("/usr/bin/python: No module named yaml", "\"No module named pytest\": use uv.", false)]
    [InlineData("bash: python: command not found", "\"zsh: command not found: python\": use python3.", true)]
    [InlineData("Error: lock 17 is held by another deploy", "If it says 'lock 4 is held', wait.", true)]
    [InlineData("unknown flag: --stat", "Pass --stat to git diff if the size is unknown.", false)]
    public void Lesson_is_about_an_error_only_if_it_quotes_it(string error, string lesson, bool isQuoted) =>
        Assert.Equal(isQuoted, LessonQuotes.From(lesson).Quotes(ErrorSignature.From(error)!.Text));

    private static ErrorRates Compare(string before, string after, bool warned, ErrorRates? earlier = null)
    {
        var written = DateTimeOffset.UnixEpoch;
        var later = after.Select(mark => new SessionSample(written.AddDays(1), mark == 'x', warned, warned, warned && mark == 'x'));
        return ErrorComparison.Compare([.. before.Select(mark => new SessionSample(written, mark == 'x')), .. later], written, earlier);
    }
}
