using System.Numerics;
using Hyperspace.Actors.Matrix.Model;

namespace Hyperspace.Actors.Matrix.Search;

/// <summary>A capability and its search score, either from one ranking method or from all methods combined.</summary>
/// <param name="Capability">The capability id.</param>
/// <param name="Score">The score, where higher is better. The scale depends on the ranker.</param>
internal readonly record struct Scored(string Capability, double Score);

/// <summary>
/// Ranks capabilities by how well they worked for similar queries, using the Rocchio method. Failures are subtracted from successes, and each author's counts
/// are weighted by this peer's trust in the author. The ranker tracks changes to a <see cref="MatrixModel"/>. The counts are integers, so the result does not
/// depend on the order of changes.
/// </summary>
internal sealed class OutcomeRanker
{
    /// <summary>
    /// The maximum number of successes and failures reported by other peers that get full weight when one capability is ranked. The cap applies to each
    /// reporting peer, and also to all of them combined. This prevents a few identities from gaining influence by sending thousands of reports.
    /// </summary>
    public const int MaxFullWeightOutcomes = 64;

    /// <summary>The weight of a failure relative to a success.</summary>
    private const double FailureWeight = 0.25;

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

    private const long Unit = 1 << 16;

    private readonly MatrixModel _model;
    private readonly string _localPeerId;
    private readonly Dictionary<string, AuthorWeight> _authors = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Cell> _cells = new(StringComparer.Ordinal);
    private readonly Dictionary<uint, Posting> _postings = [];
    private Func<string, double> _weightOf;
    private long _outcomes;

    /// <summary>Creates a ranker that tracks a model.</summary>
    /// <param name="model">The model to track.</param>
    /// <param name="self">The id of this peer, whose outcomes are not capped.</param>
    /// <param name="weightOf">Returns the weight of a remote author, from 0 to 1.</param>
    public OutcomeRanker(MatrixModel model, string self, Func<string, double> weightOf)
    {
        (_model, _localPeerId, _weightOf) = (model, self, weightOf);
        foreach (var author in model.Authors)
        {
            var authorWeight = GetOrAddAuthor(author);
            authorWeight.Outcomes = model.GetOutcomeCount(author);
            authorWeight.UpdateShift = GetShift(authorWeight.Outcomes);
            AddAuthorSums(author, authorWeight, authorWeight.Weight);
        }

        model.Changed += OnSumsChanged;
    }

    /// <summary>Applies new author weights. The running time is proportional to the amount of data from authors whose weight changed.</summary>
    public void UpdateWeights(Func<string, double> weightOf)
    {
        _weightOf = weightOf;
        foreach (var author in _model.Authors)
        {
            var (authorWeight, weight) = (GetOrAddAuthor(author), GetQuantizedWeight(author));
            if (authorWeight.Weight != weight)
            {
                AddAuthorSums(author, authorWeight, -authorWeight.Weight);
                AddAuthorSums(author, authorWeight, weight);
                authorWeight.Weight = weight;
            }
        }
    }

    /// <summary>
    /// Returns the capabilities that were used for similar queries, best first, with ties broken by id. Each capability has two word vectors: one for the
    /// queries where it succeeded, and one for those where it failed. The vectors hold the square root of each word's count. The score combines the query's
    /// cosine similarity to these two vectors. Scores are at most 1, and are negative if failures outweigh successes.
    /// </summary>
    public IReadOnlyList<Scored> Rank(ReadOnlySpan<uint> terms)
    {
        var scores = new Dictionary<Cell, double>();
        var (sum, rarest) = (0.0, 0.0);
        foreach (var term in terms)
        {
            var rarity = Rarity(term);
            (sum, rarest) = (sum + rarity, Math.Max(rarest, rarity));
            if (!_postings.TryGetValue(term, out var posting))
            {
                continue;
            }

            foreach (var (cell, counts) in posting.Cells)
            {
                var counted = cell.GetEffectiveCount(term, counts);
                var good = Math.Sqrt(counted.Good) / (cell.GoodLength + LengthSmoothing);
                var bad = Math.Sqrt(counted.Bad) / (cell.BadLength + LengthSmoothing);
                scores[cell] = scores.GetValueOrDefault(cell) + (rarity * (good - (FailureWeight * bad)));
            }
        }

        // By the Cauchy–Schwarz inequality, the normalized score is at most 1.
        var length = Math.Sqrt(sum * rarest);
        return
        [
            .. scores
                .Select(s => new Scored(s.Key.Capability, s.Value / length))
                .OrderByDescending(s => s.Score)
                .ThenBy(s => s.Capability, StringComparer.Ordinal),
        ];
    }

