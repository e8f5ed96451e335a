using System.Globalization;
using Hyperspace.Benchmarks.Simulation;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>A table of several data series, indexed by runs per peer, with one value for each seed.</summary>
internal sealed class CurveTable(IReadOnlyList<string> kinds)
{
    private readonly SortedDictionary<int, Dictionary<string, List<double>>> _values = [];

    public void Add(string kind, int runs, double value)
    {
        if (!_values.TryGetValue(runs, out var at))
        {
            _values.Add(runs, at = kinds.ToDictionary(static k => k, static _ => new List<double>(), StringComparer.Ordinal));
        }

        at[kind].Add(value);
    }

    public Spread GetSpread(string kind, int runs) => Spread.FromValues(_values[runs][kind]);

    public double GetLatest(string kind, int runs) => _values[runs][kind][^1];

    /// <summary>Formats the latest seed's values at the given run count.</summary>
    public string FormatLatest(int runs) =>
        string.Join(
            ", ",
            kinds.Where(k => _values[runs][k].Count > 0).Select(k => string.Create(CultureInfo.InvariantCulture, $"{_values[runs][k][^1]:0.000} {k}"))
        );

    public LearnTable ToTable(string title) =>
        new(
            title,
            ["runs per peer", .. kinds],
            [
                .. _values.Keys.Select(runs =>
                    (IReadOnlyList<string>)[runs.ToString(CultureInfo.InvariantCulture), .. kinds.Select(k => GetSpread(k, runs).ToString())]
                ),
            ]
        );

    /// <summary>Creates a plot of the means. The axis of runs is logarithmic, so the values at zero runs are omitted.</summary>
    public PlotPanel ToPanel(string title) =>
        new(
            title,
            [.. kinds.Select(k => new PlotSeries(k, [.. _values.Keys.Where(static runs => runs > 0).Select(runs => ((double)runs, GetSpread(k, runs).Mean))]))]
        );
}
