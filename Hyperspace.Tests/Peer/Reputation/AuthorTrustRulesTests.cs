using FsCheck.Xunit;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Tests.Reputation;

public sealed class AuthorTrustRulesTests
{
    private static readonly DateTimeOffset Start = DateTimeOffset.UnixEpoch.AddYears(50);
    private static readonly string Predictions = ReplaySources.Predictions(ReplaySources.Matrix);

    [Fact]
    public void Strangers_have_provisional_weight_until_enough_peers_can_confirm_them()
    {
        var state = ReputationState.Empty("me", confirmations: 2);
        Assert.Equal(AuthorTrustRules.ProvisionalWeight, Table(state).GetWeight("stranger"));
        Assert.Equal(1, Table(state).GetWeight("me"));
        state = After(state, Predictions, new Replay("a", 40, 4), new Replay("b", 40, 4));
        Assert.Equal(0, Table(state).GetWeight("stranger"));
        Assert.Equal(1, Table(state).GetWeight("a"));
    }

    [Fact]
    public void Agreements_below_the_minimum_evidence_earn_no_weight()
    {
        var state = After(ReputationState.Empty("me", 0), Predictions, new Replay("lucky", AuthorTrustRules.MinEvidence - 1, 0), new Replay("steady", 60, 10));
        Assert.Equal(0, Table(state).GetWeight("lucky"));
        Assert.True(Table(state).GetWeight("steady") > 0.9);
    }

    [Fact]
    public void Consensus_grants_trust_until_local_outcomes_contradict_it()
    {
        var state = After(ReputationState.Empty("me", 2), ReplaySources.Consensus, new Replay("a", 8, 1), new Replay("b", 1.5, 0), new Replay("c", 2, 9));
        Assert.Equal((true, true), (Table(state).GetWeight("a") > 0.9, Table(state).GetWeight("b") == AuthorTrustRules.ProvisionalWeight));
        Assert.Equal(0, Table(state).GetWeight("c"));
        state = After(state, Predictions, new Replay("a", 6, 40));
        Assert.Equal(0, Table(state).GetWeight("a"));
    }

    [Fact]
    public void Detected_liar_needs_many_correct_predictions_and_time_to_recover()
    {
        var state = After(ReputationState.Empty("me", 2), Predictions, new Replay("liar", 2, 30));
        Assert.Equal(Start, state.GetEvidence("liar").LieDetectedAt);
        Assert.True(Table(state).GetReputation("liar") < MinReputationFilter.Unknown);
        state = After(state, Predictions, new Replay("liar", 50, 30));
        Assert.Equal(0, Table(state, TimeSpan.FromDays(30)).GetWeight("liar"));
        state = After(state, Predictions, new Replay("liar", 400, 30));
        Assert.Equal(0, Table(state).GetWeight("liar"));
        Assert.InRange(Table(state, AuthorTrustRules.RecoveryTime / 10).GetWeight("liar"), 0.1, 0.9);
        Assert.Equal(1, Table(state, AuthorTrustRules.RecoveryTime).GetWeight("liar"));
    }

    [Fact]
    public void Long_good_history_does_not_outweigh_recent_disagreement()
    {
        var state = After(ReputationState.Empty("me", 0), Predictions, new Replay("sleeper", 500, 100));
        Assert.Equal(1, Table(state).GetWeight("sleeper"));
        Assert.Equal(0, Table(After(state, Predictions, new Replay("sleeper", 460, 160))).GetWeight("sleeper"));
        Assert.Equal(0, Table(After(state, ReplaySources.Recent, new Replay("sleeper", 2, 20))).GetWeight("sleeper"));
    }

