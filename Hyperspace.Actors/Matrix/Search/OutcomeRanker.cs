using System.Numerics;
using Hyperspace.Actors.Matrix.Model;

namespace Hyperspace.Actors.Matrix.Search;

/// <summary>A capability and its score from one ranker or from all rankers combined.</summary>
/// <param name="Capability">The capability id.</param>
/// <param name="Score">The score, where higher is better. The scale depends on the ranker.</param>
internal readonly record struct Scored(string Capability, double Score);

/// <summary>
/// Ranks capabilities by usage outcomes with the Rocchio method: positive sums minus negative sums, over all authors, weighted by local trust. Tracks changes
/// to a <see cref="MatrixModel"/>. The sums are integers, so the result does not depend on the order of changes.
/// </summary>
internal sealed class OutcomeRanker
{
    /// <summary>
    /// The maximum number of outcomes per capability that count in full. The cap applies to each remote author and to all remote authors combined, so that a
    /// thousand votes from one identity, or from ten, do not count as a thousand peers.
    /// </summary>
    public const int FullOutcomes = 64;

    /// <summary>The weight of a failure relative to a success.</summary>
    private const double Negative = 0.25;

    /// <summary>A constant added to the length of every sum vector, so that a capability with few outcomes scores low.</summary>
    private const double Doubt = 24;

    /// <summary>
    /// The number of imaginary outcomes for unrelated queries. These prevent words from becoming stop words while all outcomes concern the same topic.
    /// </summary>
    private const double Others = 32;

    // Beyond this many outcomes, an author counts progressively less toward term rarity, so that no single author can create a stop word.
    private const int FullForRarity = 64;

    private const long Unit = 1 << 16;

    private readonly MatrixModel _model;
    private readonly string _self;
    private readonly Dictionary<string, CapabilityWeight> _authors = new(StringComparer.Ordinal);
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
        (_model, _self, _weightOf) = (model, self, weightOf);
        foreach (var author in model.Authors)
        {
            var standing = Of(author);
            standing.Outcomes = model.OutcomesOf(author);
            standing.Shift = ShiftOf(standing.Outcomes);
            Count(author, standing, standing.Weight);
        }

