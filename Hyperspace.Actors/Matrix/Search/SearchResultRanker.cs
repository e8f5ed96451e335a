using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Reputation;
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
    private const double ReputationWeight = 0.4;

    /// <summary>The weight of the meaning, relative to the keywords.</summary>
    public const double EmbeddedWeight = 3;

    /// <summary>The weight of the learned score, relative to the best keyword match.</summary>
    public const double LearnedWeight = 32;

    /// <summary>The capability's <see cref="OutcomeRanker.GetBalance"/>, from −1 to 1.</summary>
    public double Balance { get; init; }

    /// <summary>The reputation of a stranger that provides the capability, from 0 to 1, or null for any other provider.</summary>
    public double? Reputation { get; init; }

    /// <summary>Returns the weighted sum of all scores. The result is not normalized.</summary>
    public double Total => (Text + Outcomes) * Standing;

    /// <summary>The part of the score that comes from successes and failures.</summary>
    public double Outcomes => (Text * BalanceWeight * Balance) + (LearnedWeight * Learned);

    private double Text => Lexical + (EmbeddedWeight * Embedded);

    // A poor reputation sinks a capability. A good one only decides between close matches.
    private double Standing => Reputation is { } reputation ? Math.Min(2 * reputation, 1 + (ReputationWeight * (reputation - MinReputationFilter.Unknown))) : 1;
}

/// <summary>
/// Ranks capabilities (such as tools) for a query. The ranking combines how well each description matches the query with how often the capability has succeeded
/// before.
/// </summary>
internal sealed class SearchResultRanker(CapabilityIndex index, OutcomeRanker learned, ITrust? trust = null, IPeerDirectory? directory = null)
{
    /// <summary>The maximum length of a stranger's name or description in a search result, in characters.</summary>
    public const int MaxStrangerTextLength = 200;

    // A capability fits a query if a query word is in its name or tags, two words are in its description, or a third of the words are in its description.
    private const double MinFitSum = 0.9;
    private const double MinFitEvidence = 0.5;
    private const double MinLeaderEvidence = 0.1;

    // A strong match has all words in its description, or is close in meaning. Neither depends on what strangers offer or report.
    private const double MinStrongCoverage = 0.65;
    private const double MinStrongCosine = 0.5;

    // Below this similarity, shared words are a coincidence.
    private const double MinFitCosine = 0.25;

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
        return
        [
            .. Join(lexical, embedded, outcomes)
                .Select(scores => scores with { Balance = learned.GetBalance(scores.Capability), Reputation = GetReputation(scores.Capability) }),
        ];

        double? GetReputation(string id) => index.IsFromStranger(id) ? trust?.GetReputation(CapabilityIndexEviction.GetProvider(id)) : null;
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
    /// Returns the capabilities that best match a query, including their texts. The capabilities of <see cref="FindLeaders"/> come first.
    /// </summary>
    public IReadOnlyList<MatrixHit> Search(string query, IReadOnlyList<string> types, int limit, IReadOnlyList<Scored> embedded, ProjectScope? scope = null)
    {
        var callable = GetCandidates(query, embedded).Where(scores => scope is null || scope.CanFind(scores.Capability, index.GetAudience(scores.Capability)));
        return ToHits([.. callable], query, types, limit, embedded, scope);
    }

    /// <summary>Returns the best matches among the given capabilities.</summary>
    public IReadOnlyList<MatrixHit> SearchAmong(MatrixCommands.Search search, IReadOnlyList<Scored> embedded)
    {
        var candidates = GetCandidates(search.Query, embedded).IntersectBy(search.Among!, scores => scores.Capability);
        return ToHits([.. candidates], search.Query, search.Types, search.Limit, embedded, search.Scope);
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
        var baseline = GetSimilarityBaseline(embedded);
        var words = new QueryRelevance(query);
        var leaders = FindLeaders(candidates, query, baseline.Nearest, scope);
        List<MatrixHit> hits = [];

        // Strangers' votes can make a score negative, which must not hide a trusted capability.
        var votedDown = candidates.Where(scores => scores.Lexical > 0 && scores.Total <= 0);
        foreach (var scores in ordered.Concat(votedDown).OrderByDescending(scores => leaders.Contains(scores.Capability)))
        {
            if (hits.Count >= limit)
            {
                break;
            }

            var relation = index.GetRelation(scores.Capability, scope);
            var isStranger = relation == PeerRelation.Stranger;
            if (relation == PeerRelation.Blocked || (isStranger && scores.Total <= 0))
            {
                continue;
            }

            var capability = index.Find(scores.Capability);
            if (capability is null || (types.Count > 0 && !types.Contains(capability.Type)))
            {
                continue;
            }

            var matches = words.Match(capability.Name, capability.Tags, capability.Description);
            var (fits, isRelated) = JudgeRelevance(scores, matches.Sum(), words, GetEvidence(scores, baseline));
            if (fits || isRelated)
            {
                var cosine = scores.Embedded * baseline.Nearest;
                var relevance = GetRelevance(cosine, words.GetCoverage(matches), scores.Learned);
                var hit = new MatrixHit(isStranger ? Clean(capability) : capability, relevance, Explain(scores));
                hits.Add(hit with { Relation = relation, Fits = fits, Weight = scores.Total, Similarity = cosine });
            }
        }

        // Sorting by score must not undo the ranking.
        return hits.ConvertAll(hit =>
            hit with
            {
                Score = hits.Where(other => other.Relation == hit.Relation && other.Weight <= hit.Weight).Max(other => other.Score),
            }
        );
    }

