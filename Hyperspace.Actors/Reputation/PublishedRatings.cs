using System.Collections.Immutable;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Reputation;

/// <summary>An immutable list of this peer's public ratings that are still in the index or count toward today's limits.</summary>
/// <param name="OldestFirst">The ratings, in the order of publication.</param>
internal sealed record PublishedRatings(ImmutableList<VerifiedRating> OldestFirst)
{
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    /// <summary>An empty list.</summary>
    public static PublishedRatings Empty { get; } = new(ImmutableList<VerifiedRating>.Empty);

    /// <summary>Returns whether another rating of a payee is within the publication limits of <see cref="ReputationLimits"/>.</summary>
    public bool Allows(string payee, RatingScope scope, DateTimeOffset now)
    {
        var isAutomatic = scope == RatingScope.Automatic;
        var today = OldestFirst.FindAll(r => (now - r.Entry.RatedAt).Duration() < Day && (r.Entry.Scope == RatingScope.Automatic) == isAutomatic);
        var payees = OldestFirst
            .Where(r => (now - r.Entry.RatedAt).Duration() < ReputationLimits.IndexLifetime)
            .Select(r => r.Ratee)
            .ToHashSet(StringComparer.Ordinal);
        return today.Count < (isAutomatic ? ReputationLimits.MaxAutomaticRatingsPerDay : ReputationLimits.MaxAgentRatingsPerDay)
            && (payees.Contains(payee) || payees.Count < (isAutomatic ? ReputationLimits.MaxAutomaticPayees : ReputationLimits.MaxPublishedPayees))
            && !(isAutomatic && today.Exists(r => r.Ratee == payee && (now - r.Entry.RatedAt).Duration() < ReputationLimits.AutomaticRatingInterval));
    }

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

    // The latest unexpired rating of each slot, newest first.
    private static IEnumerable<VerifiedRating> GetCurrent(ImmutableList<VerifiedRating> ratings, DateTimeOffset now) =>
        ratings
            .Reverse()
            .Where(r => (now - r.Entry.RatedAt).Duration() < ReputationLimits.IndexLifetime)
            .DistinctBy(Ratings.GetIndexSlot, StringComparer.Ordinal);
}
