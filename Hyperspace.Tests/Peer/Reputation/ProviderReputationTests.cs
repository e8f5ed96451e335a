using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Reputation;

/// <summary>Tests the rules for a provider's reputation, and the thresholds of the attacks that docs/concepts/security.md reports.</summary>
public sealed class ProviderReputationTests
{
    private const string Shop = "shop";
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);
    private static readonly ReputationState Empty = ReputationState.Empty("me", 2);

    [Theory]
    [InlineData(0, 1, true)]
    [InlineData(0, 2, true)]
    [InlineData(0, 3, false)]
    [InlineData(12, 7, true)]
    [InlineData(12, 9, false)]
    [InlineData(6, 6, false)]
    public void Only_three_or_more_strangers_with_over_two_fifths_of_the_votes_exclude_a_seller(int good, int bad, bool passes) =>
        Assert.Equal(passes, Passes(Rated(good, bad)));

    [Theory]
    [InlineData(0, 10, 0, false)]
    [InlineData(10, 0, 0, false)]
    [InlineData(13, 0, 0, true)]
    [InlineData(0, 12, 0, true)]
    [InlineData(5, 5, 0, true)]
    [InlineData(10, 10, 8, true)]
    [InlineData(10, 10, 9, false)]
    public void Attackers_pass_a_seller_of_twelve_buyers_only_with_a_better_balance_of_votes(int promoting, int burying, int victims, bool wins) =>
        Assert.Equal(wins, Score(Rated(promoting, victims)) > Score(Rated(12, burying)));

    [Fact]
    public void Own_experience_prevails_over_any_number_of_strangers()
    {
        var buried = Call(Rated(0, 100), ok: true);
        var promoted = Call(Rated(100, 0), ok: true).Apply(new AnswersJudgedWrong(Shop, 1, Now));
        Assert.Equal((true, true), (Passes(buried), Score(buried) > MinReputationFilter.Unknown));
        Assert.Equal((false, false), (Passes(promoted), Score(promoted) > MinReputationFilter.Unknown));
    }

    [Fact]
    public void Seller_that_turns_bad_is_left_after_two_runs_in_a_row()
    {
        var good = Enumerable.Range(0, 30).Aggregate(Rated(12, 0), (state, _) => Call(state, ok: true));
        double After(params int[] wrong) => Score(wrong.Aggregate(good, (state, count) => state.Apply(new AnswersJudgedWrong(Shop, count, Now))));

        Assert.True(After(1, 0, 1) > 0.8);
        Assert.True(After(1, 1) < MinReputationFilter.Unknown);
    }

    [Fact]
    public void Published_balance_omits_the_judgements_of_other_audiences()
    {
        var team = Audience.ForCircle(new string('a', 64));
        var called = Enumerable.Range(0, 10).Aggregate(Empty, (state, _) => Call(state, ok: true));
        var judged = new[] { (Audience.Public, 1), (team, 2), (Audience.PrivateTo("project"), 4) }.Aggregate(called, (state, run) =>
            state.Apply(new AnswersJudgedWrong(Shop, run.Item2, Now) { Audience = run.Item1 })
        );

        var evidence = judged.GetEvidence(Shop);
        Assert.Equal((new Tally(3, 7), new Tally(3, 3), new Tally(3, 1)), (evidence.Calls, evidence.GetCallsFor(team), evidence.GetCallsFor(Audience.Public)));
    }

    [Fact]
    public void Buyers_that_judged_the_answers_outweigh_more_that_only_received_them()
    {
        var state = Enumerable.Range(0, 15).Aggregate(Rated(0, 5), (rated, i) => Rate(rated, $"silent{i}", 1, RatingScope.Automatic));
        Assert.InRange(Score(state), 0, MinReputationFilter.Unknown);
    }

    [Fact]
    public void Rejected_arguments_count_only_if_the_seller_keeps_rejecting()
    {
        var state = Enumerable.Range(0, ReputationLimits.MaxRejections).Aggregate(Empty, (before, _) => Call(before, ok: false, isRejected: true));
        Assert.Equal((true, MinReputationFilter.Unknown), (Passes(state), Score(state)));
        Assert.True(Passes(Call(Enumerable.Range(0, 4).Aggregate(state, (before, _) => Call(before, ok: true)), ok: false, isRejected: true)));
        Assert.False(Passes(Call(state, ok: false, isRejected: true)));
    }

    [Theory]
    [InlineData(4)]
    [InlineData(2)]
    public void Occasional_answers_do_not_hide_a_sellers_rejections(int callsPerAnswer)
    {
        var state = Enumerable.Range(1, 24).Select(i => i % callsPerAnswer == 0).Aggregate(Empty, (before, ok) => Call(before, ok, isRejected: !ok));

        Assert.False(Passes(state));
        Assert.True(Score(state) < Score(Call(Empty, ok: true)));
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(12, false)]
    public void Buyers_who_lost_every_second_call_rank_a_seller_below_an_unrated_one(int buyers, bool passes)
    {
        var state = Enumerable.Range(0, buyers).Aggregate(Empty, (before, i) => Rate(before, $"p{i}", 0, RatingScope.OfPeer));

        Assert.Equal(passes, Passes(state));
        Assert.InRange(Score(state), 0, 0.48);
    }

    [Fact]
    public void Identities_that_confirm_each_other_gain_no_weight_as_raters()
    {
        var state = Rated(10, 0);
        var confirmed = state.Apply(new ReplaysUpdated(ReplaySources.Consensus, [.. Enumerable.Range(0, 10).Select(i => new Replay($"p{i}", 9, 0))], Now));
        Assert.Equal((1, Score(state)), (TrustTable.From(confirmed, Now).GetEarnedWeight("p0"), Score(confirmed)));
    }

    private static ReputationState Rated(int good, int bad) =>
        Enumerable.Range(0, good + bad).Aggregate(Empty, (state, i) => Rate(state, $"p{i}", i < good ? 1 : -1, RatingScope.OfPeer));

    private static ReputationState Rate(ReputationState state, string rater, double value, RatingScope scope)
    {
        var stamp = Ratings.EncodeStamp(new HybridTime((ulong)Now.ToUnixTimeMilliseconds(), 1));
        return state.Apply(new RatingAccepted(Shop, rater, new RatingEntry("r", value, 1_000, Now, stamp) { Scope = scope }, Now));
    }

    private static ReputationState Call(ReputationState state, bool ok, bool isRejected = false) =>
        state.Apply(state.Decide(new ReputationCommands.CallCompleted(Shop, ok) { IsRejected = isRejected }, Now)!);

    private static double Score(ReputationState state) => TrustTable.From(state, Now).GetReputation(Shop);

    private static bool Passes(ReputationState state) =>
        MinReputationFilter.MeetsMinimum(Score(state), 0.8, TrustTable.From(state, Now).HasNegativeEvidence(Shop));
}
