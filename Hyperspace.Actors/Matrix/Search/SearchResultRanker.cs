using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Matrix.Search;

/// <summary>The score from each ranking method for one search result.</summary>
/// <param name="Capability">The capability id.</param>
/// <param name="Lexical">The BM25 score, normalized to 1 for the best hit.</param>
/// <param name="Embedded">The embedding score, normalized to 1 for the best hit, or 0 without an embedder.</param>
/// <param name="Learned">The score learned from outcomes, at most 1.</param>
internal readonly record struct RankerScores(string Capability, double Lexical, double Embedded, double Learned)
{
    // The balance ignores the query, so it only scales the score of a capability that matches.
    private const double BalanceWeight = 0.5;
    private const double EmbeddedWeight = 3;

    /// <summary>The weight of the learned score, relative to the best keyword match.</summary>
    public const double LearnedWeight = 32;

    /// <summary>The capability's <see cref="OutcomeRanker.GetBalance"/>, from −1 to 1.</summary>
    public double Balance { get; init; }

    /// <summary>Returns the weighted sum of all scores. The result is not normalized.</summary>
    public double Total => ((Lexical + (EmbeddedWeight * Embedded)) * (1 + (BalanceWeight * Balance))) + (LearnedWeight * Learned);
}

/// <summary>
/// Ranks capabilities (such as tools) for a query. The ranking combines how well each description matches the query with how often the capability has succeeded
/// before.
/// </summary>
internal sealed class SearchResultRanker(CapabilityIndex index, OutcomeRanker learned)
{
    /// <summary>The maximum length of a stranger's name or description in a search result, in characters.</summary>
    public const int MaxStrangerTextLength = 200;

    // A capability fits a query if a query word is in its name or tags, two words are in its description, or a third of the words are in its description.
    private const double MinFitSum = 0.9;
    private const double MinFitAverage = 0.23;
    private const double MinFitEvidence = 0.5;
    private const double MinLeaderEvidence = 0.1;

    // A strong match has half of the query's words, or is close in meaning. Neither depends on what strangers offer or report.
    private const double MinStrongAverage = 0.35;
    private const double MinStrongCosine = 0.5;

    // One success on the identical query scores 0.04 to 0.1 of the maximum outcome score, and should count as sufficient evidence.
    private const double OutcomeEvidenceScale = 12;

    // Embeddings of unrelated texts have a cosine above 0. A capability counts as similar only if it exceeds the baseline cosine by this fraction of the
    // remaining range.
    private const double ChanceSimilarity = 0.2;

    // The number of imaginary unrelated capabilities added to the baseline, so that the only known capability can still be a match.
    private const int UnrelatedPseudoCount = 2;

    private const int ScoreDecimals = 6;
    private const double MinScore = 0.000001;

    /// <summary>Returns the capabilities that any of the ranking methods finds for a query, in no particular order.</summary>
    /// <param name="query">The search query.</param>
    /// <param name="embedded">The embedder's hits with their cosines, best first, or an empty list without an embedder.</param>
    public IReadOnlyList<RankerScores> GetCandidates(string query, IReadOnlyList<Scored> embedded)
    {
        var lexical = index.SearchLexical(query);
        var outcomes = learned.Rank(SearchTokenizer.GetTermSet(query)).Where(scored => index.Contains(scored.Capability)).ToList();
        return [.. Join(lexical, embedded, outcomes).Select(scores => scores with { Balance = learned.GetBalance(scores.Capability) })];
    }

    /// <summary>Merges the results of the different ranking methods into one set of scores per capability.</summary>
    public static IReadOnlyList<RankerScores> Join(IReadOnlyList<Scored> lexical, IReadOnlyList<Scored> embedded, IReadOnlyList<Scored> learned)
    {
        var found = new Dictionary<string, RankerScores>(StringComparer.Ordinal);
        Add(lexical, 1 / TopScore(lexical), (scores, score) => scores with { Lexical = score });
        Add(embedded, 1 / TopScore(embedded), (scores, score) => scores with { Embedded = score });
        Add(learned, 1, (scores, score) => scores with { Learned = score });
        return [.. found.Values];

        static double TopScore(IReadOnlyList<Scored> scored) => scored.Count > 0 && scored[0].Score > 0 ? scored[0].Score : 1;

        void Add(IReadOnlyList<Scored> scored, double factor, Func<RankerScores, double, RankerScores> with)
        {
            foreach (var (capability, score) in scored)
            {
                found[capability] = with(found.GetValueOrDefault(capability, new RankerScores(capability, 0, 0, 0)), score * factor);
            }
        }
    }

