using System.Collections.Immutable;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>An immutable list of this peer's public ratings that are still in the index or count toward today's limits.</summary>
/// <param name="OldestFirst">The ratings, in the order of publication.</param>
internal sealed record PublishedRatings(ImmutableList<VerifiedRating> OldestFirst)
{
    private const double MinChange = 0.5;
    private const double MinCorrection = 0.05;
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    /// <summary>An empty list.</summary>
    public static PublishedRatings Empty { get; } = new(ImmutableList<VerifiedRating>.Empty);

    /// <summary>Returns whether another rating of a payee is within the publication limits of <see cref="ReputationLimits"/>.</summary>
    public bool Allows(string payee, RatingScope scope, DateTimeOffset now)
    {
        var isAutomatic = scope == RatingScope.Automatic;
        var today = OldestFirst.FindAll(r => IsWithin(r, Day, now) && (r.Entry.Scope == RatingScope.Automatic) == isAutomatic);
        var payees = OldestFirst.Where(r => IsWithin(r, ReputationLimits.IndexLifetime, now)).Select(r => r.Ratee).ToHashSet(StringComparer.Ordinal);
        var maxPerDay = isAutomatic ? ReputationLimits.MaxAutomaticRatingsPerDay : ReputationLimits.MaxAgentRatingsPerDay;
        var maxPayees = isAutomatic ? ReputationLimits.MaxAutomaticPayees : ReputationLimits.MaxPublishedPayees;
        var fitsPayeeLimit = payees.Contains(payee) || payees.Count < maxPayees;
        var isTooSoon = isAutomatic && today.Exists(r => r.Ratee == payee && IsWithin(r, ReputationLimits.AutomaticRatingInterval, now));
        return today.Count < maxPerDay && fitsPayeeLimit && !isTooSoon;
    }

    /// <summary>Returns whether the latest judgement of a payee is recent and close to a value. After a correction, a smaller change counts.</summary>
    public bool HasSimilar(string payee, double value, DateTimeOffset now, bool isCorrection = false) =>
        OldestFirst.FindLast(r => r.Ratee == payee && r.Entry.Scope != RatingScope.Automatic) is { } latest
        && IsWithin(latest, ReputationLimits.AutomaticRatingInterval, now)
        && Math.Abs(latest.Entry.Value - value) < (isCorrection ? MinCorrection : MinChange);

    /// <summary>Returns whether the latest rating of a payee is much better than a value.</summary>
    public bool Overstates(string payee, double value) => OldestFirst.FindLast(r => r.Ratee == payee)?.Entry.Value - value >= MinChange;

    /// <summary>Adds a rating, and removes the ratings that have expired or were replaced. A duplicate has no effect.</summary>
    public PublishedRatings Add(VerifiedRating rating)
    {
        if (OldestFirst.Exists(r => r.Envelope.Id == rating.Envelope.Id))
        {
            return this;
        }

        var all = OldestFirst.Add(rating);
        var now = rating.Entry.RatedAt;
        var current = GetCurrent(all, now).Select(r => r.Envelope.Id).ToHashSet(StringComparer.Ordinal);
        return new PublishedRatings(all.RemoveAll(r => now - r.Entry.RatedAt >= Day && !current.Contains(r.Envelope.Id)));
    }

    private static bool IsWithin(VerifiedRating rating, TimeSpan window, DateTimeOffset now) => (now - rating.Entry.RatedAt).Duration() < window;

    // The latest unexpired rating of each slot, newest first.
    private static IEnumerable<VerifiedRating> GetCurrent(ImmutableList<VerifiedRating> ratings, DateTimeOffset now) =>
        ratings.Reverse().Where(r => IsWithin(r, ReputationLimits.IndexLifetime, now)).DistinctBy(Ratings.GetIndexSlot, StringComparer.Ordinal);
}
