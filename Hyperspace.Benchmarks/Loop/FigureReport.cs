using System.Globalization;
using System.Text;
using System.Text.Json;

namespace Hyperspace.Benchmarks.Loop;

/// <summary>One measured value, with an optional baseline value from other software in the same run and an optional target.</summary>
/// <param name="Name">The name of the measurement.</param>
/// <param name="Value">The value for Hyperspace.</param>
/// <param name="Unit">The unit of the value.</param>
/// <param name="Peer">The baseline value, or null if there is no baseline.</param>
/// <param name="PeerName">The name of the baseline.</param>
/// <param name="AtMost">The maximum value that meets the target, in the same unit.</param>
/// <param name="RatioAtLeast">The minimum ratio of the value to the baseline that meets the target.</param>
/// <param name="RatioAtMost">The maximum ratio of the value to the baseline that meets the target.</param>
/// <param name="AtLeast">The minimum value that meets the target, in the same unit.</param>
internal sealed record Figure(
    string Name,
    double Value,
    string Unit,
    double? Peer = null,
    string? PeerName = null,
    double? AtMost = null,
    double? RatioAtLeast = null,
    double? RatioAtMost = null,
    double? AtLeast = null
)
{
    /// <summary>The ratio of the value to the baseline, or null if there is no positive baseline.</summary>
    public double? Ratio => Peer is > 0 ? Value / Peer : null;

    /// <summary>Whether the target is met, or null if there is no target or a ratio target has no baseline. NaN never meets a target.</summary>
    public bool? Met =>
        AtMost is { } max ? Value <= max
        : AtLeast is { } min ? Value >= min
        : Peer is not { } peer ? null
        : RatioAtLeast is { } minRatio ? peer > 0 && Value >= minRatio * peer
        : RatioAtMost is { } maxRatio ? Value <= maxRatio * peer
        : null;

    /// <summary>The target as display text, or an empty string if there is no target.</summary>
    public string Bar =>
        AtMost is { } max ? $"≤ {FigureReport.FormatNumber(max)} {Unit}"
        : AtLeast is { } min ? $"≥ {FigureReport.FormatNumber(min)} {Unit}"
        : RatioAtLeast is { } minRatio ? $"≥ {minRatio.ToString(CultureInfo.InvariantCulture)}×"
        : RatioAtMost is { } maxRatio ? $"≤ {maxRatio.ToString(CultureInfo.InvariantCulture)}×"
        : "";
}

/// <summary>All figures from one benchmark run.</summary>
internal sealed record FigureReport(IReadOnlyList<Figure> Figures)
{
    private static readonly JsonSerializerOptions CamelCase = new(JsonSerializerDefaults.Web);

    public string ToJson() => JsonSerializer.Serialize(new { figures = Figures, machine = DescribeMachine() }, CamelCase);

    public string ToMarkdown()
    {
        var hasTargets = Figures.Any(f => f.Met is not null);
        var text = new StringBuilder(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{DescribeMachine()}\n\n| figure | Hyperspace | baseline | ratio "
                    + $"|{(hasTargets ? " target | |" : "")}\n|---|---|---|---|{(hasTargets ? "---|---|" : "")}\n"
            )
        );
        foreach (var figure in Figures)
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"| {figure.Name} | {FormatNumber(figure.Value)} {figure.Unit} | "
                    + $"{(figure.Peer is { } peer ? $"{figure.PeerName}: {FormatNumber(peer)} {figure.Unit}" : "")} | "
                    + $"{(figure.Ratio is { } ratio ? ratio.ToString("0.00", CultureInfo.InvariantCulture) + "×" : "")} "
                    + $"|{(hasTargets ? $" {figure.Bar} | {(figure.Met is { } met ? met ? "met" : "missed" : "")} |" : "")}\n"
            );
        }

        return text.ToString();
    }

    /// <summary>Returns a description of the machine that runs the benchmark.</summary>
    public static string DescribeMachine() =>
        $"{Environment.ProcessorCount} cores, {System.Runtime.InteropServices.RuntimeInformation.OSDescription}, .NET {Environment.Version}";

    /// <summary>Formats a value with about three significant digits. Integers are formatted without decimals.</summary>
    public static string FormatNumber(double value) =>
        value.ToString(
            value >= 100 || double.IsInteger(value) ? "#,0"
                : value >= 10 ? "0.0"
                : "0.000",
            CultureInfo.InvariantCulture
        );
}

/// <summary>The measured latencies of one operation.</summary>
internal sealed class Latencies
{
    private readonly List<double> _milliseconds = [];

    public void Add(TimeSpan latency) => _milliseconds.Add(latency.TotalMilliseconds);

    public double Percentile(double quantile)
    {
        var sorted = _milliseconds.Order().ToList();
        return sorted[Math.Min(sorted.Count - 1, (int)(sorted.Count * quantile))];
    }
}