    /// <summary>Sorts candidates by their weighted score, best first, with ties broken by id. Candidates without a positive score are omitted.</summary>
    public static IReadOnlyList<RankerScores> Order(IReadOnlyList<RankerScores> candidates) =>
        [.. candidates.Where(scores => scores.Total > 0).OrderByDescending(scores => scores.Total).ThenBy(scores => scores.Capability, StringComparer.Ordinal)];

    /// <summary>
    /// Returns the capabilities that best match a query, including their texts. Fitting capabilities of trusted providers come before those of strangers,
    /// except for <see cref="FindLeaders"/>.
    /// </summary>
    public IReadOnlyList<MatrixHit> Search(string query, IReadOnlyList<string> types, int limit, IReadOnlyList<Scored> embedded, ProjectScope? scope = null)
    {
        var callable = GetCandidates(query, embedded).Where(scores => scope is null || scope.CanCall(index.GetAudience(scores.Capability)));
        return ToHits([.. callable], query, types, limit, embedded, scope);
    }

    /// <summary>
    /// Returns the capabilities that match another peer's query well. Past outcomes are ignored, because their effect on the ranking would reveal the words
    /// of private queries.
    /// </summary>
    public IReadOnlyList<MatrixHit> SearchForPeer(MatrixCommands.Search search, Func<Audience, bool> isVisible, IReadOnlyList<Scored> embedded)
    {
        embedded = Filter(embedded);
        var candidates = Join(Filter(index.SearchLexical(search.Query)), embedded, []);
        return [.. ToHits(candidates, search.Query, search.Types, search.Limit, embedded).Where(hit => hit.Fits)];

        IReadOnlyList<Scored> Filter(IReadOnlyList<Scored> scored) => [.. scored.Where(hit => isVisible(index.GetAudience(hit.Capability)))];
    }

    private List<MatrixHit> ToHits(
        IReadOnlyList<RankerScores> candidates,
        string query,
        IReadOnlyList<string> types,
        int limit,
        IReadOnlyList<Scored> embedded,
        ProjectScope? scope = null
    )
    {
        var ordered = Order(candidates);
        var maxScore = GetMaxScore(ordered);
        var baseline = GetSimilarityBaseline(embedded);
        var words = new QueryRelevance(query);
        var leaders = FindLeaders(candidates, query, baseline.Nearest, scope);
        List<MatrixHit> first = [];
        List<MatrixHit> others = [];

        // Strangers' votes can make a score negative, which must not hide a trusted capability.
        var votedDown = candidates.Where(scores => scores.Lexical > 0 && scores.Total <= 0);
        foreach (var scores in ordered.Concat(votedDown))
        {
            if (first.Count >= limit)
            {
                break;
            }

            var relation = index.GetRelation(scores.Capability, scope);
            var score = scores.Total;
            var isStranger = relation == PeerRelation.Stranger;
            var isUnwantedStranger = isStranger && (others.Count >= limit || score <= 0);
            if (relation == PeerRelation.Blocked || isUnwantedStranger)
            {
                continue;
            }

            var capability = index.Find(scores.Capability);
            if (capability is null || (types.Count > 0 && !types.Contains(capability.Type)))
            {
                continue;
            }

            var (fits, isRelated) = JudgeRelevance(scores, capability, words, GetEvidence(scores, baseline));
            if (fits || isRelated)
            {
                var hit = new MatrixHit(isStranger ? Clean(capability) : capability, NormalizeScore(score, maxScore), Explain(scores));
                var ranksFirst = isStranger ? leaders.Contains(capability.Id) : fits || others.Count == 0;
                var group = ranksFirst ? first : others;
                group.Add(hit with { Relation = relation, Fits = fits });
            }
        }

        return [.. first.Concat(others).Take(limit)];
    }

    private static (bool Fits, bool IsRelated) JudgeRelevance(RankerScores scores, Capability capability, QueryRelevance words, double evidence)
    {
        var matches = words.Match(capability.Name, capability.Tags, capability.Description).Sum();
        var fits = evidence >= MinFitEvidence || (matches > 0 && matches >= Math.Min(MinFitSum, MinFitAverage * words.Count));
        var isRelated = scores.Total > 0 && (scores.Lexical > 0 || evidence > 0 || matches > 0);
        return (fits, isRelated);
    }

    /// <summary>Returns the scores of all hits, by capability id.</summary>
    public IReadOnlyDictionary<string, MatrixMessages.Match> Scores(string query, IReadOnlyList<Scored> embedded)
    {
        var candidates = GetCandidates(query, embedded);
        var ordered = Order(candidates);
        var maxScore = GetMaxScore(ordered);
        var baseline = GetSimilarityBaseline(embedded);
        var leaders = FindLeaders(candidates, query, baseline.Nearest, scope: null);
        return ordered.ToDictionary(
            scores => scores.Capability,
            scores => new MatrixMessages.Match(NormalizeScore(scores.Total, maxScore), GetEvidence(scores, baseline), leaders.Contains(scores.Capability)),
            StringComparer.Ordinal
        );
    }

