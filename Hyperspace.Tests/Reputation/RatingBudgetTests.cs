using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Actors.Reputation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Identity;

namespace Hyperspace.Tests.Reputation;

/// <summary>Tests the limits on publishing, fetching and following ratings.</summary>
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
        Assert.Equal(Enumerable.Range(0, 16).Reverse().Select(i => $"3-{i}"), published.GetRecent(later).Select(rating => rating.Ratee));
        Assert.Empty(published.GetRecent(later + ReputationLimits.IndexLifetime));
    }

    [Fact]
    public void Replaced_ratings_are_forgotten_after_a_day()
    {
        var published = Enumerable.Range(0, 20).Aggregate(PublishedRatings.Empty, (p, day) => Publish(p, ["p"], RatingScope.OfPeer, Now.AddDays(day)));
        Assert.Equal(Now.AddDays(19), Assert.Single(published.OldestFirst).Entry.RatedAt);
    }

    [Fact]
    public void Background_reads_stop_at_the_daily_budget_but_requested_reads_continue()
    {
        var cache = new RatingFetchCache();
        var keys = Enumerable.Range(0, 200).Select(i => new IndexKey((uint)i)).ToList();
        var first = cache.Begin(keys.Take(1), ReputationLimits.RefreshInterval, isBackground: true, Now);
        cache.End(first, isComplete: true, backgroundBytes: ReputationLimits.LookupCostBytes, Now);
        var rest = cache.Begin(keys, ReputationLimits.RefreshInterval, isBackground: true, Now);
        Assert.Equal(keys.Skip(1).Take((ReputationLimits.MaxFetchBytesPerDay / ReputationLimits.LookupCostBytes) - 5), rest);
        Assert.Single(cache.Begin([keys[^1]], ReputationLimits.MinFetchInterval, isBackground: false, Now));
        Assert.Single(cache.Begin([keys[^2]], ReputationLimits.RefreshInterval, isBackground: true, Now.AddDays(1)));
    }

    [Theory]
    [InlineData(true, true, 719, false)]
    [InlineData(true, true, 720, true)]
    [InlineData(false, true, 0, false)]
    [InlineData(false, true, 1, true)]
    [InlineData(false, false, 0, true)]
    public void Only_a_complete_read_is_cached(bool isComplete, bool isBackground, int minutesLater, bool isRepeated)
    {
        var cache = new RatingFetchCache();
        cache.End([new IndexKey(1)], isComplete, 0, Now);
        Assert.Equal(isRepeated, cache.Begin([new IndexKey(1)], ReputationLimits.RefreshInterval, isBackground, Now.AddMinutes(minutesLater)).Count == 1);
    }

    [Fact]
    public void Only_the_most_recently_called_providers_are_followed()
    {
        var subscriptions = new RatingSubscriptions("me");
        for (var i = 0; i <= ReputationLimits.MaxFollowedProviders; i++)
        {
            subscriptions.AddCall($"p{i}", Now.AddSeconds(i));
        }

        var providers = Enumerable.Range(1, ReputationLimits.MaxFollowedProviders).Select(i => Topics.ReputationFor($"p{i}")).ToList();
        Assert.Equal(providers.Prepend(Topics.ReputationFor("me")), subscriptions.Update(Now.AddMinutes(1)).Join.Order(StringComparer.Ordinal));
        Assert.Equal(providers, subscriptions.Update(Now.AddMinutes(1) + ReputationLimits.FollowDuration).Leave.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Topic_is_left_for_the_day_when_its_budget_or_the_total_budget_is_spent()
    {
        var subscriptions = new RatingSubscriptions("me");
        subscriptions.AddCall("popular", Now);
        subscriptions.AddCall("other", Now);
        subscriptions.Update(Now);
        var (popular, own) = (Topics.ReputationFor("popular"), Topics.ReputationFor("me"));
        Assert.True(subscriptions.AddMessage(popular, ReputationLimits.MaxTopicBytesPerDay));
        Assert.Equal([popular], subscriptions.Update(Now).Leave);
        Assert.False(subscriptions.AddMessage(popular, 1));

        subscriptions.AddMessage(own, ReputationLimits.MaxFollowBytesPerDay - ReputationLimits.MaxTopicBytesPerDay);
        Assert.Equal(2, subscriptions.Update(Now).Leave.Count);
        Assert.Equal([own], subscriptions.Update(Now.AddDays(1)).Join);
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
