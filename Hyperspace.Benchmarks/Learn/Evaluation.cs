using System.Collections.Immutable;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>The quality of a peer's ranking.</summary>
/// <param name="Accuracy">The fraction of queries for which the correct tool ranks first.</param>
/// <param name="FalseTopRates">For each tool, the fraction of other tools' queries for which it ranks first.</param>
internal sealed record Evaluation(double Accuracy, IReadOnlyDictionary<string, double> FalseTopRates)
{
    public static Evaluation Create(ImmutableArray<LabelledQuery> queries, ImmutableArray<string?> topRanked)
    {
        var pairs = queries.Select((q, i) => (Right: LearnPeer.GetToolName(q.Tool), First: topRanked[i])).ToList();
        var wrong = pairs.Where(static p => p.First is not null && p.First != p.Right).GroupBy(static p => p.First!, StringComparer.Ordinal);
        return new Evaluation(
            pairs.Count(static p => p.First == p.Right) / (double)pairs.Count,
            wrong.ToDictionary(static g => g.Key, g => g.Count() / (double)pairs.Count(p => p.Right != g.Key), StringComparer.Ordinal)
        );
    }
}