    /// <summary>
    /// Returns how rare a query word is, measured as its squared inverse document frequency. Every recorded success or failure has a query, and each such query
    /// counts as one document.
    /// </summary>
    public double Rarity(uint term)
    {
        var with = _postings.TryGetValue(term, out var posting) ? posting.Total / (double)Unit : 0;
        var rarity = Math.Log(1 + ((UnrelatedPseudoCount + Math.Max(0, (_outcomes / (double)Unit) - with) + 0.5) / (with + 0.5)));
        return rarity * rarity;
    }

    /// <summary>
    /// Returns how well a capability worked for other peers regardless of the query, from −1 (only failures) to 1 (only successes). Uses only the counts
    /// that were published without words. A failure with words says nothing about other queries.
    /// </summary>
    public double GetBalance(string capability) => _cells.TryGetValue(capability, out var cell) ? cell.Balance : 0;

    private void OnSumsChanged(SumsChange change)
    {
        var authorWeight = GetOrAddAuthor(change.Author);
        Add(change.Author, change.Capability, change.Before, -authorWeight.Weight, authorWeight.UpdateShift);
        authorWeight.Outcomes += change.After.Outcomes - change.Before.Outcomes;
        UpdateShift(change.Author, authorWeight, change.Capability);
        Add(change.Author, change.Capability, change.After, authorWeight.Weight, authorWeight.UpdateShift);
        if (authorWeight.Outcomes == 0)
        {
            _authors.Remove(change.Author);
        }
    }

    /// <summary>
    /// Rescales the weight of an author's queries in the statistics that measure how rare each word is. The weight changes only when the author's number of
    /// reported outcomes doubles or halves. Does nothing while the author is being removed.
    /// </summary>
    private void UpdateShift(string author, AuthorWeight authorWeight, string excludedCapability)
    {
        var shift = GetShift(authorWeight.Outcomes);
        if (shift == authorWeight.UpdateShift || _model.GetSums(author) is not { Count: > 0 } all || IsSelf(author))
        {
            return;
        }

        foreach (var (capability, sums) in all.Where(s => s.Key != excludedCapability))
        {
            Add(author, capability, sums, -authorWeight.Weight, authorWeight.UpdateShift);
            Add(author, capability, sums, authorWeight.Weight, shift);
        }

        authorWeight.UpdateShift = shift;
    }

    private static int GetShift(ulong outcomes) => Math.Max(0, BitOperations.Log2(Math.Max(1, outcomes)) - BitOperations.Log2(MaxOutcomesForRarity) + 1);

    private AuthorWeight GetOrAddAuthor(string author)
    {
        if (!_authors.TryGetValue(author, out var authorWeight))
        {
            _authors.Add(author, authorWeight = new AuthorWeight { Weight = GetQuantizedWeight(author) });
        }

        return authorWeight;
    }

    private bool IsSelf(string author) => author.Length == 0 || OutcomeSource.GetPeer(author) == _localPeerId;

    // Quantize to 256 steps, so that a tiny weight change does not trigger a recount.
    private long GetQuantizedWeight(string author) => IsSelf(author) ? 256 : (long)(Math.Clamp(_weightOf(author), 0, 1) * 256);

    private void AddAuthorSums(string author, AuthorWeight authorWeight, long weight)
    {
        foreach (var (capability, sums) in _model.GetSums(author))
        {
            Add(author, capability, sums, weight, authorWeight.UpdateShift);
        }
    }

    private void Add(string author, string capability, OutcomeSums sums, long weight, int shift)
    {
        if (sums.Outcomes == 0 || weight == 0)
        {
            return;
        }

        var (outcomes, isSelf) = ((long)sums.Outcomes, IsSelf(author));
        var counted = isSelf ? outcomes : Math.Min(outcomes, MaxFullWeightOutcomes);
        var each = Math.Abs(weight) * (Unit / 256) * counted / outcomes;
        var forRarity = (isSelf ? each : each >> shift) * Math.Sign(weight);
        each *= Math.Sign(weight);
        if (!_cells.TryGetValue(capability, out var cell))
        {
            _cells.Add(capability, cell = new Cell(capability));
        }

        var hasTerms = !sums.Terms.IsEmpty;
        _outcomes += hasTerms ? forRarity * outcomes : 0;
        if (!isSelf)
        {
            cell.AddOutcomesOfOthers(each * outcomes, each * (long)sums.Good, hasTerms, isFromCircle: !OutcomeSource.IsPublic(author));
        }

        for (var i = 0; i < sums.Terms.Length; i++)
        {
            var (good, bad) = (each * sums.GoodCounts[i], each * sums.BadCounts[i]);
            UpdatePosting(sums.Terms[i], cell, good, bad, forRarity * ((long)sums.GoodCounts[i] + sums.BadCounts[i]));
            cell.Add(sums.Terms[i], good, bad, isSelf);
        }

        if (cell.IsEmpty)
        {
            _cells.Remove(capability);
        }
    }