    [Fact]
    public void Agreement_in_hindsight_earns_half_weight_and_disagreement_marks_a_liar()
    {
        var state = After(ReputationState.Empty("me", 0), ReplaySources.Matrix, new Replay("copycat", 60, 0));
        Assert.Equal((0.5, 1), (Table(state).GetEarnedWeight("copycat"), Table(state).GetWitnessWeight("copycat")));
        state = After(
            state,
            Predictions,
            new Replay("flipped", 60, 6),
            new Replay("a", 60, 6),
            new Replay("b", 60, 6),
            new Replay("c", 60, 6),
            new Replay("d", 60, 6)
        );
        Assert.Equal((0.5, 0, 1), (Table(state).GetEarnedWeight("copycat"), Table(state).GetWitnessWeight("copycat"), Table(state).GetWitnessWeight("a")));
        Assert.Equal(1, Table(state).GetEarnedWeight("flipped"));
        Assert.InRange(Table(After(state, ReplaySources.Matrix, new Replay("flipped", 20, 28))).GetEarnedWeight("flipped"), 0, 0.7);
        state = After(state, ReplaySources.Matrix, new Replay("flipped", 4, 30));
        Assert.Equal((0, Start), (Table(state).GetEarnedWeight("flipped"), state.GetEvidence("flipped").LieDetectedAt));
    }

    [Fact]
    public void New_predictions_add_to_the_existing_tally()
    {
        var state = ReputationState.Empty("me", 0);
        for (var i = 0; i < 600; i++)
        {
            state = state.Apply(
                state.Decide(new ReputationCommands.Predicted(ReplaySources.Matrix, [new Replay("steady", i % 4 == 0 ? 0 : 1, i % 4 == 0 ? 1 : 0)]), Start)!
            );
        }

        Assert.Equal(new Tally(450, 150), state.GetEvidence("steady").Predictions);
        Assert.InRange(state.GetEvidence("steady").RecentPredictions.For / state.GetEvidence("steady").RecentPredictions.Count, 0.7, 0.8);
        Assert.Null(state.Decide(new ReputationCommands.Predicted(ReplaySources.Matrix, []), Start));
    }

    [Fact]
    public void Colluding_identities_cannot_confirm_each_other_once_other_peers_are_verified()
    {
        var random = new Random(5);
        AuthorOpinions Of(string name, int from, double share) =>
            AuthorOpinions.Create(
                name,
                [.. Enumerable.Range(from, 60).Where(_ => random.NextDouble() < share).Select(i => KeyValuePair.Create((ulong)i, 1))],
                20
            );
        List<AuthorOpinions> opinions =
        [
            .. Enumerable.Range(0, 6).Select(i => Of($"honest{i}", 0, 0.9)),
            Of("newcomer", 0, 0.9),
            .. Enumerable.Range(0, 10).Select(i => Of($"ring{i}", 1000, 0.6)),
        ];
        var state = After(ReputationState.Empty("me", 2), Predictions, [.. Enumerable.Range(0, 6).Select(i => new Replay($"honest{i}", 40, 8))]);
        var naive = Table(After(state, ReplaySources.Consensus, [.. AuthorConsensus.Compute(opinions, new Random(1))]));
        Assert.Equal(1, naive.GetEarnedWeight("ring0"));
        var table = Table(After(state, ReplaySources.Consensus, [.. AuthorConsensus.Compute(opinions, new Random(1), Table(state).GetWitnessWeight)]));
        Assert.All(Enumerable.Range(0, 10), i => Assert.Equal(0, table.GetWeight($"ring{i}")));
        Assert.All(Enumerable.Range(0, 6), i => Assert.Equal(1, table.GetWeight($"honest{i}")));
        Assert.True(table.GetWeight("newcomer") > 0.5);
    }

    [Fact]
    public void Authors_trusted_by_consensus_do_not_lower_the_weight_of_authors_with_predictions()
    {
        var state = After(ReputationState.Empty("me", 2), Predictions, new Replay("a", 30, 12), new Replay("b", 30, 12));
        var before = Table(state).GetWeight("a");
        state = After(state, ReplaySources.Consensus, new Replay("x", 20, 0), new Replay("y", 20, 0));
        Assert.Equal((1, 1, 1), (before, Table(state).GetWeight("a"), Table(state).GetWeight("x")));
    }

