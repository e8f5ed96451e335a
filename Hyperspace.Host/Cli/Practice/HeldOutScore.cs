using System.Globalization;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>The results of one pass over the held-out tasks.</summary>
/// <param name="results">Whether each task passed, in the order of the tasks.</param>
internal sealed class HeldOutScore(IReadOnlyList<bool> results)
{
    private const double Z = 1.96;

    // Two gains without a loss just pass. A stricter level would need more runs than most users can pay for.
    private const double MaxChance = 0.25;

    private readonly IReadOnlyList<bool> _results = results;

    public int Tasks => _results.Count;

    public int Passed => _results.Count(passed => passed);

    /// <summary>The lower end of the success rate's 95% Wilson interval.</summary>
    public double Low => GetBound(-Z);

    /// <summary>The upper end of the success rate's 95% Wilson interval.</summary>
    public double High => GetBound(Z);

    /// <summary>Returns whether this pass is better than another by a one-sided sign test on the tasks whose results differ.</summary>
    public bool Beats(HeldOutScore other)
    {
        var changed = _results.Where((passed, i) => passed != other._results[i]).ToList();
        var losses = changed.Count(passed => !passed);
        var chance = 0.0;
        var logTerm = -(double)changed.Count;
        for (var k = 0; k <= losses; k++)
        {
            chance += Math.Pow(2, logTerm);
            logTerm += Math.Log2((changed.Count - k) / (k + 1.0));
        }

        return chance <= MaxChance;
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Passed} of {Tasks} (95% interval {Low:0%} to {High:0%})");

    private double GetBound(double z) =>
        Math.Round(Math.Abs(Passed + (z * z / 2) + (z * Math.Sqrt(((double)Passed * (Tasks - Passed) / Tasks) + (z * z / 4)))) / (Tasks + (z * z)), 4);
}