        model.Changed += Follow;
    }

    /// <summary>Applies new author weights. The cost is proportional to the size of the sums of the authors whose weight changed.</summary>
    public void Weigh(Func<string, double> weightOf)
    {
        _weightOf = weightOf;
        foreach (var author in _model.Authors)
        {
            var (standing, weight) = (Of(author), Fixed(author));
            if (standing.Weight != weight)
            {
                Count(author, standing, -standing.Weight);
                Count(author, standing, weight);
                standing.Weight = weight;
            }
        }
    }

    /// <summary>
    /// Returns the capabilities that were used for similar queries, best first, with ties broken by id. The score combines the query's cosine similarity to the
    /// square roots of the success counts and of the failure counts. Scores are at most 1, and are negative if failures outweigh successes.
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
                var counted = cell.Counted(term, counts);
                var good = Math.Sqrt(counted.Good) / (cell.GoodLength + Doubt);
                var bad = Math.Sqrt(counted.Bad) / (cell.BadLength + Doubt);
                scores[cell] = scores.GetValueOrDefault(cell) + (rarity * (good - (Negative * bad)));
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

    /// <summary>Returns the squared inverse document frequency of a term, where each outcome is a document.</summary>
    public double Rarity(uint term)
    {
        var with = _postings.TryGetValue(term, out var posting) ? posting.Total / (double)Unit : 0;
        var rarity = Math.Log(1 + ((Others + Math.Max(0, (_outcomes / (double)Unit) - with) + 0.5) / (with + 0.5)));
        return rarity * rarity;
    }

    private void Follow(SumsChange change)
    {
        var standing = Of(change.Author);
        Add(change.Author, change.Capability, change.Before, -standing.Weight, standing.Shift);
        standing.Outcomes += change.After.Outcomes - change.Before.Outcomes;
        Shift(change.Author, standing, change.Capability);
        Add(change.Author, change.Capability, change.After, standing.Weight, standing.Shift);
        if (standing.Outcomes == 0)
        {
            _authors.Remove(change.Author);
        }
    }

    /// <summary>
    /// Recounts an author's other capabilities when the author's outcome count has doubled or halved. Does nothing while the author is being removed.
    /// </summary>
    private void Shift(string author, CapabilityWeight standing, string but)
    {
        var shift = ShiftOf(standing.Outcomes);
        if (shift == standing.Shift || _model.Of(author) is not { Count: > 0 } all || IsSelf(author))
        {
            return;
        }

        foreach (var (capability, sums) in all.Where(s => s.Key != but))
        {
            Add(author, capability, sums, -standing.Weight, standing.Shift);
            Add(author, capability, sums, standing.Weight, shift);
        }

        standing.Shift = shift;
    }

    private static int ShiftOf(ulong outcomes) => Math.Max(0, BitOperations.Log2(Math.Max(1, outcomes)) - BitOperations.Log2(FullForRarity) + 1);

    private CapabilityWeight Of(string author)
    {
        if (!_authors.TryGetValue(author, out var standing))
        {
            _authors.Add(author, standing = new CapabilityWeight { Weight = Fixed(author) });
        }

        return standing;
    }

    private bool IsSelf(string author) => author == _self || author.Length == 0;

    // Quantize to 256 steps, so that a tiny weight change does not trigger a recount.
    private long Fixed(string author) => IsSelf(author) ? 256 : (long)(Math.Clamp(_weightOf(author), 0, 1) * 256);

    private void Count(string author, CapabilityWeight standing, long weight)
    {
        foreach (var (capability, sums) in _model.Of(author))
        {
            Add(author, capability, sums, weight, standing.Shift);
        }
    }

    private void Add(string author, string capability, OutcomeSums sums, long weight, int shift)
    {
        if (sums.Outcomes == 0 || weight == 0)
        {
            return;
        }

        var (outcomes, isSelf) = ((long)sums.Outcomes, IsSelf(author));
        var counted = isSelf ? outcomes : Math.Min(outcomes, FullOutcomes);
        var each = Math.Abs(weight) * (Unit / 256) * counted / outcomes;
        var forRarity = (isSelf ? each : each >> shift) * Math.Sign(weight);
        each *= Math.Sign(weight);
        if (!_cells.TryGetValue(capability, out var cell))
        {
            _cells.Add(capability, cell = new Cell(capability));
        }

        _outcomes += forRarity * outcomes;
        cell.AddOutcomes(each * outcomes, isSelf);
        for (var i = 0; i < sums.Terms.Length; i++)
        {
            var (good, bad) = (each * sums.GoodCounts[i], each * sums.BadCounts[i]);
            Post(sums.Terms[i], cell, good, bad, forRarity * ((long)sums.GoodCounts[i] + sums.BadCounts[i]));
            cell.Add(sums.Terms[i], good, bad, isSelf);
        }

        if (cell.IsEmpty)
        {
            _cells.Remove(capability);
        }
    }

    private void Post(uint term, Cell cell, long good, long bad, long forRarity)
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

    private sealed class CapabilityWeight
    {
        /// <summary>The author's weight, in units of 1/256.</summary>
        public long Weight { get; set; }

        public ulong Outcomes { get; set; }

        /// <summary>The number of times that each outcome's contribution to term rarity is halved.</summary>
        public int Shift { get; set; }
    }

    private sealed class Cell(string capability)
    {
        private readonly Dictionary<uint, (long Good, long Bad)> _own = [];
        private (long Good, long Bad) _all;
        private (long Good, long Bad) _ofSelf;
        private long _outcomesOfOthers;

        public string Capability { get; } = capability;

        /// <summary>The length of the vector of square roots of the success counts.</summary>
        public double GoodLength => Math.Sqrt(Counted(_all.Good, _ofSelf.Good));

        /// <summary>The length of the vector of square roots of the failure counts.</summary>
        public double BadLength => Math.Sqrt(Counted(_all.Bad, _ofSelf.Bad));

        public bool IsEmpty => _all is { Good: 0, Bad: 0 } && _outcomesOfOthers == 0;

        private double ShareOfOthers => _outcomesOfOthers > FullOutcomes * Unit ? FullOutcomes * (double)Unit / _outcomesOfOthers : 1;

        /// <summary>
        /// Returns a term's effective counts. Local outcomes count in full, and all remote outcomes combined are capped at <see cref="FullOutcomes"/>.
        /// </summary>
        public (double Good, double Bad) Counted(uint term, (long Good, long Bad) all)
        {
            var own = _own.GetValueOrDefault(term);
            return (Counted(all.Good, own.Good), Counted(all.Bad, own.Bad));
        }

        public void AddOutcomes(long outcomes, bool isSelf) => _outcomesOfOthers += isSelf ? 0 : outcomes;

        public void Add(uint term, long good, long bad, bool isSelf)
        {
            _all = (_all.Good + good, _all.Bad + bad);
            if (!isSelf)
            {
                return;
            }

            _ofSelf = (_ofSelf.Good + good, _ofSelf.Bad + bad);
            var own = _own.GetValueOrDefault(term);
            own = (own.Good + good, own.Bad + bad);
            if (own is { Good: 0, Bad: 0 })
            {
                _own.Remove(term);
            }
            else
            {
                _own[term] = own;
            }
        }

        private double Counted(long all, long own) => (own + (ShareOfOthers * (all - own))) / Unit;
    }

    private sealed class Posting
    {
        public SmallMap<Cell, (long Good, long Bad)> Cells { get; } = new();

        public long Total { get; set; }
    }
}
