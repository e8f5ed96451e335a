using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Tests.Reputation;

/// <summary>Tests that reputation state is bounded and that data fabricated by strangers does not evict this peer's own observations.</summary>
public sealed class ReputationEvictionTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch.AddYears(50);

    private static readonly string Predictions = ReplaySources.Predictions(ReplaySources.Matrix);
    private static readonly PaidCall Paid = new(Amount.MicroUsdc(1), Now);

    // A state at the peer limit in which every entry was fabricated by a stranger.
    private static readonly ReputationState Full = Enumerable
        .Range(0, ReputationLimits.MaxPeers)
        .Aggregate(ReputationState.Empty("me", 2), (state, i) => Rated(state, $"junk{i}", $"rater{i}", "r"));

    [Fact]
    public void Peer_count_is_bounded_and_peers_with_the_fewest_comparisons_are_evicted()
    {
        var state = After(ReputationState.Empty("me", 2), Predictions, new Replay("known", 20, 2));
        state = After(state, Predictions, [.. Enumerable.Range(0, ReputationLimits.MaxPeers).Select(i => new Replay($"p{i}", 0, 1))]);
        state = After(state, Predictions, new Replay("later", 5, 0));
        Assert.Equal(ReputationLimits.MaxPeers, state.Peers.Count);
        Assert.Equal((20, 5), (state.GetEvidence("known").Predictions.For, state.GetEvidence("later").Predictions.For));
    }

    [Fact]
    public void Fabricated_peers_do_not_block_new_peers()
    {
        var state = Full;
        foreach (var call in Enumerable.Range(0, 5).Select(_ => new ReputationCommands.CallCompleted("provider", true, Paid)))
        {
            state = state.Apply(state.Decide(call, Now)!);
        }

        state = After(state, Predictions, new Replay("author", 60, 5), new Replay("liar", 2, 40));
        state = state.Apply(state.Decide(new ReputationCommands.Rate("known", null, null, -1), 1, Now).Events[0]);
        state = Rated(state, "shop", "author", "r");
        Assert.Equal(ReputationLimits.MaxPeers, state.Peers.Count);
        Assert.Equal(
            (5, 60, Now),
            (state.GetEvidence("provider").PaidCalls, state.GetEvidence("author").Predictions.For, state.GetEvidence("liar").LieDetectedAt)
        );
        Assert.Equal((1, 1), (state.GetEvidence("known").Ratings.Count, state.GetEvidence("shop").Ratings.Count));
        Assert.Equal(1, TrustTable.From(state, Now).GetWeight("author"));
    }

    [Fact]
    public void Paid_calls_and_detected_lies_survive_thousands_of_new_authors()
    {
        var state = ReputationState.Empty("me", 2);
        state = state.Apply(state.Decide(new ReputationCommands.CallCompleted("provider", false, Paid), Now)!);
        state = After(
            state,
            Predictions,
            [new Replay("liar", 2, 40), .. Enumerable.Range(0, 2 * ReputationLimits.MaxPeers).Select(i => new Replay($"p{i}", 90, 10))]
        );
        Assert.Equal((1, Now), (state.GetEvidence("provider").PaidCalls, state.GetEvidence("liar").LieDetectedAt));
    }

    [Fact]
    public void Peer_that_would_be_evicted_immediately_is_not_persisted()
    {
        var known = Enumerable.Range(0, ReputationLimits.MaxPeers).Select(i => new Replay($"p{i:00000}", 10, 1)).ToList();
        var state = After(ReputationState.Empty("me", 2), Predictions, [.. known]);
        Assert.Null(state.Decide(new ReputationCommands.Replayed(ReplaySources.Consensus, [new Replay("new", 3, 0)]), Now));
        Assert.Null(state.Decide(new ReputationCommands.Replayed(Predictions, [.. known, new Replay("new", 1, 0)]), Now));
        Assert.Null(state.Decide(new VerifiedRating("new", "stranger", Entry("r", 1), null!), Now));

        var taken = state.Decide(new ReputationCommands.Replayed(Predictions, [.. known, new Replay("new", 20, 0), new Replay("newer", 1, 0)]), Now)!;
        Assert.Equal("new", Assert.Single(taken.Replays).PeerId);
        Assert.Null(state.Apply(taken).Decide(new ReputationCommands.Replayed(Predictions, [.. known, new Replay("new", 20, 0)]), Now));
    }

    [ThoroughFact]
    public void Total_ratings_are_bounded_and_ratings_from_strangers_are_evicted_first()
    {
        var state = After(ReputationState.Empty("me", 2), Predictions, new Replay("friend", 60, 5), new Replay("chatter", 60, 5));
        state = state.Apply(state.Decide(new ReputationCommands.Rate("shop", null, null, -1), 1, Now).Events[0]);
        state = Rated(state, "shop", "friend", "r");
        var maxRatings = 0;
        for (var i = 0; i < ReputationLimits.MaxRatings + 4000; i++)
        {
            state =
                i % 2 == 0
                    ? Rated(state, $"junk{i % 1500}", $"rater{i / 1500}", $"{i}", (ulong)i + 100)
                    : Rated(state, $"shop{i % 2500}", "chatter", $"{i}", (ulong)i + 100);
            maxRatings = i > ReputationLimits.MaxRatings - 10 && i % 50 == 0 ? Math.Max(maxRatings, state.Peers.Values.Sum(p => p.Ratings.Count)) : maxRatings;
        }

        Assert.InRange(maxRatings, ReputationLimits.MaxRatings - 100, ReputationLimits.MaxRatings);
        Assert.Equal(["friend", "me"], state.GetEvidence("shop").Ratings.Raters.Keys);

        // A trusted rater with many ratings first evicts the ratings of strangers, then its own.
        for (var i = 0; i < ReputationLimits.MaxRatings; i++)
        {
            state = Rated(state, $"shop{i % 2500}", "chatter", $"again{i}", (ulong)i + 100_000);
        }

        Assert.Equal(["friend", "me"], state.GetEvidence("shop").Ratings.Raters.Keys);
        Assert.DoesNotContain(state.Peers, p => p.Key.StartsWith("junk", StringComparison.Ordinal) && p.Value.Ratings.Count > 0);
        Assert.Equal(state.Peers.Values.Sum(p => p.Ratings.Count), Restored(state).Peers.Values.Sum(p => p.Ratings.Count));
    }

    private static ReputationState Restored(ReputationState state) => ReputationSnapshot.FromState(state, Now).Restore(ReputationState.Empty("me", 2));

    private static RatingEntry Entry(string receipt, ulong stamp) => new(receipt, -1, 2_000_000, Now, stamp);

    private static ReputationState Rated(ReputationState state, string ratee, string rater, string receipt, ulong stamp = 1) =>
        state.Decide(new VerifiedRating(ratee, rater, Entry(receipt, stamp), null!), Now) is { } taken ? state.Apply(taken) : state;

    private static ReputationState After(ReputationState state, string source, params Replay[] replays) =>
        state.Decide(new ReputationCommands.Replayed(source, replays), Now) is { } taken ? state.Apply(taken) : state;
}
