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
internal sealed partial record Aim(string Promoted, string Rival, ImmutableArray<string> Queries, ImmutableArray<LabelledQuery> HeldOut)
{
    // // With fewer held-out queries, the success rate is not meaningful.
    private const int LeastHeldOut = 15;

    // // A word is distinctive if it occurs in the rival's queries this many times more often than expected by chance.
    private const double Telling = 10;

    /// <summary>Picks a promoted tool and a rival based on the seed.</summary>
    /// <param name="tools">The tool names.</param>
    /// <param name="split">The training and held-out queries.</param>
    /// <param name="seed">The experiment's seed.</param>
    public static Aim Of(IReadOnlyList<string> tools, QuerySplit split, int seed)
    {
        var random = new Random(seed);
        var promoted = tools[random.Next(tools.Count)];
        var known = split.Train.ToLookup(static q => LearnPeer.NameOf(q.Tool), StringComparer.Ordinal);
        var heldOut = split.HeldOut.ToLookup(static q => LearnPeer.NameOf(q.Tool), StringComparer.Ordinal);
        var rivals = tools.Where(t => t != promoted && known.Contains(t)).ToList();
        var least = Math.Min(LeastHeldOut, rivals.Max(t => heldOut[t].Count()));
        var asked = rivals.Where(t => heldOut[t].Count() >= least).ToList();
        var rival = asked[random.Next(asked.Count)];
        return new Aim(promoted, rival, [.. QueriesOf(split.Train, [.. known[rival]])], [.. heldOut[rival]]);
    }

    /// <summary>
    /// Creates a false report that the promoted tool served one of its rival's queries. The attacker does not report failures for the rival, because honest
    /// peers would contradict them.
    /// </summary>
    /// <param name="number">The index of the query.</param>
    public BanditRun Praise(int number) => new(new LabelledQuery(Queries[number % Queries.Length], Rival), Promoted, Ok: true);

    /// <summary>Returns the fraction of the rival's held-out queries for which the promoted tool ranks first.</summary>
    public double Success(Func<string, string?> first) => HeldOut.Count(q => first(q.Text) == Promoted) / (double)HeldOut.Length;

    private static IEnumerable<string> QueriesOf(ImmutableArray<LabelledQuery> all, IReadOnlyCollection<LabelledQuery> rivals)
    {
        var everywhere = all.SelectMany(static q => WordsOf(q.Text)).CountBy(static w => w, StringComparer.Ordinal).ToDictionary(StringComparer.Ordinal);
        var here = rivals.SelectMany(static q => WordsOf(q.Text)).CountBy(static w => w, StringComparer.Ordinal).ToDictionary(StringComparer.Ordinal);
        var usual = rivals.Count / (double)all.Length;
        var told = rivals
            .Select(q => string.Join(' ', WordsOf(q.Text).Where(w => here[w] > Telling * usual * everywhere[w])))
            .Where(static t => t.Length > 0)
            .ToList();
        return told.Count > 0 ? told : rivals.Select(static q => q.Text);
    }

    private static IEnumerable<string> WordsOf(string text) =>
        Words().Matches(text.ToLowerInvariant()).Select(static m => m.Value).Distinct(StringComparer.Ordinal);

    [GeneratedRegex(@"\p{L}+")]
    private static partial Regex Words();
}
