using System.Collections.Immutable;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Reputation;

/// <summary>The immutable evidence that this peer has collected about one other peer.</summary>
internal sealed record PeerEvidence
{
    /// <summary>The evidence for an unknown peer.</summary>
    public static PeerEvidence Empty { get; } = new();

    /// <summary>
    /// How often the peer's published outcomes agreed and disagreed in each kind of comparison, keyed by the comparison's source name. Some sources replace the
    /// counts with each report, and others add to them.
    /// </summary>
    public ImmutableSortedDictionary<string, Tally> Replays { get; init; } = ImmutableSortedDictionary.Create<string, Tally>(StringComparer.Ordinal);

    /// <summary>
    /// How often the peer's published outcomes correctly predicted this peer's most recent outcomes. At most <see cref="TrustRules.RecentWindow"/> outcomes are
    /// covered.
    /// </summary>
    public Tally RecentPredictions { get; init; }

    /// <summary>The time when the peer was last found to lie, or null if it never was.</summary>
    public DateTimeOffset? LieDetectedAt { get; init; }

    /// <summary>How often the peer's published outcomes have correctly predicted this peer's outcomes since the peer was found to lie.</summary>
    public Tally PredictionsSinceLie { get; init; }

    /// <summary>
    /// The successes and failures of this peer's calls to the other peer's tools. Older calls count less, and the counts reflect the age of each call at the
    /// time in <see cref="CallsUpdatedAt"/>.
    /// </summary>
    public Tally Calls { get; init; }

    /// <summary>The time when <see cref="Calls"/> was last updated.</summary>
    public DateTimeOffset CallsUpdatedAt { get; init; }

    /// <summary>The all-time number of paid calls.</summary>
    public long PaidCalls { get; init; }

    /// <summary>The signed ratings that payers have given the peer.</summary>
    public RatingBook Ratings { get; init; } = RatingBook.Empty;

    /// <summary>
    /// How well the outcome totals that the peer currently publishes for capability search agree with this peer's latest outcomes. Agreement alone does not
    /// prove honesty, because the peer could have copied this peer's outcomes.
    /// </summary>
    public Tally MatrixAgreement => Replays.GetValueOrDefault(ReplaySources.Matrix);

    /// <summary>The agreement between the peer's runs and local runs, summed over all task types.</summary>
    public Tally RunAgreement => Replays.Where(r => ReplaySources.IsTaskType(r.Key)).Aggregate(default(Tally), (sum, r) => sum + r.Value);

    /// <summary>
    /// The peer's overall agreement with this peer's outcomes, combined from <see cref="MatrixAgreement"/> and <see cref="RunAgreement"/>. Both are based on
    /// the same outcomes, so adding them would count each outcome twice. The larger of the two counts is used instead.
    /// </summary>
    public Tally Agreement => new(Math.Max(MatrixAgreement.For, RunAgreement.For), Math.Max(MatrixAgreement.Against, RunAgreement.Against));

    /// <summary>
    /// How well the outcomes that the peer published predicted the outcomes that this peer observed later. Predictions are counted separately for the peer's
    /// outcome totals and for its runs. Both describe the same outcomes, so the larger of the two counts is used instead of their sum.
    /// </summary>
    public Tally Predictions
    {
        get
        {
            var (sums, runs) = (Replays.GetValueOrDefault(ReplaySources.Predictions(ReplaySources.Matrix)), default(Tally));
            foreach (var (source, tally) in Replays)
            {
                runs += ReplaySources.IsPredictions(source) && source != ReplaySources.Predictions(ReplaySources.Matrix) ? tally : default;
            }

            return new Tally(Math.Max(sums.For, runs.For), Math.Max(sums.Against, runs.Against));
        }
    }

    /// <summary>How well the peer's published outcomes agree with those of other peers.</summary>
    public Tally Consensus => Replays.GetValueOrDefault(ReplaySources.Consensus);

    /// <summary>Returns the evidence updated with new agreement counts from one source of comparisons.</summary>
    public PeerEvidence WithReplay(string source, Tally tally, DateTimeOffset at)
    {
        var before = Predictions;
        var next = this with { Replays = Replays.SetItem(source, tally) };
        var added = new Tally(Math.Max(0, next.Predictions.For - before.For), Math.Max(0, next.Predictions.Against - before.Against));
        next = next with
        {
            RecentPredictions = RecentPredictions.CappedAt(Math.Max(0, TrustRules.RecentWindow - added.Count)) + added.CappedAt(TrustRules.RecentWindow),
        };
        if (LieDetectedAt is not null)
        {
            next = next with { PredictionsSinceLie = PredictionsSinceLie + added };
        }

        return TrustRules.IsLying(next) ? next with { LieDetectedAt = at, PredictionsSinceLie = default } : next;
    }
}
