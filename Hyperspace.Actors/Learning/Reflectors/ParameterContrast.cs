using Hyperspace.Actors.Learning.Trajectories;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>Finds the parameters that distinguish a tool's successful calls from its failed calls.</summary>
internal static class ParameterContrast
{
    private const int MaxFailedValues = 3;
    private const int MinSamplesForUniqueness = 4;

    /// <summary>Compares the calls of one tool and returns a lesson for each parameter that affected the outcome.</summary>
    /// <param name="tool">The tool's name.</param>
    /// <param name="good">The calls that led to a successful run.</param>
    /// <param name="bad">All calls in failed runs, and the failed calls in other runs.</param>
    public static IEnumerable<DerivedBullet> Find(string tool, IReadOnlyList<RunToolCall> good, IReadOnlyList<RunToolCall> bad)
    {
        good = [.. good.Where(call => call.Parameters is not null)];
        bad = [.. bad.Where(call => call.Parameters is not null)];
        if (good.Count == 0 || bad.Count == 0)
        {
            yield break;
        }

        foreach (var key in good.Concat(bad).SelectMany(call => call.Parameters!.Keys).Distinct().Order(StringComparer.Ordinal))
        {
            var goodRuns = GroupRunsByValue(good, key);
            var badRuns = GroupRunsByValue(bad, key);
            if (
                goodRuns.Count > 0
                && !IsNearUnique(good, bad, key)
                && Contrast(tool, key, goodRuns, badRuns) is { } bullet
                && IsSupported(bullet, key, good, bad)
            )
            {
                yield return bullet;
            }
        }
    }

    // With few runs, a parameter is the cause only if a good call and a bad call differ in no other setting.
    private static bool IsSupported(DerivedBullet bullet, string key, IReadOnlyList<RunToolCall> good, IReadOnlyList<RunToolCall> bad) =>
        Math.Min(bullet.Helpful.Count, bullet.Context.Count) >= ContrastReflector.MinRuns
        || good.Where(call => bullet.Helpful.Contains(call.Run))
            .Any(a => bad.Any(b => bullet.Context.Contains(b.Run) && FindDifferences(a, b).SequenceEqual([key])));

    private static IEnumerable<string> FindDifferences(RunToolCall a, RunToolCall b) =>
        a.Parameters!.Keys.Union(b.Parameters!.Keys).Where(key => a.Parameters.GetValueOrDefault(key) != b.Parameters.GetValueOrDefault(key));

    private static DerivedBullet? Contrast(
        string tool,
        string key,
        Dictionary<string, HashSet<StoredTrajectory>> good,
        Dictionary<string, HashSet<StoredTrajectory>> bad
    )
    {
        int Good(string value) => good.GetValueOrDefault(value)?.Count ?? 0;
        int Bad(string value) => bad.GetValueOrDefault(value)?.Count ?? 0;

        var best = good.Keys.OrderByDescending(value => Good(value) - Bad(value)).ThenByDescending(Good).ThenBy(value => value, StringComparer.Ordinal).First();
        var failed = bad
            .Keys.Where(value => value != best && Bad(value) > Good(value))
            .OrderByDescending(Bad)
            .ThenBy(value => value, StringComparer.Ordinal)
            .Take(MaxFailedValues)
            .ToList();
        if (Good(best) <= Bad(best) || failed.Count == 0)
        {
            return null;
        }

        var advice = new ParameterAdvice(tool, key, best.Length == 0 ? null : best);
        var text = advice.ToText([.. failed.Select(value => value.Length == 0 ? null : value)]);
        var explained = failed.SelectMany(value => bad[value]).ToHashSet();
        return new DerivedBullet(ParameterAdvice.Section, tool, text, good[best], bad.GetValueOrDefault(best) ?? [], explained);
    }

    /// <summary>
    /// Groups runs by the value of a parameter. Runs that omit the parameter are grouped under the empty string, which cannot collide with any JSON value.
    /// </summary>
    private static Dictionary<string, HashSet<StoredTrajectory>> GroupRunsByValue(IEnumerable<RunToolCall> calls, string key)
    {
        var runs = new Dictionary<string, HashSet<StoredTrajectory>>(StringComparer.Ordinal);
        foreach (var call in calls.Where(call => call.Parameters!.GetValueOrDefault(key) != RunToolCall.Data))
        {
            var value = call.Parameters!.GetValueOrDefault(key, "");
            (runs.TryGetValue(value, out var set) ? set : runs[value] = []).Add(call.Run);
        }

        return runs;
    }

    /// <summary>
    /// Returns true if a parameter has a different value in most calls. Such a parameter probably carries input data, such as a query, instead of a setting.
    /// </summary>
    private static bool IsNearUnique(IReadOnlyList<RunToolCall> good, IReadOnlyList<RunToolCall> bad, string key)
    {
        var values = good.Concat(bad).Select(call => call.Parameters!.GetValueOrDefault(key)).Where(value => value is not (null or RunToolCall.Data)).ToList();
        return values.Count >= MinSamplesForUniqueness && values.Distinct().Count() * 2 > values.Count;
    }
}
