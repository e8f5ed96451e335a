using System.Collections.Immutable;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Reputation;

/// <summary>The immutable evidence that this peer has collected about one other peer.</summary>
internal sealed record PeerEvidence
{
    /// <summary>The evidence for an unknown peer.</summary>
    public static PeerEvidence Empty { get; } = new();

    /// <summary>The agreement counts by source. Depending on the source, the value is the latest report or the sum of all reports.</summary>
    public ImmutableSortedDictionary<string, Tally> Replays { get; init; } = ImmutableSortedDictionary.Create<string, Tally>(StringComparer.Ordinal);

    /// <summary>The results of the peer's recent predictions, covering at most <see cref="TrustRules.RecentWindow"/> outcomes.</summary>
    public Tally RecentPredictions { get; init; }

    /// <summary>The time when the peer was last found to lie, or null if it never was.</summary>
    public DateTimeOffset? LieDetectedAt { get; init; }

    /// <summary>The results of the peer's predictions since it was found to lie.</summary>
    public Tally PredictionsSinceLie { get; init; }

    /// <summary>The results of this peer's calls to the other peer's tools, decayed as of <see cref="CallsUpdatedAt"/>.</summary>
    public Tally Calls { get; init; }

    /// <summary>The time when <see cref="Calls"/> was last updated.</summary>
    public DateTimeOffset CallsUpdatedAt { get; init; }

    /// <summary>The all-time number of paid calls.</summary>
    public long PaidCalls { get; init; }

    /// <summary>The signed ratings of the peer.</summary>
    public RatingBook Ratings { get; init; } = RatingBook.Empty;

    /// <summary>
    /// The agreement between the peer's current outcome totals in the matrix and the latest local outcomes. An author that copies local outcomes also agrees.
    /// </summary>
    public Tally MatrixAgreement => Replays.GetValueOrDefault(ReplaySources.Matrix);

    /// <summary>The agreement between the peer's runs and local runs, summed over all task types.</summary>
    public Tally RunAgreement => Replays.Where(r => ReplaySources.IsTaskType(r.Key)).Aggregate(default(Tally), (sum, r) => sum + r.Value);

    /// <summary>
    /// The combination of <see cref="MatrixAgreement"/> and <see cref="RunAgreement"/>. Both describe the same outcomes, so each count is the maximum of the
    /// two instead of their sum.
    /// </summary>
    public Tally Agreement => new(Math.Max(MatrixAgreement.For, RunAgreement.For), Math.Max(MatrixAgreement.Against, RunAgreement.Against));

    /// <summary>
    /// How well the outcomes that the peer had already published predicted later local outcomes. Matrix totals and runs describe the same outcomes, so each
    /// count is the maximum of the two instead of their sum.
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

    /// <summary>The agreement between the peer's experience and that of other authors.</summary>
    public Tally Consensus => Replays.GetValueOrDefault(ReplaySources.Consensus);

    /// <summary>Returns the evidence after a new report from a source.</summary>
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
