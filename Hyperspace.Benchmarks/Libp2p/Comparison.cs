using System.Globalization;
using System.Text;
using System.Text.Json;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Libp2p;

/// <summary>One measurement of Hyperspace and js-libp2p from the same run, with the target for their ratio.</summary>
/// <param name="Name">The name of the measurement.</param>
/// <param name="Unit">The unit of both values.</param>
/// <param name="Ours">The value for Hyperspace.</param>
/// <param name="Js">The value for js-libp2p.</param>
/// <param name="Bar">
/// The target for the ratio of Hyperspace to js-libp2p, or null if there is no target. It is a minimum if higher values are better, and a maximum otherwise.
/// </param>
/// <param name="MoreIsBetter">Whether higher values are better, as they are for rates.</param>
internal sealed record Comparison(string Name, string Unit, double Ours, double Js, double? Bar = null, bool MoreIsBetter = false)
{
    public double Ratio => Ours / Js;

    public bool? Met =>
        Bar is not { } bar ? null
        : MoreIsBetter ? Ratio >= bar
        : Ratio <= bar;

    /// <summary>Returns the median of the values.</summary>
    public static double Median(IEnumerable<double> values)
    {
        var sorted = values.Order().ToList();
        return sorted[sorted.Count / 2];
    }
}

/// <summary>All comparisons from one run of the libp2p benchmark.</summary>
internal sealed record ComparisonReport(IReadOnlyList<Comparison> Figures)
{
    private static readonly JsonSerializerOptions CamelCase = new(JsonSerializerDefaults.Web);

    public string ToJson() => JsonSerializer.Serialize(new { figures = Figures, machine = FigureReport.DescribeMachine() }, CamelCase);

    public string ToMarkdown()
    {
        var text = new StringBuilder(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{FigureReport.DescribeMachine()}\n\n| figure | Hyperspace | js-libp2p 3 | ratio | target | |\n|---|---|---|---|---|---|\n"
            )
        );
        foreach (var f in Figures)
        {
            var bar = f.Bar is { } b ? $"{(f.MoreIsBetter ? "≥" : "≤")} {b.ToString(CultureInfo.InvariantCulture)}×" : "";
            text.Append(
                CultureInfo.InvariantCulture,
                $"| {f.Name} | {FigureReport.FormatNumber(f.Ours)} {f.Unit} | {FigureReport.FormatNumber(f.Js)} {f.Unit} | {f.Ratio:0.00}× | {bar} | "
                    + $"{(f.Met is { } met ? met ? "met" : "missed" : "")} |\n"
            );
        }

        return text.ToString();
    }
}