    private void UpdatePosting(uint term, Cell cell, long good, long bad, long forRarity)
    {
        if (!_postings.TryGetValue(term, out var posting))
        {
            _postings.Add(term, posting = new Posting());
        }

        var counts = posting.Cells.GetValueOrDefault(cell);
        counts = (counts.Good + good, counts.Bad + bad);
        posting.Total += forRarity;
        if (counts is { Good: 0, Bad: 0 })
        {
            posting.Cells.Remove(cell);
        }
        else
        {
            posting.Cells.Set(cell, counts);
        }

        if (posting.Cells.Count == 0)
        {
            _postings.Remove(term);
        }
    }

    private sealed class AuthorWeight
    {
        /// <summary>The author's weight, in units of 1/256.</summary>
        public long Weight { get; set; }

        public ulong Outcomes { get; set; }

        /// <summary>
        /// How many times this author's weight is halved when computing how rare each query word is. The halving keeps an author that reports many outcomes
        /// from dominating the result.
        /// </summary>
        public int UpdateShift { get; set; }
    }

    private sealed class Cell(string capability)
    {
        private readonly Dictionary<uint, (long Good, long Bad)> _localCounts = [];
        private (long Good, long Bad) _all;
        private (long Good, long Bad) _localTotals;
        private (long Outcomes, long Good) _withoutWords;

        // Excludes counts without words, so that they do not dilute the counts that have words.
        private long _outcomesOfOthers;

        // The part of those outcomes that was shared in circles.
        private long _outcomesInCircles;

        public string Capability { get; } = capability;

        /// <summary>
        /// The Euclidean length of the capability's success vector. The vector has one component per query word: the square root of the number of successes for
        /// that word.
        /// </summary>
        public double GoodLength => Math.Sqrt(GetEffectiveCount(_all.Good, _localTotals.Good));

        /// <summary>
        /// The Euclidean length of the capability's failure vector. The vector has one component per query word: the square root of the number of failures for
        /// that word.
        /// </summary>
        public double BadLength => Math.Sqrt(GetEffectiveCount(_all.Bad, _localTotals.Bad));

        // Fades as circle members' counts with words arrive, because members also publish those outcomes without words. Public counts with words have no
        // effect. A stranger could otherwise erase the balance with invented words, which no trust check can contradict.
        public double Balance =>
            _withoutWords.Outcomes <= _outcomesInCircles
                ? 0
                : ((2.0 * _withoutWords.Good) - _withoutWords.Outcomes)
                    / (_withoutWords.Outcomes + (NeutralPseudoCount * Unit))
                    * (1 - ((double)_outcomesInCircles / _withoutWords.Outcomes));

        public bool IsEmpty => _all is { Good: 0, Bad: 0 } && _withoutWords.Outcomes == 0 && _outcomesOfOthers == 0;

        private double ShareOfOthers => _outcomesOfOthers > MaxFullWeightOutcomes * Unit ? MaxFullWeightOutcomes * (double)Unit / _outcomesOfOthers : 1;

        /// <summary>
        /// Returns the success and failure counts to use in ranking, for one query word. This peer's own outcomes count in full. Other peers' outcomes are
        /// scaled down if together they exceed <see cref="MaxFullWeightOutcomes"/>.
        /// </summary>
        public (double Good, double Bad) GetEffectiveCount(uint term, (long Good, long Bad) all)
        {
            var local = _localCounts.GetValueOrDefault(term);
            return (GetEffectiveCount(all.Good, local.Good), GetEffectiveCount(all.Bad, local.Bad));
        }

        public void AddOutcomesOfOthers(long outcomes, long good, bool hasTerms, bool isFromCircle)
        {
            if (hasTerms)
            {
                _outcomesOfOthers += outcomes;
                _outcomesInCircles += isFromCircle ? outcomes : 0;
            }
            else
            {
                _withoutWords = (_withoutWords.Outcomes + outcomes, _withoutWords.Good + good);
            }
        }

        public void Add(uint term, long good, long bad, bool isSelf)
        {
            _all = (_all.Good + good, _all.Bad + bad);
            if (!isSelf)
            {
                return;
            }

            _localTotals = (_localTotals.Good + good, _localTotals.Bad + bad);
            var local = _localCounts.GetValueOrDefault(term);
            local = (local.Good + good, local.Bad + bad);
            if (local is { Good: 0, Bad: 0 })
            {
                _localCounts.Remove(term);
            }
            else
            {
                _localCounts[term] = local;
            }
        }

        private double GetEffectiveCount(long all, long local) => (local + (ShareOfOthers * (all - local))) / Unit;
    }

    private sealed class Posting
    {
        public SmallMap<Cell, (long Good, long Bad)> Cells { get; } = new();

        public long Total { get; set; }
    }
}
