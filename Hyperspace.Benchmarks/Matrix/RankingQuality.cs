using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Search;
using Hyperspace.Benchmarks.Learn;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Benchmarks.Matrix;

/// <summary>
/// Measures how well the matrix rankers and their fusion rank the ToolE tools. It reports nDCG@10 and recall@5 on held-out queries after a given number of
/// votes for the correct tool.
/// </summary>
internal sealed class RankingQuality(ToolQueries data, int seed) : IDisposable
{
    private const string Self = "self";
    private const string Provider = "provider";
    private readonly QuerySplit _split = data.Split(seed);
    private readonly MatrixStore _store = new(null);

    private static readonly (string Name, Func<RankerScores, double> Score)[] RankerScores =
    [
        ("words (BM25)", scores => scores.Lexical),
        ("learned", scores => scores.Learned),
        ("equal-weight RRF of the two", _ => 0),
        ("fusion", scores => scores.Total),
    ];

    /// <summary>Returns the figures after each vote count. The counts must be in ascending order.</summary>
    public IReadOnlyList<Figure> Measure(IReadOnlyList<int> votes)
    {
        var index = new CapabilityIndex(_store);
        foreach (var (name, description) in data.Tools)
        {
            index.Put(new Capability($"{Provider}/{name}", "tool", name, description, [], Provider), long.MaxValue);
        }

        var model = new MatrixModel();
        var ranker = new SearchResultRanker(index, new OutcomeRanker(model, Self, _ => 1));
        var figures = new List<Figure>();
        var voted = 0;
        foreach (var count in votes)
        {
            for (; voted < count; voted++)
            {
                var (text, tool) = _split.Train[voted];
                model.Record(Self, $"{Provider}/{tool}", SearchTokenizer.GetTermSet(text), good: true);
            }

            figures.AddRange(Evaluate(ranker, count));
        }

        return [.. figures, .. new MinScoreEvaluation(data, _split, Provider).MeasureSmallCatalog(seed)];
    }

    public void Dispose() => _store.Dispose();

    private IEnumerable<Figure> Evaluate(SearchResultRanker ranker, int votes)
    {
        var (gains, hits) = (new double[RankerScores.Length], new double[RankerScores.Length]);
        foreach (var (text, tool) in _split.HeldOut)
        {
            var candidates = ranker.GetCandidates(text, []);
            for (var i = 0; i < RankerScores.Length; i++)
            {
                var rank = RankerScores[i].Name.Contains("RRF", StringComparison.Ordinal)
                    ? GetRank(FuseReciprocalRanks(candidates), $"{Provider}/{tool}")
                    : GetRank([.. candidates.Select(c => new Scored(c.Capability, RankerScores[i].Score(c)))], $"{Provider}/{tool}");
                gains[i] += rank is > 0 and <= 10 ? 1 / Math.Log2(1 + rank) : 0;
                hits[i] += rank is > 0 and <= 5 ? 1 : 0;
            }
        }

        var (discovered, resultCount) = new MinScoreEvaluation(data, _split, Provider).Evaluate(ranker);
        var best = gains.SkipLast(2).Max() / _split.HeldOut.Length;
        for (var i = 0; i < RankerScores.Length; i++)
        {
            yield return new Figure($"{votes} votes, {RankerScores[i].Name}: nDCG@10", gains[i] / _split.HeldOut.Length, "");
            yield return new Figure($"{votes} votes, {RankerScores[i].Name}: R@5", hits[i] / _split.HeldOut.Length, "");
        }

        yield return new Figure($"{votes} votes, tool.discover: nDCG@10", discovered, "");
        yield return new Figure($"{votes} votes, tool.discover: tools per result, out of {data.Tools.Count}", resultCount, "");
        yield return new Figure(
            $"{votes} votes: fusion − tool.discover (which drops results below minScore), nDCG@10",
            (gains[^1] / _split.HeldOut.Length) - discovered,
            "",
            AtMost: 0.02
        );
        yield return new Figure($"{votes} votes: best ranker − fusion, nDCG@10", best - (gains[^1] / _split.HeldOut.Length), "", AtMost: 0.02);
    }

    /// <summary>Computes naive reciprocal rank fusion, the sum of 1 / (60 + rank) over the rankers. This fusion dampens the learned signal.</summary>
    private static List<Scored> FuseReciprocalRanks(IReadOnlyList<RankerScores> candidates)
    {
        var sums = candidates.ToDictionary(c => c.Capability, _ => 0.0, StringComparer.Ordinal);
        foreach (var ranker in RankerScores.Take(2))
        {
            var rank = 0;
            foreach (
                var one in candidates.Where(c => ranker.Score(c) > 0).OrderByDescending(c => ranker.Score(c)).ThenBy(c => c.Capability, StringComparer.Ordinal)
            )
            {
                sums[one.Capability] += 1.0 / (60 + ++rank);
            }
        }

        return [.. sums.Select(s => new Scored(s.Key, s.Value))];
    }

    private static int GetRank(List<Scored> scored, string right)
    {
        var correct = scored.Find(s => s.Capability == right);
        return correct.Score <= 0
            ? 0
            : 1 + scored.Count(s => s.Score > correct.Score || (s.Score == correct.Score && string.CompareOrdinal(s.Capability, right) < 0));
    }
}
