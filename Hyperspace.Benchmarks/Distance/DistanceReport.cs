using System.Globalization;
using System.Text;
using System.Text.Json;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>The values of one row for one build.</summary>
/// <param name="Values">The value at each round-trip time in milliseconds. A failed measurement is null.</param>
/// <param name="RoundTrips">The growth of a duration with the round-trip time, or the plain quotient if only one round-trip time was measured.</param>
/// <param name="FixedMs">The part of a duration that does not depend on the round-trip time, or null if only one round-trip time was measured.</param>
internal sealed record DistanceSeries(IReadOnlyDictionary<int, double?> Values, double? RoundTrips, double? FixedMs)
{
    /// <summary>Returns the values of a row in the given trials, or null if there are no trials.</summary>
    public static DistanceSeries? From(DistanceRow row, IEnumerable<Trial> trials)
    {
        var values = trials.ToDictionary(trial => trial.Variant.RoundTripMs, trial => trial.Values.TryGetValue(row, out var value) ? value : (double?)null);
        if (values.Count == 0 || row.Unit != DistanceRow.Milliseconds)
        {
            return values.Count == 0 ? null : new DistanceSeries(values, null, null);
        }

        var (near, far) = (values.Keys.Min(), values.Keys.Max());
        var slope = near == far ? values[near] / near : (values[far] - values[near]) / (far - near);
        return new DistanceSeries(values, slope, near == far ? null : values[near] - (slope * near));
    }

    public string Format(string unit)
    {
        var values = string.Join("; ", Values.Values.Select(value => value is { } v ? $"{FigureReport.FormatNumber(v)} {unit}" : "failed"));
        return (RoundTrips, FixedMs) switch
        {
            ({ } trips, { } rest) => string.Create(CultureInfo.InvariantCulture, $"{trips:0.0;-0.0;0.0} RT {rest:+ #,0;− #,0} ms ({values})"),
            ({ } trips, null) => string.Create(CultureInfo.InvariantCulture, $"{trips:0.0} RT ({values})"),
            _ => values,
        };
    }
}

/// <summary>One row of the report.</summary>
/// <param name="Name">The name of the figure.</param>
/// <param name="Unit">The unit of the values.</param>
/// <param name="Build">The values of the measured build.</param>
/// <param name="Baseline">The values of the baseline, or null if it was skipped.</param>
/// <param name="Target">The target as display text.</param>
/// <param name="Met">Whether the target is met at every round-trip time, or null if there is no target or nothing to compare with.</param>
internal sealed record DistanceFigure(string Name, string Unit, DistanceSeries Build, DistanceSeries? Baseline, string Target, bool? Met)
{
    public static DistanceFigure From(DistanceRow row, IReadOnlyList<Trial> trials)
    {
        var ours = trials.Where(trial => !trial.Variant.IsBaseline).ToList();
        var (build, baseline) = (DistanceSeries.From(row, ours)!, DistanceSeries.From(row, trials.Except(ours)));
        var reference = row.NoSlowerThan is null ? null : DistanceSeries.From(row.NoSlowerThan, ours);
        var verdicts = build
            .Values.Select(pair =>
                pair.Value is not { } value ? false
                : row.GetLimit(pair.Key, reference?.Values[pair.Key], baseline?.Values[pair.Key]) is { } limit ? value <= limit
                : (bool?)null
            )
            .ToList();
        var met =
            row.Target.Length == 0 ? null
            : verdicts.Contains(false) ? false
            : verdicts.Contains(null) ? (bool?)null
            : true;
        return new DistanceFigure(row.Name, row.Unit, build, baseline, row.Target, met);
    }
}

/// <summary>The figures and failures of one run of the distance benchmark.</summary>
internal sealed record DistanceReport(IReadOnlyList<int> RoundTripsMs, IReadOnlyList<DistanceFigure> Figures, IReadOnlyList<string> Failures)
{
    public string Machine { get; } = FigureReport.DescribeMachine();

    public string ToJson() => JsonSerializer.Serialize(this, JsonSerializerOptions.Web);

    public string ToMarkdown()
    {
        var text = new StringBuilder();
        text.AppendLine(CultureInfo.InvariantCulture, $"{Machine}. Round trip (RT): {string.Join("; ", RoundTripsMs)} ms.");
        text.AppendLine(CultureInfo.InvariantCulture, $"A target in RT or relative to another row allows {DistanceRow.CpuAllowanceMs} ms of CPU time.");
        text.AppendLine().AppendLine("| figure | this build | baseline | target | |").AppendLine("|---|---|---|---|---|");
        foreach (var figure in Figures)
        {
            var verdict = figure.Met switch
            {
                true => "met",
                false => "missed",
                null => figure.Target.Length == 0 ? "" : "not compared",
            };
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"| {figure.Name} | {figure.Build.Format(figure.Unit)} | {figure.Baseline?.Format(figure.Unit)} | {figure.Target} | {verdict} |"
            );
        }

        return text.AppendJoin("", Failures.Select(failure => $"\nFailed: {failure}")).ToString();
    }
}
