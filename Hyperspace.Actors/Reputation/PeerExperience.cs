using System.Collections.Immutable;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Reputation;

/// <summary>The immutable evidence that this peer has collected about one other peer.</summary>
internal sealed record PeerExperience
{
    /// <summary>The evidence for an unknown peer.</summary>
    public static PeerExperience Empty { get; } = new();

    /// <summary>The agreement counts by source. Depending on the source, the value is the latest report or the sum of all reports.</summary>
    public ImmutableSortedDictionary<string, Tally> Replays { get; init; } = ImmutableSortedDictionary.Create<string, Tally>(StringComparer.Ordinal);

    /// <summary>The results of the peer's recent predictions, covering at most <see cref="TrustRules.RecentWindow"/> outcomes.</summary>
    public Tally Recent { get; init; }

    /// <summary>The time when the peer was last found to lie, or null if it never was.</summary>
    public DateTimeOffset? LiedAt { get; init; }

    /// <summary>The results of the peer's predictions since it was found to lie.</summary>
    public Tally SinceLie { get; init; }

    /// <summary>The results of this peer's calls to the other peer's tools, decayed as of <see cref="CallsAt"/>.</summary>
    public Tally Calls { get; init; }

    /// <summary>The time when <see cref="Calls"/> was last updated.</summary>
    public DateTimeOffset CallsAt { get; init; }

    /// <summary>The all-time number of paid calls.</summary>
    public long PaidCalls { get; init; }

    /// <summary>The signed ratings of the peer.</summary>
    public RatingBook Ratings { get; init; } = RatingBook.Empty;

    /// <summary>
    /// The agreement between the peer's current outcome totals in the matrix and the latest local outcomes. An author that copies local outcomes also agrees.
    /// </summary>
    public Tally Sums => Replays.GetValueOrDefault(ReplaySources.Matrix);

    /// <summary>The agreement between the peer's runs and local runs, summed over all task types.</summary>
    public Tally Runs => Replays.Where(r => ReplaySources.IsTaskType(r.Key)).Aggregate(default(Tally), (sum, r) => sum + r.Value);

    /// <summary>
    /// The combination of <see cref="Sums"/> and <see cref="Runs"/>. Both describe the same outcomes, so each count is the maximum of the two instead of their
    /// sum.
    /// </summary>
    public Tally Agreement => new(Math.Max(Sums.For, Runs.For), Math.Max(Sums.Against, Runs.Against));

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
    public PeerExperience Replayed(string source, Tally now, DateTimeOffset at)
    {
        var before = Predictions;
        var next = this with { Replays = Replays.SetItem(source, now) };
        var news = new Tally(Math.Max(0, next.Predictions.For - before.For), Math.Max(0, next.Predictions.Against - before.Against));
        next = next with { Recent = Recent.AtMost(Math.Max(0, TrustRules.RecentWindow - news.Count)) + news.AtMost(TrustRules.RecentWindow) };
        if (LiedAt is not null)
        {
            next = next with { SinceLie = SinceLie + news };
        }

        return TrustRules.IsLying(next) ? next with { LiedAt = at, SinceLie = default } : next;
    }
}
