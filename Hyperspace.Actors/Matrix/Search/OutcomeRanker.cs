using System.Numerics;
using System.Runtime.InteropServices;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Network.Access;

namespace Hyperspace.Actors.Matrix.Search;

/// <summary>A capability and its search score, either from one ranking method or from all methods combined.</summary>
/// <param name="Capability">The capability id.</param>
/// <param name="Score">The score, where higher is better. The scale depends on the ranker.</param>
internal readonly record struct Scored(string Capability, double Score);

/// <summary>
/// Ranks capabilities by how well they worked for similar queries, using the Rocchio method. Failures are subtracted from successes, and each author's counts
/// are weighted by this peer's trust in the author. The ranker tracks changes to a <see cref="MatrixModel"/>. It sums a capability's counts again when
/// they are next needed, in a fixed order, so the result does not depend on the order of changes.
/// </summary>
internal sealed class OutcomeRanker
{
    /// <summary>
    /// The maximum number of successes and failures reported by other peers that get full weight when one capability is ranked. The cap applies to each
    /// reporting peer, and also to all of them combined. This prevents a few identities from gaining influence by sending thousands of reports.
    /// </summary>
    public const int MaxFullWeightOutcomes = 64;

    /// <summary>The weight of a failure relative to a success.</summary>
    private const double FailureWeight = 0.5;

    /// <summary>
    /// A constant that is added to the denominator of the cosine similarity. It lowers the score of capabilities that have few recorded successes and failures.
    /// </summary>
    private const double LengthSmoothing = 24;

    /// <summary>
    /// The number of imaginary, unrelated queries that are added to the real ones when computing how rare a word is. Without this padding, the words of a topic
    /// would get almost no weight if all real queries were about that topic.
    /// </summary>
    private const double UnrelatedPseudoCount = 32;

    // Beyond this many outcomes, an author counts progressively less toward term rarity, so that no single author can create a stop word.
    private const int MaxOutcomesForRarity = 64;

    // The number of imaginary neutral outcomes in a capability's balance, so that a single outcome moves it only a little.
    private const double NeutralPseudoCount = 2;

    // The fixed-point representation of one query with full weight.
    private const long Unit = 1 << 16;
    private const int TrustSteps = 256;

    private readonly MatrixModel _model;
    private readonly string _localPeerId;
    private readonly Dictionary<string, (double Trust, int Shift, double MaxOutcomes)> _weights = [];
    private readonly Dictionary<string, Profile> _profiles = [];
    private readonly HashSet<string> _changedAuthors = [];
    private readonly HashSet<string> _changedCapabilities = [];

    // The weighted numbers of all queries, and of those with each term. They are integers, so that subtracting a profile is exact.
    private readonly Dictionary<uint, long> _queriesWith = [];
    private long _queries;
    private Func<string, double> _weightOf;
    private Func<string, bool>? _isProvisional;

    /// <summary>Creates a ranker that tracks a model.</summary>
    /// <param name="model">The model to track.</param>
    /// <param name="self">The id of this peer, whose outcomes are not capped.</param>
    /// <param name="weightOf">Returns the weight of a remote author, from 0 to 1.</param>
    public OutcomeRanker(MatrixModel model, string self, Func<string, double> weightOf)
    {
        _model = model;
        _localPeerId = self;
        _weightOf = weightOf;
        _changedAuthors.UnionWith(model.Authors);
        model.Changed += change =>
        {
            _changedAuthors.Add(change.Author);
            Invalidate(change.Author, change.Capability);
            if (_changedCapabilities.Count + _changedAuthors.Count > MatrixModel.MaxCapabilities + MatrixModel.MaxAuthors)
            {
                Refresh();
            }
        };
    }

    /// <summary>Applies new author weights.</summary>
    /// <param name="weightOf">Returns the weight of a remote author, from 0 to 1.</param>
    /// <param name="isProvisional">Returns whether an author has earned no trust. Its counts for a capability then weigh as much as one outcome.</param>
    public void UpdateWeights(Func<string, double> weightOf, Func<string, bool>? isProvisional = null)
    {
        _isProvisional = isProvisional;
        _weightOf = weightOf;
        _changedAuthors.UnionWith(_model.Authors);
    }

