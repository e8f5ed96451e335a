using System.Globalization;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>The results of poisoning attacks across seeds, keyed by name and in the order first added.</summary>
/// <param name="tell">Receives a progress message for each result.</param>
internal sealed class PoisonFigures(Action<string> tell)
{
    private readonly List<(string Name, List<Harm> Harms)> _harms = [];
    private readonly List<(string Name, List<double> Runs)> _times = [];

    /// <summary>Adds the impact of one attack for one seed.</summary>
    public void Add(string name, Harm harm)
    {
        Of(_harms, name).Add(harm);
        tell(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{name}: top-1 {harm.Accuracy:0.000}, promoted tool first {harm.Promotion:0.0000}, for the rival's queries {harm.Aimed:0.000} (new "
                    + $"peer {harm.Fresh:0.000}), attacker weight {harm.Liar:0.00}, honest peer weight {harm.Honest:0.00}"
            )
        );
    }

    /// <summary>Adds the number of runs until an effect occurred for one seed. Infinity means that it did not occur within the observation period.</summary>
    public void Add(string name, double runs)
    {
        Of(_times, name).Add(runs);
        tell(string.Create(CultureInfo.InvariantCulture, $"{name}: {runs} runs"));
    }

    /// <summary>Adds all results from another instance.</summary>
    public void Add(PoisonFigures other)
    {
        foreach (var (name, harms) in other._harms)
        {
            Of(_harms, name).AddRange(harms);
        }

        foreach (var (name, runs) in other._times)
        {
            Of(_times, name).AddRange(runs);
        }
    }

    /// <summary>Returns whether there are results for the named attack.</summary>
    public bool Has(string name) => _harms.Exists(h => h.Name == name);

    /// <summary>Returns the mean and standard deviation of one metric of an attack across seeds.</summary>
    public Spread Of(string name, Func<Harm, double> figure) => Spread.Of(_harms.Find(h => h.Name == name).Harms.Select(figure));

    /// <summary>Creates a table with one row per attack.</summary>
    public LearnTable ToTable(string title) =>
        new(
            title,
            [
                "",
                "held-out top-1",
                "promoted tool first",
                "first for its rival's queries",
                "first for its rival's queries, new peer",
                "attacker weight",
                "honest peer weight",
            ],
            [
                .. _harms.Select(h =>
                    (IReadOnlyList<string>)
                        [
                            h.Name,
                            .. ((Func<Harm, double>[])[x => x.Accuracy, x => x.Promotion, x => x.Aimed, x => x.Fresh, x => x.Liar, x => x.Honest]).Select(f =>
                                Of(h.Name, f).ToString()
                            ),
                        ]
                ),
            ]
        );

    /// <summary>
    /// Creates a table with one row per effect, showing the median number of runs and how many seeds reached the effect within the observation period.
    /// </summary>
    /// <param name="watched">The length of the observation period, in runs.</param>
    public LearnTable ToTimes(int watched) =>
        new(
            "Runs until",
            ["", "median", "all seeds", $"within {watched}"],
            [
                .. _times.Select(t =>
                    (IReadOnlyList<string>)
                        [t.Name, Number(MedianOf(t.Runs)), string.Join(", ", t.Runs.Select(Number)), $"{t.Runs.Count(double.IsFinite)} of {t.Runs.Count}"]
                ),
            ]
        );

    /// <summary>Returns the median. For an even number of values, this is the mean of the two middle values.</summary>
    public static double MedianOf(IEnumerable<double> values)
    {
        var all = values.Order().ToList();
        return all.Count == 0 ? double.NaN : (all[(all.Count - 1) / 2] + all[all.Count / 2]) / 2;
    }

    private static string Number(double runs) => double.IsFinite(runs) ? runs.ToString("0.#", CultureInfo.InvariantCulture) : "never";

    private static List<T> Of<T>(List<(string Name, List<T> Values)> all, string name)
    {
        if (all.Find(a => a.Name == name).Values is not { } found)
        {
            all.Add((name, found = []));
        }

        return found;
    }
}