    /// <summary>
    /// Returns the strangers' capabilities that come first: they have the highest scores, have succeeded for similar queries, and no trusted capability
    /// matches strongly. Anybody can write a perfect description, so text alone never passes a trusted capability.
    /// </summary>
    private HashSet<string> FindLeaders(IReadOnlyList<RankerScores> candidates, string query, double nearest, ProjectScope? scope)
    {
        var words = new QueryRelevance(query);
        var leaders = Order(candidates).TakeWhile(c => IsStranger(c) && c.Learned * OutcomeEvidenceScale >= MinLeaderEvidence).ToList();
        return leaders.Count == 0 || candidates.Any(c => !IsStranger(c) && IsStrong(c)) ? [] : [.. leaders.Select(c => c.Capability)];

        bool IsStranger(RankerScores scores) => index.GetRelation(scores.Capability, scope) is PeerRelation.Stranger or PeerRelation.Blocked;

        bool IsStrong(RankerScores scores) => scores.Embedded * nearest >= MinStrongCosine || (scores.Lexical > 0 && HasEnoughWords(scores.Capability));

        bool HasEnoughWords(string id) =>
            index.Find(id) is { } found && words.Match(found.Name, found.Tags, found.Description).Sum() >= MinStrongAverage * words.Count;
    }

    private static Capability Clean(Capability capability) =>
        capability with
        {
            Name = UntrustedText.ToLine(capability.Name, MaxStrangerTextLength),
            Description = UntrustedText.ToLine(capability.Description, MaxStrangerTextLength),
        };

    private static double GetEvidence(RankerScores scores, (double Nearest, double Usual) baseline)
    {
        var outcomeEvidence = scores.Learned * OutcomeEvidenceScale;
        var cosine = scores.Embedded * baseline.Nearest;
        var aboveUsual = baseline.Usual < 1 ? (cosine - baseline.Usual) / (1 - baseline.Usual) : 0;
        var similarityEvidence = (aboveUsual - ChanceSimilarity) / (1 - ChanceSimilarity);
        return Math.Round(Math.Clamp(Math.Max(outcomeEvidence, similarityEvidence), 0, 1), ScoreDecimals);
    }

    /// <summary>
    /// Returns two reference values for judging cosine similarity to a query. The first is the similarity of the nearest capability. The second is an estimate
    /// of the typical similarity of an unrelated text.
    /// </summary>
    private static (double Nearest, double Usual) GetSimilarityBaseline(IReadOnlyList<Scored> embedded)
    {
        if (embedded.Count == 0)
        {
            return (0, 1);
        }

        var isComplete = embedded.Count < CapabilityIndex.MaxHits;
        var usual = isComplete ? embedded.Sum(s => s.Score) / (embedded.Count + UnrelatedPseudoCount) : embedded[^1].Score;
        return (embedded[0].Score, usual);
    }

    // A perfect description match scores 1. If outcomes raise the best hit above 1, all scores are rescaled so that it scores 1.
    private static double GetMaxScore(IReadOnlyList<RankerScores> ordered) => ordered.Count == 0 ? 1 : Math.Max(1, ordered[0].Total);

    private static double NormalizeScore(double mixed, double maxScore) => Math.Max(MinScore, Math.Round(mixed / maxScore, ScoreDecimals));

    private static string Explain(RankerScores scores)
    {
        List<string> reasons = [];
        if (RankerScores.LearnedWeight * scores.Learned > scores.Lexical)
        {
            reasons.Add($"performed well on similar queries ({FormatPercent(scores.Learned)} of the maximum score)");
        }
        else if (scores.Learned > 0)
        {
            reasons.Add("succeeded on similar queries");
        }

        if (scores.Lexical > 0)
        {
            reasons.Add($"keywords match ({FormatPercent(scores.Lexical)} of the best hit)");
        }

        if (scores.Embedded > 0)
        {
            reasons.Add($"semantically similar ({FormatPercent(scores.Embedded)} of the nearest hit)");
        }

        if (scores.Balance != 0 && scores.Learned == 0)
        {
            reasons.Add(scores.Balance > 0 ? "mostly succeeded for other peers" : "mostly failed for other peers");
        }

        if (scores.Learned < 0)
        {
            reasons.Add("failed on some similar queries");
        }

        var text = string.Join("; ", reasons);
        return text.Length == 0 ? "Matches the query." : char.ToUpperInvariant(text[0]) + text[1..] + ".";
    }

    private static string FormatPercent(double score) =>
        ((int)Math.Round(Math.Clamp(score, 0, 1) * 100)).ToString(System.Globalization.CultureInfo.InvariantCulture) + " %";
}
