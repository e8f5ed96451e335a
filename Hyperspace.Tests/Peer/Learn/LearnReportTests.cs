using Hyperspace.Benchmarks.Learn;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Tests.Learn;

public class LearnReportTests
{
    [Theory]
    [InlineData(0.9, 1, true)]
    [InlineData(0.89, 1, false)]
    [InlineData(double.NaN, 1, false)]
    [InlineData(1, double.NaN, false)]
    [InlineData(1, 0, false)]
    public void Minimum_ratio_target_is_met_only_by_a_valid_number_at_or_above_it(double value, double beside, bool met) =>
        Assert.Equal(met, ReportOf(new Figure("accuracy", value, "", beside, "clean", RatioAtLeast: 0.9)).IsMet);

    [Theory]
    [InlineData(2, 1, true)]
    [InlineData(2.1, 1, false)]
    [InlineData(0, 0, true)]
    [InlineData(0.1, 0, false)]
    [InlineData(double.NaN, 1, false)]
    public void Maximum_ratio_target_is_met_only_by_a_valid_number_at_or_below_it(double value, double beside, bool met) =>
        Assert.Equal(met, ReportOf(new Figure("success", value, "", beside, "clean", RatioAtMost: 2)).IsMet);

    [Fact]
    public void NaN_figure_without_a_target_passes_and_serializes_to_JSON()
    {
        var report = ReportOf(new Figure("bytes", double.NaN, "B"));

        Assert.True(report.IsMet);
        Assert.Contains("NaN", report.ToJson(), StringComparison.Ordinal);
    }

    [Fact]
    public void Recovery_time_is_infinite_if_accuracy_is_still_low_at_the_last_check()
    {
        Assert.Equal(0, PoisoningAttacks.GetRecoveryRuns(lastDegradedRun: 0));
        Assert.Equal(96 + LearnerNetwork.RunsPerRound, PoisoningAttacks.GetRecoveryRuns(lastDegradedRun: 96));
        Assert.Equal(double.PositiveInfinity, PoisoningAttacks.GetRecoveryRuns(lastDegradedRun: PoisoningAttacks.ObservationRuns));
    }

    [Fact]
    public void Times_are_reported_as_a_median_with_the_number_of_seeds_that_finished()
    {
        var figures = new PoisonFigures(_ => { });
        foreach (var runs in (double[])[16, double.PositiveInfinity, 96, 0])
        {
            figures.Add("back for good", runs);
        }

        Assert.Equal(["back for good", "56", "16, never, 96, 0", "3 of 4"], figures.ToDurationTable(240).Rows.Single());
        Assert.Equal(double.PositiveInfinity, PoisonFigures.Median([16, double.PositiveInfinity, double.PositiveInfinity]));
    }

    private static LearnReport ReportOf(Figure figure) =>
        new(
            new LearnSettings(ToolQueries.Parse(new Dictionary<string, string>(), "Query,Tool\n"), 1, 1, 1, 0, 1, 0, []),
            [new LearnPart("poison", [], [figure], [])]
        );
}
