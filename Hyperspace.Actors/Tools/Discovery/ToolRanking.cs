using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Ranks tools against a query deterministically, scanning each tool once. A tool's score measures either its coverage of the query's most distinctive words or
/// its past success on similar queries. The matrix determines the order of the matching tools.
/// </summary>
/// <param name="query">The search query.</param>
/// <param name="capabilities">The requested tags. A tool must have at least one of them.</param>
internal sealed class ToolRanking(string? query, IReadOnlyList<string> capabilities)
{
    private const double ExactTag = 0.95;

    // Even a long query has only a few key terms.
    private const int TellingWords = 3;

    // Virtual tools that match no word. They keep a word rare when only a few tools are known.
    private const int Others = 8;

    // When tags are requested: the score for having any of them, and the extra score for having all of them.
    private const double OneTag = 0.2;
    private const double AllTags = 0.2;

    private readonly string _query = (query ?? "").Trim();
    private readonly bool _asks = WordsOf(query).Count > 0;
    private readonly QueryWords _words = new(query ?? "");
    private readonly List<string> _wanted = [.. capabilities.Select(c => c.ToLowerInvariant()).Distinct(StringComparer.Ordinal)];
    private readonly Dictionary<ToolDefinition, double[]> _met = new(ReferenceEqualityComparer.Instance);

    /// <summary>
    /// Returns the matching tools, best first, with scores above 0 and up to 1. Ties are broken by reputation, then local tools first, then by id. If
    /// capabilities are given, a tool must have at least one of them. Without a query or capabilities, all tools match.
    /// </summary>
    /// <param name="tools">The tools to rank.</param>
    /// <param name="matrix">The matrix's matches by tool id, or null to rank by words only.</param>
    /// <param name="least">The minimum score of a returned tool.</param>
    public IReadOnlyList<DiscoveredTool> Rank(
        IReadOnlyCollection<DiscoveredTool> tools,
        IReadOnlyDictionary<string, MatrixMessages.Match>? matrix = null,
        double least = 0
    )
    {
        var candidates = _wanted.Count == 0 ? tools : [.. tools.Where(t => TagsOf(t) > 0)];
        var fits = _asks ? Fits(candidates, matrix) : candidates.Select(t => (Tool: t, Fit: 1.0, Place: 0.0));
        List<(DiscoveredTool Tool, double Score, double Place)> ranked =
        [
            .. fits.Select(f =>
                    (
                        f.Tool,
                        Score: _wanted.Count == 0 ? f.Fit : OneTag + (AllTags * TagsOf(f.Tool) / _wanted.Count) + ((1 - OneTag - AllTags) * f.Fit),
                        f.Place
                    )
                )
                .Where(f => f.Score > 0 && f.Score >= least)
                .OrderByDescending(f => f.Place)
                .ThenByDescending(f => f.Score)
                .ThenByDescending(f => f.Tool.Reputation)
                .ThenByDescending(f => f.Tool.Tier == Tiers.Registry)
                .ThenBy(f => f.Tool.Id.Value, StringComparer.Ordinal),
        ];

        // Raise scores where needed, so that no tool scores lower than a tool ranked after it.
        var best = 0.0;
        for (var i = ranked.Count - 1; i >= 0; i--)
        {
            best = Math.Max(best, ranked[i].Score);
            ranked[i] = ranked[i] with { Tool = ranked[i].Tool with { Score = Math.Round(best, 6) } };
        }

        return [.. ranked.Select(r => r.Tool)];
    }

    /// <summary>Splits a query into lowercase words.</summary>
    public static IReadOnlyList<string> WordsOf(string? query) => [.. DocumentText.Words(query ?? "").Select(w => w.ToLowerInvariant())];

    private int TagsOf(DiscoveredTool tool) => _wanted.Count(tool.Definition.Capabilities.Contains);

    // An exact name match ranks first, regardless of the matrix.
    private IEnumerable<(DiscoveredTool Tool, double Fit, double Place)> Fits(
        IReadOnlyCollection<DiscoveredTool> tools,
        IReadOnlyDictionary<string, MatrixMessages.Match>? matrix
    )
    {
        var met = tools.Select(t => MetBy(t.Definition)).ToList();
        var rarity = Enumerable.Range(0, _words.Count).Select(i => Rarity(tools.Count + Others, met.Count(m => m[i] > 0))).ToList();
        var telling = rarity.OrderDescending().Take(TellingWords).Sum();
        return tools.Zip(met, (tool, hits) =>
        {
            if (_query.Equals(tool.Definition.Name, StringComparison.OrdinalIgnoreCase))
            {
                return (tool, 1, 2);
            }

            var said =
                tool.Definition.Capabilities.Contains(_query.ToLowerInvariant()) ? ExactTag
                : telling > 0 ? Math.Min(1, hits.Zip(rarity, (h, r) => h * r).Sum() / telling)
                : 0;
            var match = matrix?.GetValueOrDefault(tool.Id.Value) ?? default;
            return (tool, Math.Max(said, match.Evidence), match.Score);
        });
    }

    private double[] MetBy(ToolDefinition tool)
    {
        if (!_met.TryGetValue(tool, out var met))
        {
            _met.Add(tool, met = _words.Match(tool.Name, tool.Capabilities, tool.Description));
        }

        return met;
    }

    private static double Rarity(int all, int with) => Math.Log(1 + ((all - with + 0.5) / (with + 0.5)));
}
