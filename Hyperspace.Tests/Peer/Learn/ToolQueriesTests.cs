using Hyperspace.Benchmarks.Learn;

namespace Hyperspace.Tests.Learn;

public class ToolQueriesTests
{
    private static readonly Dictionary<string, string> Tools = new() { ["Weather"] = "Forecasts.", ["PDF&URLTool"] = "Reads documents." };

    [Fact]
    public void Quoted_fields_can_contain_commas_quotes_and_line_breaks()
    {
        var data = ToolQueries.Parse(Tools, "Query,Tool\r\nWill it rain?,Weather\r\n\"Read \"\"this\"\",\nplease\",PDF&URLTool\r\n");

        Assert.Equal([new LabelledQuery("Will it rain?", "Weather"), new LabelledQuery("Read \"this\",\nplease", "PDF&URLTool")], data.Queries.ToList());
    }

    [Theory]
    [InlineData("")]
    [InlineData("Tool,Query\nWeather,Will it rain?\n")]
    [InlineData("Query,Tool\nWill it rain?,Unknown\n")]
    [InlineData("Query,Tool\nWill it rain?\n")]
    public void Malformed_CSV_is_rejected(string csv) => Assert.Throws<InvalidDataException>(() => ToolQueries.Parse(Tools, csv));

    [Fact]
    public void Split_is_deterministic_for_a_seed_and_its_sets_are_disjoint()
    {
        var csv = "Query,Tool\n" + string.Concat(Enumerable.Range(0, 40).Select(i => $"query {i / 2},Weather\n"));
        var data = ToolQueries.Parse(Tools, csv);
        var (split, again, other) = (data.Split(1, 5), data.Split(1, 5), data.Split(2, 5));

        Assert.Equal((15, 5), (split.Train.Length, split.HeldOut.Length));
        Assert.Empty(split.Train.Intersect(split.HeldOut));
        Assert.Equal(split.HeldOut.ToList(), again.HeldOut.ToList());
        Assert.NotEqual(split.HeldOut.ToList(), other.HeldOut.ToList());
        Assert.Throws<InvalidDataException>(() => data.Split(1, 20));
    }

    [Fact]
    public void Evaluation_reports_top_1_accuracy_and_false_first_rates_per_tool()
    {
        var evaluated = Evaluation.Create(
            [new LabelledQuery("a", "Weather"), new LabelledQuery("b", "Weather"), new LabelledQuery("c", "PDF&URLTool"), new LabelledQuery("d", "Weather")],
            ["Weather", "PDF_URLTool", "PDF_URLTool", null]
        );

        Assert.Equal(0.5, evaluated.Accuracy);
        Assert.Equal(1 / 3.0, evaluated.FalseTopRates["PDF_URLTool"]);
        Assert.DoesNotContain("Weather", evaluated.FalseTopRates.Keys);
    }
}