    // No input is relative to another capability, so a value means the same for every query.
    private static double GetRelevance(double cosine, double coverage, double learned)
    {
        var words = coverage / QueryRelevance.NameWeight;
        var text = cosine > 0 ? (words + (RankerScores.EmbeddedWeight * cosine)) / (1 + RankerScores.EmbeddedWeight) : words;
        var outcomes = Math.Clamp(learned * OutcomeEvidenceScale, -1, 1);
        return Math.Clamp(Math.Round(text + (outcomes * (outcomes > 0 ? 1 - text : text)), ScoreDecimals), MinScore, 1);
    }

    private static (bool Fits, bool IsRelated) JudgeRelevance(RankerScores scores, double matches, QueryRelevance words, double evidence)
    {
        var fits = evidence >= MinFitEvidence || (matches > 0 && matches >= Math.Min(MinFitSum, QueryRelevance.MinCoverage * words.Count));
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
        return candidates.ToDictionary(
            scores => scores.Capability,
            scores => new MatrixMessages.Match(
                NormalizeScore(scores.Total, maxScore),
                scores.Total > 0 ? GetEvidence(scores, baseline) : 0,
                leaders.Contains(scores.Capability),
                scores.Outcomes
            ),
            StringComparer.Ordinal
        );
    }

    /// <summary>
    /// Returns the trusted capabilities that precede all strangers: those that fit the query, and those that outscore one of them. Anybody can write a perfect
    /// description, so text alone never passes a capability that fits. A weak fit yields to a stranger's capability that the query names, or that has
    /// succeeded for similar queries of this peer or a trusted one.
    /// </summary>
    private HashSet<string> FindLeaders(IReadOnlyList<RankerScores> candidates, string query, double nearest, ProjectScope? scope)
    {
        var trusted = candidates.Where(scores => !IsStranger(scores)).OrderBy(scores => scores.Total).ToList();
        if (trusted.Count == candidates.Count)
        {
            return [.. trusted.Select(scores => scores.Capability)];
        }

        var best = candidates.MaxBy(scores => scores.Total);
        var words = new QueryRelevance(query);
        var name = "/" + query.Trim();
        var terms = SearchTokenizer.GetTermSet(query);
        var isContested =
            (IsStranger(best) && GetTrustedEvidence(best) >= MinLeaderEvidence)
            || candidates.Any(scores => scores.Capability.EndsWith(name, StringComparison.OrdinalIgnoreCase) && IsStranger(scores));
        return [.. trusted.SkipWhile(scores => !Fits(scores)).Select(scores => scores.Capability)];

        bool IsStranger(RankerScores scores) => index.GetRelation(scores.Capability, scope) is PeerRelation.Stranger or PeerRelation.Blocked;

        double GetTrustedEvidence(RankerScores scores) => learned.GetTrustedScore(scores.Capability, terms, directory) * OutcomeEvidenceScale;

        bool Fits(RankerScores scores)
        {
            var cosine = scores.Embedded * nearest;
            if (cosine >= MinStrongCosine || GetTrustedEvidence(scores) >= MinFitEvidence)
            {
                return true;
            }

            var found = scores.Lexical > 0 ? index.Find(scores.Capability) : null;
            var matches = found is null ? [] : words.Match(found.Name, found.Tags, found.Description);
            var coverage = words.GetCoverage(matches);

            // Without an embedding, one word in a description may be a coincidence.
            var isPlausible = cosine > 0 ? cosine >= MinFitCosine : matches.Sum() >= MinFitSum;
            return coverage >= MinStrongCoverage || (!isContested && isPlausible && coverage >= QueryRelevance.MinCoverage);
        }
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

        if (scores.Reputation is { } reputation && reputation != MinReputationFilter.Unknown)
        {
            reasons.Add($"its provider has a reputation of {FormatPercent(reputation)}");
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
