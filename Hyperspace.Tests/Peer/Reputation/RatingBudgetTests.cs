using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Identity;

namespace Hyperspace.Tests.Reputation;

/// <summary>Tests the limits on publishing ratings.</summary>
public sealed class RatingBudgetTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);
    private static readonly PeerId Me = GoldenKeys.CreateIdentity(1).PeerId;

    [Theory]
    [InlineData(RatingScope.Automatic, RatingScope.OfCall, ReputationLimits.MaxAutomaticRatingsPerDay)]
    [InlineData(RatingScope.OfCall, RatingScope.Automatic, ReputationLimits.MaxAgentRatingsPerDay)]
    public void Automatic_and_agent_ratings_have_separate_daily_limits(RatingScope scope, RatingScope other, int limit)
    {
        var published = Publish(PublishedRatings.Empty, Enumerable.Range(0, 100).Select(i => $"p{i}"), scope, Now);
        Assert.Equal(limit, published.OldestFirst.Count);
        Assert.True(published.Allows("new", other, Now));
        Assert.True(published.Allows("new", scope, Now.AddDays(1)));
    }

    [Fact]
    public void Payees_in_the_index_are_limited_until_their_ratings_expire()
    {
        var published = PublishedRatings.Empty;
        for (var day = 0; day < 6; day++)
        {
            published = Publish(published, Enumerable.Range(0, 16).Select(i => $"{day}-{i}"), RatingScope.Automatic, Now.AddDays(day));
        }

        var later = Now.AddDays(7);
        Assert.Equal(ReputationLimits.MaxAutomaticPayees, published.OldestFirst.Count);
        Assert.True(published.Allows("0-0", RatingScope.Automatic, later));
        Assert.True(published.Allows("new", RatingScope.OfPeer, later));
        Assert.True(published.Allows("new", RatingScope.Automatic, Now + ReputationLimits.IndexLifetime));
    }

    [Fact]
    public void Replaced_ratings_are_forgotten_after_a_day()
    {
        var published = Enumerable.Range(0, 20).Aggregate(PublishedRatings.Empty, (p, day) => Publish(p, ["p"], RatingScope.OfPeer, Now.AddDays(day)));
        Assert.Equal(Now.AddDays(19), Assert.Single(published.OldestFirst).Entry.RatedAt);
    }

    private static PublishedRatings Publish(PublishedRatings published, IEnumerable<string> payees, RatingScope scope, DateTimeOffset now)
    {
        var time = new HybridTime((ulong)now.ToUnixTimeMilliseconds(), 0);
        var entry = new RatingEntry("r", 1, 1, now, Ratings.EncodeStamp(time)) { Scope = scope };
        return payees.Aggregate(published, (list, payee) =>
            list.Allows(payee, scope, now)
                ? list.Add(new VerifiedRating(payee, "me", entry, new SignedEnvelope($"{payee}{time}", EnvelopeTypes.Rating, Me, time, default, default)))
                : list
        );
    }
}