    /// <summary>
    /// Returns the capabilities that were used for similar queries, best first, with ties broken by id. Each capability has two word vectors: one for the
    /// queries where it succeeded, and one for those where it failed. The vectors hold the square root of each word's count. The score combines the query's
    /// cosine similarity to these two vectors. Scores are at most 1, and are negative if failures outweigh successes.
    /// </summary>
    public IReadOnlyList<Scored> Rank(uint[] terms)
    {
        var rarities = Array.ConvertAll(terms, Rarity);
        var scores = _profiles.Select(profile => new Scored(profile.Key, GetScore(profile.Value, terms, rarities))).Where(scored => scored.Score != 0);
        return [.. scores.OrderByDescending(s => s.Score).ThenBy(s => s.Capability, StringComparer.Ordinal)];
    }

    /// <summary>Returns a query word's squared inverse document frequency. The query of each outcome counts as one document.</summary>
    public double Rarity(uint term)
    {
        Refresh();
        var with = _queriesWith.GetValueOrDefault(term) / (double)Unit;
        var rarity = Math.Log(1 + ((UnrelatedPseudoCount + Math.Max(0, (_queries / (double)Unit) - with) + 0.5) / (with + 0.5)));
        return rarity * rarity;
    }

    /// <summary>
    /// Returns how well a capability worked for other peers regardless of the query, from −1 (only failures) to 1 (only successes). Uses only the counts
    /// that were published without words. A failure with words says nothing about other queries.
    /// </summary>
    public double GetBalance(string capability)
    {
        Refresh();
        return _profiles.GetValueOrDefault(capability)?.Balance ?? 0;
    }

    /// <summary>Returns a capability's score as in <see cref="Rank"/>, but only from the outcomes of this peer and of trusted peers.</summary>
    public double GetTrustedScore(string capability, uint[] terms, IPeerDirectory? directory)
    {
        var rarities = Array.ConvertAll(terms, Rarity);
        if (terms.Length == 0 || !_profiles.TryGetValue(capability, out var profile))
        {
            return 0;
        }

        var trusted = profile.Authors.Where(author => IsSelf(author) || directory?.IsTrusted(OutcomeSource.GetPeer(author)) != false).ToList();
        return GetScore(trusted.Count == profile.Authors.Count ? profile : Sum(capability, new(trusted, StringComparer.Ordinal)), terms, rarities);
    }

    private static double GetScore(Profile profile, uint[] terms, double[] rarities)
    {
        var score = 0.0;
        for (var i = 0; i < terms.Length; i++)
        {
            score += profile.Terms.TryGetValue(terms[i], out var term) ? rarities[i] * term.Weight : 0;
        }

        // By the Cauchy–Schwarz inequality, the normalized score is at most 1.
        return score == 0 ? 0 : score / Math.Sqrt(rarities.Sum() * rarities.Max());
    }

    private bool IsSelf(string author) => author.Length == 0 || OutcomeSource.GetPeer(author) == _localPeerId;

    private void Invalidate(string author, string capability)
    {
        ref var profile = ref CollectionsMarshal.GetValueRefOrAddDefault(_profiles, capability, out _);
        profile ??= new Profile(new(StringComparer.Ordinal), Terms: [], Queries: 0, Balance: 0);
        profile.Authors.Add(author);
        _changedCapabilities.Add(capability);
    }

    private void Refresh()
    {
        foreach (var author in _changedAuthors)
        {
            RefreshWeight(author);
        }

        foreach (var capability in _changedCapabilities)
        {
            RefreshProfile(capability);
        }

        _changedAuthors.Clear();
        _changedCapabilities.Clear();
    }

    private void RefreshWeight(string author)
    {
        // Both parts change in steps, so that a small change does not invalidate all of the author's capabilities.
        var outcomes = _model.GetOutcomeCount(author);
        var shift = Math.Max(0, BitOperations.Log2(outcomes) - BitOperations.Log2(MaxOutcomesForRarity) + 1);
        double maxOutcomes = _isProvisional?.Invoke(author) == true ? 1 : MaxFullWeightOutcomes;
        var weight = IsSelf(author) ? (1, 0, 0) : (Math.Floor(Math.Clamp(_weightOf(author), 0, 1) * TrustSteps) / TrustSteps, shift, maxOutcomes);
        if (!_weights.Remove(author, out var before) || before != weight)
        {
            foreach (var capability in _model.GetSums(author).Keys.ToList())
            {
                Invalidate(author, capability);
            }
        }

        if (outcomes > 0)
        {
            _weights[author] = weight;
        }
    }

