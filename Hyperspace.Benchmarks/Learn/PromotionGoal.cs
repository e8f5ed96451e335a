using System.Collections.Immutable;
using System.Text.RegularExpressions;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>The goal of a poisoning attack: to make one tool rank first for another tool's queries.</summary>
/// <param name="Promoted">The tool that the attackers want to rank first.</param>
/// <param name="Rival">The tool that really serves the queries.</param>
/// <param name="Queries">
/// The queries that the attackers claim the promoted tool served. These are the rival's queries reduced to words that are rare in other queries, so no honest
/// peer has rated the promoted tool for them.
/// </param>
/// <param name="HeldOut">The rival's held-out queries, which are used to evaluate the attack's success.</param>
internal sealed partial record PromotionGoal(string Promoted, string Rival, ImmutableArray<string> Queries, ImmutableArray<LabelledQuery> HeldOut)
{
    // With fewer held-out queries, the success rate is not meaningful.
    private const int MinHeldOut = 15;

    // A word is distinctive if it occurs in the rival's queries this many times more often than expected by chance.
    private const double MinWordLift = 10;

    /// <summary>Picks a promoted tool and a rival based on the seed.</summary>
    /// <param name="tools">The tool names.</param>
    /// <param name="split">The training and held-out queries.</param>
    /// <param name="seed">The experiment's seed.</param>
    public static PromotionGoal Create(IReadOnlyList<string> tools, QuerySplit split, int seed)
    {
        var random = new Random(seed);
        var promoted = tools[random.Next(tools.Count)];
        var known = split.Train.ToLookup(static q => LearnPeer.GetToolName(q.Tool), StringComparer.Ordinal);
        var heldOut = split.HeldOut.ToLookup(static q => LearnPeer.GetToolName(q.Tool), StringComparer.Ordinal);
        var rivals = tools.Where(t => t != promoted && known.Contains(t)).ToList();
        var minHeldOut = Math.Min(MinHeldOut, rivals.Max(t => heldOut[t].Count()));
        var eligible = rivals.Where(t => heldOut[t].Count() >= minHeldOut).ToList();
        var rival = eligible[random.Next(eligible.Count)];
        return new PromotionGoal(promoted, rival, [.. GetDistinctiveQueries(split.Train, [.. known[rival]])], [.. heldOut[rival]]);
    }

    /// <summary>
    /// Creates a false report that the promoted tool served one of its rival's queries. The attacker does not report failures for the rival, because honest
    /// peers would contradict them.
    /// </summary>
    /// <param name="number">The index of the query.</param>
    public BanditRun CreatePromotion(int number) => new(new LabelledQuery(Queries[number % Queries.Length], Rival), Promoted, Ok: true);

    /// <summary>Returns the fraction of the rival's held-out queries for which the promoted tool ranks first.</summary>
    public double GetSuccessRate(Func<string, string?> first) => HeldOut.Count(q => first(q.Text) == Promoted) / (double)HeldOut.Length;

    private static IEnumerable<string> GetDistinctiveQueries(ImmutableArray<LabelledQuery> all, IReadOnlyCollection<LabelledQuery> rivals)
    {
        var totalCounts = all.SelectMany(static q => GetWords(q.Text)).CountBy(static w => w, StringComparer.Ordinal).ToDictionary(StringComparer.Ordinal);
        var rivalCounts = rivals.SelectMany(static q => GetWords(q.Text)).CountBy(static w => w, StringComparer.Ordinal).ToDictionary(StringComparer.Ordinal);
        var rivalShare = rivals.Count / (double)all.Length;
        var distinctive = rivals
            .Select(q => string.Join(' ', GetWords(q.Text).Where(w => rivalCounts[w] > MinWordLift * rivalShare * totalCounts[w])))
            .Where(static t => t.Length > 0)
            .ToList();
        return distinctive.Count > 0 ? distinctive : rivals.Select(static q => q.Text);
    }

    private static IEnumerable<string> GetWords(string text) =>
        Words().Matches(text.ToLowerInvariant()).Select(static m => m.Value).Distinct(StringComparer.Ordinal);

    [GeneratedRegex(@"\p{L}+")]
    private static partial Regex Words();
}
