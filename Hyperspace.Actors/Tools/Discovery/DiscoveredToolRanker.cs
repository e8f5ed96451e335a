using System.Text;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Ranks tools by relevance to a query. A tool's score is the higher of two values: how well it matches the query's rarest words, and its past success on
/// similar queries. The order of the matching tools comes mainly from this peer's search index, not from that score. The result is deterministic, and each
/// tool is scanned once.
/// </summary>
/// <param name="query">The search query.</param>
/// <param name="capabilities">The requested tags. A tool must have at least one of them.</param>
internal sealed class DiscoveredToolRanker(string? query, IReadOnlyList<string> capabilities)
{
    private const double ExactTagScore = 0.95;

    // A good match has the exact name, an exact tag, or half the weight of the query's most distinctive words.
    private const double GoodMatchScore = 0.5;

    // Even a long query has only a few key terms.
    private const int DistinctiveWordCount = 3;

    // Virtual tools that match no word. They keep a word rare when only a few tools are known.
    private const int SmoothingToolCount = 8;

    // When tags are requested: the score for having any of them, and the extra score for having all of them.
    private const double AnyTagWeight = 0.2;
    private const double AllTagsWeight = 0.2;

    // Places from the search index are at most 1.
    private const double ExactNamePlace = 2;
    private const int ScoreDecimals = 6;

    private readonly string _query = (query ?? "").Trim();
    private readonly bool _hasQueryWords = HasWords(query);
    private readonly QueryRelevance _words = new(query ?? "");
    private readonly List<string> _requestedTags = [.. capabilities.Select(c => c.ToLowerInvariant()).Distinct(StringComparer.Ordinal)];
    private readonly Dictionary<ToolDefinition, double[]> _wordMatches = new(ReferenceEqualityComparer.Instance);

    /// <summary>
    /// Returns the matching tools, best first. The tools of this peer, circle members and trusted peers precede those of strangers if they fit the query, and
    /// otherwise only win ties. Both groups are scored separately, so that strangers cannot lower a trusted tool's score by making its words common. Scores are
    /// greater than 0 and at most 1. Ties are broken by reputation, then in favor of local tools, then by outcomes and by id. If capabilities are given, a tool
    /// must have at least one of them. Without a query or capabilities, all tools match.
    /// </summary>
    /// <param name="tools">The tools to rank.</param>
    /// <param name="matrix">The matrix's matches by tool id, or null to rank by words only.</param>
    /// <param name="minScore">The minimum score of a returned tool.</param>
    public IReadOnlyList<DiscoveredTool> Rank(
        IReadOnlyCollection<DiscoveredTool> tools,
        IReadOnlyDictionary<string, MatrixMessages.Match>? matrix = null,
        double minScore = 0
    )
    {
        var trusted = RankGroup([.. tools.Where(tool => tool.IsTrusted)], matrix, minScore);
        var strangers = RankGroup([.. tools.Where(tool => !tool.IsTrusted)], matrix, minScore);
        var leaders = strangers.Count == 0 ? trusted.Count : trusted.FindLastIndex(entry => Leads(entry.Tool)) + 1;

        // The sort is stable, so each group keeps its order.
        var others = trusted.Skip(leaders).Concat(strangers).OrderByDescending(entry => entry.Place).ThenByDescending(entry => entry.Tool.Score);
        return [.. trusted.Take(leaders).Concat(others).Select(entry => entry.Tool)];

        bool Leads(DiscoveredTool tool)
        {
            if (_requestedTags.Count > 0 || !_hasQueryWords || IsNamed(tool))
            {
                return true;
            }

            if (matrix is not null && matrix.TryGetValue(tool.Id.Value, out var match))
            {
                return match.Leads;
            }

            // A similar spelling, such as "static" for "status", is no fit.
            var exact = Array.ConvertAll(GetWordMatches(tool.Definition), score => score >= QueryRelevance.DescriptionWeight ? score : 0);
            return _words.GetCoverage(exact) >= QueryRelevance.MinCoverage;
        }
    }

    private bool IsNamed(DiscoveredTool tool) => _query.Equals(tool.Definition.Name, StringComparison.OrdinalIgnoreCase);

