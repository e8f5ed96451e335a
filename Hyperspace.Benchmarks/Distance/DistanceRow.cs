using System.Globalization;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>A figure of the distance benchmark and its target. A row without a limit is reported for information only.</summary>
/// <param name="Name">The name of the figure.</param>
/// <param name="Unit">The unit of the values.</param>
internal sealed record DistanceRow(string Name, string Unit = DistanceRow.Milliseconds)
{
    public const string Milliseconds = "ms";

    /// <summary>The CPU time that an operation may take in addition to its target. This is a third of the shortest default round trip.</summary>
    public const double CpuAllowanceMs = 100;

    /// <summary>The maximum duration, in round trips.</summary>
    public double? MaxRoundTrips { get; init; }

    /// <summary>The row whose duration in the same trial must not be exceeded.</summary>
    public DistanceRow? NoSlowerThan { get; init; }

    /// <summary>The maximum ratio to the baseline.</summary>
    public double? MaxRatio { get; init; }

    /// <summary>The maximum value, in the row's unit.</summary>
    public double? MaxValue { get; init; }

    /// <summary>The target as display text, or an empty string if the row has no target.</summary>
    public string Target =>
        string.Join(
            ", ",
            new[]
            {
                MaxRoundTrips is 0 ? "no network wait" : Format(MaxRoundTrips, " RT"),
                NoSlowerThan is null ? null : $"≤ \"{NoSlowerThan.Name}\"",
                Format(MaxRatio, "×"),
                Format(MaxValue, $" {Unit}"),
            }.OfType<string>()
        );

    /// <summary>Returns the highest value that meets the target, or null if no limit applies or the values that it depends on were not measured.</summary>
    public double? GetLimit(int roundTripMs, double? reference, double? baseline) =>
        new[] { (MaxRoundTrips * roundTripMs) + CpuAllowanceMs, reference + CpuAllowanceMs, MaxRatio * baseline, MaxValue }.Min();

    private static string? Format(double? limit, string unit) => limit is null ? null : string.Create(CultureInfo.InvariantCulture, $"≤ {limit}{unit}");
}