    private void RefreshProfile(string capability)
    {
        _profiles.Remove(capability, out var old);
        CountQueries(old!, -1);
        old!.Authors.RemoveWhere(author => _model.Find(author, capability).Outcomes == 0);
        if (old.Authors.Count > 0)
        {
            var profile = Sum(capability, old.Authors);
            _profiles[capability] = profile;
            CountQueries(profile, 1);
        }
    }

    private void CountQueries(Profile profile, int sign)
    {
        _queries += sign * profile.Queries;
        foreach (var (term, (_, queries)) in profile.Terms)
        {
            ref var count = ref CollectionsMarshal.GetValueRefOrAddDefault(_queriesWith, term, out _);
            count += sign * queries;
            if (count == 0)
            {
                _queriesWith.Remove(term);
            }
        }
    }

    private Profile Sum(string capability, SortedSet<string> authors)
    {
        var sources = (
            from author in authors
            let sums = _model.Find(author, capability)
            let weight = IsSelf(author) ? 1 : _weights[author].Trust * Math.Min(1, _weights[author].MaxOutcomes / sums.Outcomes)
            where weight > 0
            select new WeightedSums(author, sums, weight, Count: IsSelf(author) ? 0 : weight * sums.Outcomes)
        ).ToLookup(source => source.Sums.Terms.IsEmpty);
        var worded = sources[false];
        var wordless = sources[true];
        var shareOfOthers = Math.Min(1, MaxFullWeightOutcomes / worded.Sum(source => source.Count));
        var counts = new Dictionary<uint, (double Good, double Bad, long Queries)>();
        var queries = 0L;
        foreach (var (author, sums, weight, _) in worded)
        {
            var each = IsSelf(author) ? 1 : weight * shareOfOthers;
            var query = (long)(weight * Unit) >> _weights[author].Shift;
            queries += query * (long)sums.Outcomes;
            for (var i = 0; i < sums.Terms.Length; i++)
            {
                var good = sums.GoodCounts[i];
                var bad = sums.BadCounts[i];
                ref var count = ref CollectionsMarshal.GetValueRefOrAddDefault(counts, sums.Terms[i], out _);
                count = (count.Good + (each * good), count.Bad + (each * bad), count.Queries + (query * (good + bad)));
            }
        }

        var goodScale = 1 / (Math.Sqrt(counts.Values.Sum(count => count.Good)) + LengthSmoothing);
        var badScale = FailureWeight / (Math.Sqrt(counts.Values.Sum(count => count.Bad)) + LengthSmoothing);
        var terms = counts.ToDictionary(t => t.Key, t => ((goodScale * Math.Sqrt(t.Value.Good)) - (badScale * Math.Sqrt(t.Value.Bad)), t.Value.Queries));
        return new(authors, terms, queries, ComputeBalance([.. wordless], worded));
    }

    private static double ComputeBalance(List<WeightedSums> wordless, IEnumerable<WeightedSums> worded)
    {
        // The balance fades as members' counts with words arrive, because members also publish those outcomes without words. Public counts with words
        // have no effect. A stranger could otherwise erase the balance with invented words, which no trust check can contradict.
        var all = wordless.Sum(source => source.Count);
        var inCircles = worded.Sum(source => OutcomeSource.IsPublic(source.Author) ? 0 : source.Count);
        var successes = wordless.Sum(source => source.Count * source.Sums.Good / source.Sums.Outcomes);
        return all <= inCircles ? 0 : ((2 * successes) - all) / (all + NeutralPseudoCount) * (1 - (inCircles / all));
    }

    /// <summary>One author's sums. <paramref name="Count"/> is the weighted number of outcomes, or 0 for this peer.</summary>
    private readonly record struct WeightedSums(string Author, OutcomeSums Sums, double Weight, double Count);

    /// <summary>The weighted sum of all authors' counts for one capability.</summary>
    private sealed record Profile(SortedSet<string> Authors, Dictionary<uint, (double Weight, long Queries)> Terms, long Queries, double Balance);
}
