using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Benchmarks.Simulation;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>The mean and sample standard deviation of a value across several seeds.</summary>
internal sealed record Spread(double Mean, double Deviation, int Count)
{
    public static Spread FromValues(IEnumerable<double> values)
    {
        var all = values.ToList();
        var mean = all.Count == 0 ? double.NaN : all.Average();
        return new Spread(mean, all.Count < 2 ? 0 : Math.Sqrt(all.Sum(v => (v - mean) * (v - mean)) / (all.Count - 1)), all.Count);
    }

    public override string ToString() => ToString("0.000");

    /// <summary>Formats the mean and the standard deviation with the given numeric format.</summary>
    public string ToString(string format)
    {
        string FormatNumber(double value) => value.ToString(format, CultureInfo.InvariantCulture);
        return Count == 0 ? ""
            : Count < 2 ? FormatNumber(Mean)
            : $"{FormatNumber(Mean)} ± {FormatNumber(Deviation)}";
    }
}

/// <summary>A result table from one part of the learning benchmark.</summary>
internal sealed record LearnTable(string Title, IReadOnlyList<string> Columns, IReadOnlyList<IReadOnlyList<string>> Rows);

/// <summary>The results of one part of the learning benchmark.</summary>
/// <param name="Name">The part's name on the command line.</param>
/// <param name="Tables">The measured values.</param>
/// <param name="Figures">The key figures, with their targets.</param>
/// <param name="Panels">The part's plots.</param>
/// <param name="Seconds">The part's duration, in seconds.</param>
internal sealed record LearnPart(
    string Name,
    IReadOnlyList<LearnTable> Tables,
    IReadOnlyList<Figure> Figures,
    IReadOnlyList<PlotPanel> Panels,
    double Seconds = 0
);

/// <summary>The results of all parts of the learning benchmark.</summary>
internal sealed record LearnReport(LearnSettings Settings, IReadOnlyList<LearnPart> Parts)
{
    private static readonly JsonSerializerOptions CamelCase = new(JsonSerializerDefaults.Web)
    {
        NumberHandling = JsonNumberHandling.AllowReadingFromString | JsonNumberHandling.AllowNamedFloatingPointLiterals,
    };

    /// <summary>Whether every figure met its target.</summary>
    public bool IsMet => Parts.SelectMany(static p => p.Figures).All(static f => f.Met != false);

    public string ToJson() =>
        JsonSerializer.Serialize(
            new
            {
                Settings.Seeds,
                Settings.Peers,
                Settings.Runs,
                parts = Parts.Select(static p => new
                {
                    p.Name,
                    p.Tables,
                    p.Figures,
                    p.Seconds,
                }),
                machine = FigureReport.DescribeMachine(),
            },
            CamelCase
        );

    public string ToMarkdown()
    {
        var text = new StringBuilder();
        foreach (var table in Parts.SelectMany(static p => p.Tables))
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"**{table.Title}**\n\n| {string.Join(" | ", table.Columns)} "
                    + $"|\n|{string.Concat(table.Columns.Select(static (_, i) => i == 0 ? "---|" : "--:|"))}\n"
            );
            foreach (var row in table.Rows)
            {
                text.Append(CultureInfo.InvariantCulture, $"| {string.Join(" | ", row)} |\n");
            }

            text.Append('\n');
        }

        text.Append(new FigureReport([.. Parts.SelectMany(static p => p.Figures)]).ToMarkdown());
        return text.Append(
                CultureInfo.InvariantCulture,
                $"\n{string.Join(", ", Parts.Select(static p => string.Create(CultureInfo.InvariantCulture, $"{p.Name} {p.Seconds:0} s")))}\n"
            )
            .ToString();
    }

    /// <summary>Renders the parts' plots side by side as SVG, or returns null if there are no plots.</summary>
    public string? Plot() => Parts.SelectMany(static p => p.Panels).ToList() is { Count: > 0 } panels ? SvgPlot.Render("runs per peer", panels) : null;
}