    [Fact]
    public void Recent_tally_is_cleared_for_an_author_without_recent_outcomes()
    {
        var state = After(ReputationState.Empty("me", 0), Predictions, new Replay("a", 60, 5), new Replay("b", 60, 5));
        state = After(state, ReplaySources.Recent, new Replay("a", 1, 7), new Replay("b", 1, 7));
        Assert.Equal((0, 0), (Table(state).GetWeight("a"), Table(state).GetWeight("b")));
        state = After(state, ReplaySources.Recent, new Replay("b", 1, 7));
        Assert.Equal((1, 0), (Table(state).GetWeight("a"), Table(state).GetWeight("b")));
        Assert.Null(state.Decide(new ReputationCommands.Replayed(ReplaySources.Recent, [new Replay("b", 1, 7)]), Start));
        Assert.Equal(60, After(state, Predictions, new Replay("b", 60, 5)).GetEvidence("a").Predictions.For);
    }

    [Fact]
    public void Call_outcomes_determine_reputation_and_decay_over_time()
    {
        var state = ReputationState.Empty("me", 2);
        for (var i = 0; i < 20; i++)
        {
            state = state.Apply(state.Decide(new ReputationCommands.CallCompleted("good", true, new PaidCall(Amount.MicroUsdc(1), Start)), Start)!);
            state = state.Apply(state.Decide(new ReputationCommands.CallCompleted("bad", false), Start)!);
        }

        Assert.True(Table(state).GetReputation("good") > 0.9);
        Assert.True(Table(state).GetReputation("bad") < 0.1);
        Assert.True(Table(state, EvidenceDecay.HalfLife * 6).GetReputation("bad") > 0.3);
        Assert.Equal(20, state.GetEvidence("good").PaidCalls);
        Assert.Null(state.Decide(new ReputationCommands.CallCompleted("me", true), Start));
        Assert.Equal(MinReputationFilter.Unknown, Table(state).GetReputation("nobody"));
    }

    [Fact]
    public void Provider_with_one_successful_call_passes_the_reputation_filter()
    {
        var state = ReputationState.Empty("me", 2);
        Assert.False(Table(state).HasNegativeEvidence("p"));
        state = state.Apply(state.Decide(new ReputationCommands.CallCompleted("p", true), Start)!);
        Assert.True(MinReputationFilter.MeetsMinimum(Table(state).GetReputation("p"), 0.8, Table(state).HasNegativeEvidence("p")));
        state = state.Apply(state.Decide(new ReputationCommands.CallCompleted("p", false), Start)!);
        Assert.False(MinReputationFilter.MeetsMinimum(Table(state).GetReputation("p"), 0.8, Table(state).HasNegativeEvidence("p")));
    }

    [Fact]
    public void Provider_with_equal_successes_and_failures_is_not_treated_as_unknown()
    {
        var state = ReputationState.Empty("me", 2);
        state = state.Apply(state.Decide(new ReputationCommands.CallCompleted("p", true), Start)!);
        state = state.Apply(state.Decide(new ReputationCommands.CallCompleted("p", false), Start)!);
        Assert.False(MinReputationFilter.MeetsMinimum(Table(state).GetReputation("p"), 0.6));
        Assert.True(MinReputationFilter.MeetsMinimum(Table(state).GetReputation("nobody"), 0.6));
    }

    [Property]
    public void Weights_and_reputations_stay_between_0_and_1((string?, byte, byte, bool)[] replays)
    {
        var state = ReputationState.Empty("me", 2);
        foreach (var (peer, agreed, disagreed, own) in replays)
        {
            state = After(state, own ? Predictions : ReplaySources.Consensus, new Replay(peer ?? "x", agreed, disagreed));
        }

        var table = Table(state, TimeSpan.FromHours(5));
        Assert.All(state.Peers.Keys, peer => Assert.InRange(table.GetWeight(peer), 0, 1));
        Assert.All(state.Peers.Keys, peer => Assert.InRange(table.GetReputation(peer), 0, 1));
    }