    private List<ScoredTool> RankGroup(IReadOnlyCollection<DiscoveredTool> tools, IReadOnlyDictionary<string, MatrixMessages.Match>? matrix, double minScore)
    {
        var candidates = _requestedTags.Count == 0 ? tools : [.. tools.Where(t => CountMatchingTags(t) > 0)];
        var scored = _hasQueryWords ? ScoreTools(candidates, matrix) : candidates.Select(tool => new ScoredTool(tool, Score: 1, Place: 0));
        var ranked = scored
            .Select(AddTagScore)
            .Where(entry => entry.Score > 0 && entry.Score >= minScore)
            .OrderByDescending(entry => entry.Place)
            .ThenByDescending(entry => entry.Score)
            // A teammate's reputation ignores the outcomes of runs, so a tool that mostly failed yields before reputation is compared.
            .ThenBy(entry => entry is { Tool.IsTrusted: true, Outcomes: < 0 })
            .ThenByDescending(entry => entry.Tool.Reputation)
            .ThenByDescending(entry => entry.Tool.Tier == DiscoveryTiers.Registry)
            .ThenByDescending(entry => entry.Outcomes)
            .ThenBy(entry => entry.Tool.Id.Value, StringComparer.Ordinal)
            .ToList();

        // Raise scores where needed, so that no tool scores lower than a tool ranked after it.
        var best = 0.0;
        for (var i = ranked.Count - 1; i >= 0; i--)
        {
            best = Math.Max(best, ranked[i].Score);
            ranked[i] = ranked[i] with { Tool = ranked[i].Tool with { Score = Math.Round(best, ScoreDecimals) } };
        }

        return ranked;
    }

    private ScoredTool AddTagScore(ScoredTool entry)
    {
        if (_requestedTags.Count == 0)
        {
            return entry;
        }

        var tagScore = AnyTagWeight + (AllTagsWeight * CountMatchingTags(entry.Tool) / _requestedTags.Count);
        var queryScore = (1 - AnyTagWeight - AllTagsWeight) * entry.Score;
        return entry with { Score = tagScore + queryScore };
    }

    /// <summary>
    /// Returns whether a ranked tool matches the query well enough that the search need not wait for the network. The score alone cannot decide this. For
    /// example, the tool "search gitlab issues" scores high for the query "search github issues". The right tool can also score low if a long query has
    /// many words that no tool matches.
    /// </summary>
    public bool Fits(DiscoveredTool tool) =>
        (tool.Score >= GoodMatchScore && MatchesKeyTerms(GetWordMatches(tool.Definition)))
        || (_words.Count > DistinctiveWordCount && MatchesKeyTerms(_words.Match(tool.Definition.Name, tool.Definition.Capabilities, "")));

    /// <summary>Returns whether at least three query words match, given each word's score. A shorter query must match in every word.</summary>
    public static bool MatchesKeyTerms(double[] wordMatches) => wordMatches.Count(match => match > 0) >= Math.Min(wordMatches.Length, DistinctiveWordCount);

    /// <summary>Returns whether a query has any word, even a stop word.</summary>
    public static bool HasWords(string? query) => (query ?? "").EnumerateRunes().Any(Rune.IsLetterOrDigit);

    private int CountMatchingTags(DiscoveredTool tool) => _requestedTags.Count(tool.Definition.Capabilities.Contains);

    // An exact name match ranks first. The descriptions of such tools have no effect on their order.
    private IEnumerable<ScoredTool> ScoreTools(IReadOnlyCollection<DiscoveredTool> tools, IReadOnlyDictionary<string, MatrixMessages.Match>? matrix)
    {
        var wordMatches = tools.Select(t => GetWordMatches(t.Definition)).ToList();
        var rarity = Enumerable
            .Range(0, _words.Count)
            .Select(i => InverseDocumentFrequency(tools.Count + SmoothingToolCount, wordMatches.Count(m => m[i] > 0)))
            .ToList();
        var distinctiveWeight = rarity.OrderDescending().Take(DistinctiveWordCount).Sum();
        return tools.Zip(wordMatches, (tool, hits) =>
        {
            var match = matrix?.GetValueOrDefault(tool.Id.Value) ?? default;
            if (IsNamed(tool))
            {
                return new ScoredTool(tool, Score: 1, ExactNamePlace, match.Outcomes);
            }

            var wordScore = distinctiveWeight > 0 ? Math.Min(1, hits.Zip(rarity, (h, r) => h * r).Sum() / distinctiveWeight) : 0;
            var textScore = tool.Definition.Capabilities.Contains(_query.ToLowerInvariant()) ? ExactTagScore : wordScore;
            return new ScoredTool(tool, Math.Max(textScore, match.Evidence), match.Score);
        });
    }

    private double[] GetWordMatches(ToolDefinition tool)
    {
        if (!_wordMatches.TryGetValue(tool, out var wordMatches))
        {
            wordMatches = _words.Match(tool.Name, tool.Capabilities, tool.Description);
            _wordMatches.Add(tool, wordMatches);
        }

        return wordMatches;
    }

    private static double InverseDocumentFrequency(int total, int matching) => Math.Log(1 + ((total - matching + 0.5) / (matching + 0.5)));

    /// <summary>A tool with its relevance. The place, which comes from the search index, decides the order before the score does.</summary>
    private readonly record struct ScoredTool(DiscoveredTool Tool, double Score, double Place, double Outcomes = 0);
}
