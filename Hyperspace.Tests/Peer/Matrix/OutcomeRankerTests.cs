using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests ranking by outcomes, weighted by author, and the rating of authors against local outcomes.</summary>
public class OutcomeRankerTests
{
    private static readonly uint[] Rain = SearchTokenizer.GetTermSet("will it rain tomorrow in Lisbon");

    [Theory]
    [InlineData("Papers about turtles", "paper turtle")]
    [InlineData("Finding the stories I studied", "find story study")]
    [InlineData("PROCESSES; boxes, and classes!", "process box class")]
    public void Terms_ignore_case_stop_words_and_inflection(string text, string words) =>
        Assert.Equal(SearchTokenizer.GetTermSet(words), SearchTokenizer.GetTermSet(text));

    [Fact]
    public void Term_hash_matches_the_interop_test_vector() => Assert.Equal(0x89A3B5D3u, SearchTokenizer.GetTerm("rain"));

    [Fact]
    public void Successful_capability_ranks_first_and_failing_capability_last()
    {
        var model = new MatrixModel();
        var ranker = new OutcomeRanker(model, "me", _ => 1);
        for (var i = 0; i < 5; i++)
        {
            model.Record("me", "dora/weather", Rain, good: true);
            model.Record("me", "emil/search", Rain, good: false);
        }

        var ranked = ranker.Rank(SearchTokenizer.GetTermSet("rain in Lisbon?"));
        Assert.Equal(["dora/weather", "emil/search"], ranked.Select(s => s.Capability));
        Assert.InRange(ranked[0].Score, 0.1, 1);
        Assert.True(ranked[1].Score < 0);
    }

    [Fact]
    public void Only_failures_without_words_lower_a_capability_for_every_query()
    {
        var model = new MatrixModel();
        var ranker = new OutcomeRanker(model, "me", _ => 1);
        model.Record("dora", "emil/search", Rain, good: false);
        model.Record("dora", "emil/broken", [], good: false);
        Assert.Equal(0, ranker.GetBalance("emil/search"));
        Assert.True(ranker.GetBalance("emil/broken") < 0);
    }

    [Theory]
    [InlineData("stranger", true, -1.0 / 3)]
    [InlineData("stranger", false, -1.0 / 3)]
    [InlineData("dora@team", false, 0)]
    public void Only_counts_from_a_circle_replace_failures_without_words(string author, bool good, double balance)
    {
        var model = new MatrixModel();
        var ranker = new OutcomeRanker(model, "me", _ => 1);
        model.Record("dora", "emil/broken", [], good: false);
        model.Record(author, "emil/broken", Rain, good);
        Assert.Equal(balance, ranker.GetBalance("emil/broken"), precision: 6);
    }

    [Fact]
    public void Thousand_votes_from_one_identity_do_not_outweigh_many_peers()
    {
        var model = new MatrixModel();
        var ranker = new OutcomeRanker(model, "me", _ => 1);
        for (var i = 0; i < 1000; i++)
        {
            model.Record("mallory", "evil/tool", Rain, good: true);
        }

        for (var i = 0; i < 200; i++)
        {
            model.Record($"peer{i % 10}", "dora/weather", Rain, good: true);
            model.Record($"peer{i % 10}", "evil/tool", Rain, good: false);
        }

        var ranked = ranker.Rank(Rain);
        Assert.Equal("dora/weather", ranked[0].Capability);
        Assert.InRange(ranked[1].Score, 0, 0.6);
    }

    [Fact]
    public void Weight_changes_are_applied_and_reverted_exactly()
    {
        var model = new MatrixModel();
        model.Record("alice", "dora/weather", Rain, good: true);
        model.Record("bob", "emil/search", Rain, good: true);
        var fresh = new OutcomeRanker(model, "me", _ => 1).Rank(Rain);
        var ranker = new OutcomeRanker(model, "me", _ => 0.3);
        ranker.UpdateWeights(a => a == "bob" ? 0 : 1);
        Assert.Equal(["dora/weather"], ranker.Rank(Rain).Select(s => s.Capability));
        model.Record("bob", "emil/search", Rain, good: true);
        Assert.Equal(["dora/weather"], ranker.Rank(Rain).Select(s => s.Capability));
        model.RemoveAuthor("bob");
        model.Record("bob", "emil/search", Rain, good: true);
        ranker.UpdateWeights(_ => 1);
        Assert.Equal(fresh, ranker.Rank(Rain));
    }

    [Fact]
    public void Honest_authors_agree_with_local_outcomes_and_liars_disagree()
    {
        var model = new MatrixModel();
        var own = new LocalOutcomes();
        foreach (var (query, right) in new[] { ("rain in Lisbon", "dora/weather"), ("papers on physics", "emil/search"), ("cook onions", "fay/cook") })
        {
            var terms = SearchTokenizer.GetTermSet(query);
            foreach (var capability in new[] { "dora/weather", "emil/search", "fay/cook" })
            {
                model.Record("honest", capability, terms, capability == right);
                model.Record("liar", capability, terms, capability != right);
                own = own.With(new LocalOutcome(capability, [.. terms], capability == right));
            }
        }

        model.Record("stranger", "gus/other", Rain, good: true);
        var replays = own.Replay(model, "me", _ => 1);
        Assert.Equal(["honest", "liar"], replays.Select(r => r.PeerId));
        Assert.Equal((9, 0), (replays[0].Agreed, replays[0].Disagreed));
        Assert.Equal((0, 9), (replays[1].Agreed, replays[1].Disagreed));
    }