    [Theory]
    [InlineData(double.NaN, 1)]
    [InlineData(1, double.PositiveInfinity)]
    [InlineData(-1, 1)]
    public void Non_finite_or_negative_counts_are_ignored(double agreed, double disagreed) =>
        Assert.Null(ReputationState.Empty("me", 2).Decide(new ReputationCommands.Replayed(Predictions, [new Replay("a", agreed, disagreed)]), Start));

    [Fact]
    public void Identical_unconfirmed_opinions_count_as_one_author()
    {
        var random = new Random(3);
        AuthorOpinions Of(string name, Func<ulong, int> sign) =>
            AuthorOpinions.Create(
                name,
                [.. Enumerable.Range(0, 400).Where(_ => random.NextDouble() < 0.6).Select(i => KeyValuePair.Create((ulong)i, sign((ulong)i)))],
                26
            );
        var lie = Enumerable.Range(0, 400).Select(i => KeyValuePair.Create((ulong)i, -1)).ToList();
        List<AuthorOpinions> opinions =
        [
            .. Enumerable.Range(0, 6).Select(i => Of($"honest{i}", _ => random.NextDouble() < 0.8 ? 1 : -1)),
            .. Enumerable.Range(0, 20).Select(i => AuthorOpinions.Create($"sybil{i}", lie, 26)),
        ];
        var replays = AuthorConsensus.Compute(opinions, new Random(1)).ToDictionary(r => r.PeerId);
        Assert.All(replays.Values.Where(r => r.PeerId.StartsWith("honest", StringComparison.Ordinal)), r => Assert.True(r.Agreed > r.Disagreed, r.ToString()));
        Assert.All(replays.Values.Where(r => r.PeerId.StartsWith("sybil", StringComparison.Ordinal)), r => Assert.True(r.Disagreed > r.Agreed, r.ToString()));
    }

    [Fact]
    public void Full_agreement_is_not_treated_as_collusion_when_there_are_no_other_authors()
    {
        var truth = Enumerable.Range(0, 40).Select(i => KeyValuePair.Create((ulong)i, i % 2 == 0 ? 3 : -2)).ToList();
        Assert.All(AuthorConsensus.Compute([.. Enumerable.Range(0, 4).Select(i => AuthorOpinions.Create($"p{i}", truth, 4))], new Random(1)), r =>
            Assert.Equal((3, 0), (r.Agreed, r.Disagreed))
        );
    }

    [ThoroughFact]
    [Nightly]
    public void Consensus_of_a_thousand_authors_uses_a_bounded_jury()
    {
        var random = new Random(9);
        var opinions = Enumerable
            .Range(0, 1000)
            .Select(p =>
                AuthorOpinions.Create(
                    $"p{p}",
                    Enumerable.Range(0, 600).Select(i => KeyValuePair.Create((ulong)i, random.NextDouble() < 0.75 == (p >= 250) ? 1 : -1)),
                    1000
                )
            )
            .ToList();
        var replays = AuthorConsensus.Compute(opinions, new Random(1));
        Assert.All(replays.Take(250), r => Assert.True(r.Disagreed > r.Agreed));
        Assert.All(replays.Skip(250), r => Assert.True(r.Agreed > r.Disagreed));
        Assert.All(replays, r => Assert.True(r.Agreed + r.Disagreed <= AuthorConsensus.MaxJurySize));
    }

    private static ReputationState After(ReputationState state, string source, params Replay[] replays) =>
        state.Decide(new ReputationCommands.Replayed(source, replays), Start) is { } taken ? state.Apply(taken) : state;

    private static TrustTable Table(ReputationState state, TimeSpan later = default) => TrustTable.From(state, Start + later);
}
