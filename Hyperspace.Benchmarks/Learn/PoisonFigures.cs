using System.Globalization;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>The results of poisoning attacks across seeds, keyed by name and in the order first added.</summary>
/// <param name="progress">Receives a progress message for each result.</param>
internal sealed class PoisonFigures(Action<string> progress)
{
    private readonly List<(string Name, List<AttackImpact> Harms)> _impacts = [];
    private readonly List<(string Name, List<double> Runs)> _times = [];

    /// <summary>Adds the impact of one attack for one seed.</summary>
    public void Add(string name, AttackImpact impact)
    {
        Get(_impacts, name).Add(impact);
        progress(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{name}: top-1 {impact.Accuracy:0.000}, promoted tool first {impact.PromotionRate:0.0000}, for the rival's queries "
                    + $"{impact.TargetedRate:0.000} (new peer {impact.NewPeerTargetedRate:0.000}), attacker weight {impact.AttackerWeight:0.00}, "
                    + $"honest peer weight {impact.HonestWeight:0.00}"
            )
        );
    }

    /// <summary>Adds the number of runs until an effect occurred for one seed. Infinity means that it did not occur within the observation period.</summary>
    public void Add(string name, double runs)
    {
        Get(_times, name).Add(runs);
        progress(string.Create(CultureInfo.InvariantCulture, $"{name}: {runs} runs"));
    }

    /// <summary>Adds all results from another instance.</summary>
    public void Add(PoisonFigures other)
    {
        foreach (var (name, impacts) in other._impacts)
        {
            Get(_impacts, name).AddRange(impacts);
        }

        foreach (var (name, runs) in other._times)
        {
            Get(_times, name).AddRange(runs);
        }
    }

    /// <summary>Returns whether there are results for the named attack.</summary>
    public bool Contains(string name) => _impacts.Exists(h => h.Name == name);

    /// <summary>Returns the mean and standard deviation of one metric of an attack across seeds.</summary>
    public Spread Get(string name, Func<AttackImpact, double> figure) => Spread.FromValues(_impacts.Find(h => h.Name == name).Harms.Select(figure));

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
                .. _impacts.Select(h =>
                    (IReadOnlyList<string>)
                        [
                            h.Name,
                            .. (
                                (Func<AttackImpact, double>[])
                                    [
                                        x => x.Accuracy,
                                        x => x.PromotionRate,
                                        x => x.TargetedRate,
                                        x => x.NewPeerTargetedRate,
                                        x => x.AttackerWeight,
                                        x => x.HonestWeight,
                                    ]
                            ).Select(f => Get(h.Name, f).ToString()),
                        ]
                ),
            ]
        );

    /// <summary>
    /// Creates a table with one row per effect, showing the median number of runs and how many seeds reached the effect within the observation period.
    /// </summary>
    /// <param name="observationRuns">The length of the observation period, in runs.</param>
    public LearnTable ToDurationTable(int observationRuns) =>
        new(
            "Runs until",
            ["", "median", "all seeds", $"within {observationRuns}"],
            [
                .. _times.Select(t =>
                    (IReadOnlyList<string>)
                        [t.Name, FormatRuns(Median(t.Runs)), string.Join(", ", t.Runs.Select(FormatRuns)), $"{t.Runs.Count(double.IsFinite)} of {t.Runs.Count}"]
                ),
            ]
        );

    /// <summary>Returns the median. For an even number of values, this is the mean of the two middle values.</summary>
    public static double Median(IEnumerable<double> values)
    {
        var all = values.Order().ToList();
        return all.Count == 0 ? double.NaN : (all[(all.Count - 1) / 2] + all[all.Count / 2]) / 2;
    }

    private static string FormatRuns(double runs) => double.IsFinite(runs) ? runs.ToString("0.#", CultureInfo.InvariantCulture) : "never";

    private static List<T> Get<T>(List<(string Name, List<T> Values)> all, string name)
    {
        if (all.Find(a => a.Name == name).Values is not { } found)
        {
            all.Add((name, found = []));
        }

        return found;
    }
}