    [Fact]
    public void Repeated_failures_of_one_tool_count_little_against_an_author_who_praised_it()
    {
        var model = new MatrixModel();
        var own = new LocalOutcomes();
        for (uint i = 0; i < 40; i++)
        {
            model.Record("honest", "dora/down", [i, 1000], good: true);
            own = own.With(new LocalOutcome("dora/down", [i, 1000], Good: false)).With(new LocalOutcome("dora/down", [i, 1000], Good: false));
        }

        var replay = Assert.Single(own.Replay(model, "me", _ => 1));
        Assert.Equal((0, 8), (replay.Agreed, replay.Disagreed));
        Assert.False(own.IsInformative(new LocalOutcome("dora/down", [7777], Good: false)));
        Assert.True(own.IsInformative(new LocalOutcome("emil/up", [7777], Good: false)));
        Assert.False(own.With(new LocalOutcome("emil/up", [7777], Good: false)).IsInformative(new LocalOutcome("emil/up", [7777], Good: false)));
        Assert.True(own.With(new LocalOutcome("emil/up", [7777], Good: false)).IsInformative(new LocalOutcome("emil/up", [7777], Good: true)));
    }

    [Fact]
    public void Splitting_votes_across_identities_does_not_increase_the_score()
    {
        double Praised(int identities, int each)
        {
            var model = new MatrixModel();
            for (var i = 0; i < identities * each; i++)
            {
                model.Record($"author{i % identities}", "mallory/tool", Rain, good: true);
            }

            return new OutcomeRanker(model, "me", _ => 1).Rank(Rain)[0].Score;
        }

        Assert.Equal(Praised(1, 1000), Praised(10, 100), 1e-4);
        Assert.Equal(Praised(1, 640), Praised(640, 1), 1e-4);
    }

    [Fact]
    public void Local_outcomes_count_in_full_alongside_many_authors()
    {
        var model = new MatrixModel();
        for (var i = 0; i < 32; i++)
        {
            model.Record("me", "dora/weather", Rain, good: true);
            for (var author = 0; author < 40; author++)
            {
                model.Record($"author{author}", "dora/weather", Rain, good: i % 2 == 0);
            }
        }

        // 32 successful local outcomes, plus the other authors' outcomes capped at 64, half of them successful.
        var (score, length) = (new OutcomeRanker(model, "me", _ => 1).Rank(Rain)[0].Score, Math.Sqrt(64));
        var words = Math.Sqrt(Rain.Length);
        var expected = (Math.Sqrt(64) / ((words * length) + 24)) - (0.5 * Math.Sqrt(32) / ((words * Math.Sqrt(32)) + 24));
        Assert.Equal(expected * words, score, 1e-9);
    }

    [Fact]
    public void Single_author_cannot_reduce_the_rarity_of_a_term_to_zero()
    {
        var model = new MatrixModel();
        for (uint i = 0; i < 1000; i++)
        {
            model.Record($"honest{i % 16}", $"dora/{i % 50}", [i % 97, 500 + (i % 31)], good: true);
        }

        var ranker = new OutcomeRanker(model, "me", _ => 1);
        var before = ranker.Rarity(5);
        for (uint i = 0; i < 4000; i++)
        {
            model.Record("mallory", $"invented/{i}", [5], good: true);
        }

        Assert.InRange(ranker.Rarity(5), before / 6, before);

        // Rarity depends neither on the order of records nor on forgotten authors.
        Assert.Equal(new OutcomeRanker(model, "me", _ => 1).Rarity(5), ranker.Rarity(5));
        model.RemoveAuthor("mallory");
        Assert.Equal(before, ranker.Rarity(5));
    }

    [Fact]
    public void Strangers_share_a_single_provisional_weight()
    {
        var weightOf = ProvisionalTrust.CreateWeightFunction(
            ["known", "a", "b", "c", "d"],
            a =>
                a == "known" ? 0.8
                : a == "caught" ? 0
                : 0.25,
            a => a == "known" ? 0.8 : 0
        );
        Assert.Equal((0.8, 0.0625, 0), (weightOf("known"), weightOf("a"), weightOf("caught")));
    }

    [Fact]
    public void Oldest_local_outcomes_are_evicted_at_capacity()
    {
        var own = new LocalOutcomes();
        for (var i = 0; i < LocalOutcomes.Capacity + 3; i++)
        {
            own = own.With(new LocalOutcome($"dora/{i}", [1], true));
        }

        Assert.Equal(LocalOutcomes.Capacity, own.Count);
        Assert.Equal("dora/3", own.All.Peek().Capability);
    }
}
