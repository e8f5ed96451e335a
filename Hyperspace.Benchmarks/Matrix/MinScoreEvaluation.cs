using System.Globalization;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Benchmarks.Learn;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Benchmarks.Matrix;

/// <summary>Measures how much ranking quality <c>tool.discover</c> loses to <c>minScore</c>, and how many results the threshold filters out.</summary>
internal sealed class MinScoreEvaluation(ToolQueries data, QuerySplit split, string provider)
{
    private const int SmallCatalogSize = 15;
    private static readonly double[] MinScores = [0, ToolCommands.Discover.DefaultMinScore, 0.2];

    private readonly List<DiscoveredTool> _tools =
    [
        .. data.Tools.Select(t => new DiscoveredTool(
            new($"{provider}/{t.Key}"),
            new ToolDefinition(t.Key, t.Value, [], "", Amount.Zero(Currency.Usdc)),
            provider,
            0.5,
            0,
            DiscoveryTiers.Registry
        )),
    ];

    /// <summary>Returns the nDCG@10 of discovery over all tools, and the mean number of tools per result.</summary>
    public (double Gain, double Answers) Evaluate(SearchResultRanker ranker)
    {
        var (gain, resultCount) = (0.0, 0);
        foreach (var (text, right) in split.HeldOut)
        {
            var found = new DiscoveredToolRanker(text, []).Rank(_tools, ranker.Scores(text, []), ToolCommands.Discover.DefaultMinScore);
            var rank = 1 + found.Take(10).TakeWhile(t => t.Definition.Name != right).Count();
            gain += rank <= Math.Min(10, found.Count) ? 1 / Math.Log2(1 + rank) : 0;
            resultCount += found.Count;
        }

        return (gain / split.HeldOut.Length, resultCount / (double)split.HeldOut.Length);
    }

    /// <summary>Measures lexical discovery on a peer with few tools: how often the correct tool is found, and how many other tools are returned.</summary>
    public IEnumerable<Figure> MeasureSmallCatalog(int seed)
    {
        foreach (var minScore in MinScores)
        {
            var random = new Random(seed);
            var (right, others) = (0, 0);
            foreach (var (text, tool) in split.HeldOut)
            {
                List<DiscoveredTool> catalog =
                [
                    _tools.Find(t => t.Definition.Name == tool)!,
                    .. random.GetItems([.. _tools.Where(t => t.Definition.Name != tool)], SmallCatalogSize - 1).DistinctBy(t => t.Id),
                ];
                var found = new DiscoveredToolRanker(text, []).Rank(catalog, minScore: minScore);
                var hit = found.Any(t => t.Definition.Name == tool) ? 1 : 0;
                (right, others) = (right + hit, others + found.Count - hit);
            }

            var name = string.Create(CultureInfo.InvariantCulture, $"tool.discover over {SmallCatalogSize} tools, minScore {minScore}");
            yield return new Figure($"{name}: correct tool found", right / (double)split.HeldOut.Length, "");
            yield return new Figure($"{name}: other tools returned", others / (double)split.HeldOut.Length, "");
        }
    }
}
