using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Tests.Reputation;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests which authors the matrix admits and how much capacity each can use.</summary>
public sealed class MatrixEvictionTests
{
    private const string Self = "me";
    private static readonly OutcomeSums One = OutcomeSums.Empty.With([7], good: true);

    [Fact]
    public void Local_outcomes_are_still_learned_at_the_author_limit()
    {
        using var state = new MatrixState(new MatrixStore(null), Self, trust: null);
        Fill(state.Model, Enumerable.Range(0, MatrixModel.MaxAuthors));
        Assert.Equal(1UL, state.Learn("dora/weather", "rain", good: true));
        Assert.Equal(2UL, state.Learn("dora/weather", "rain", good: true));
        Assert.Equal(1UL, state.Learn(Self + "/tool", "rain", good: true));
        Assert.Equal(MatrixModel.MaxAuthors + 1, state.Model.Authors.Count);
        Assert.False(state.Model.Merge("another", "dora/weather", One));
    }

    [Fact]
    public void Authors_with_the_highest_weight_and_most_outcomes_are_retained_in_any_order()
    {
        var trust = new FixedTrust(a => a.StartsWith("trusted", StringComparison.Ordinal) ? 1 : 0);
        var newcomers = Enumerable
            .Range(0, 12)
            .Select(i => ($"trusted{i}", 1UL))
            .Concat([("stranger3", 3UL), ("stranger2", 2UL), ("a stranger", 1UL), ("stranger4", 4UL)])
            .ToList();
        var (one, other) = (Filled(newcomers), Filled(Enumerable.Reverse(newcomers)));
        Assert.Equal(one, other);
        Assert.Equal(MatrixModel.MaxAuthors, one.Count);
        Assert.All(newcomers.Where(n => n.Item1 != "a stranger"), n => Assert.Contains(n.Item1, one));
        Assert.DoesNotContain("a stranger", one);

        List<string> Filled(IEnumerable<(string Author, ulong Outcomes)> arrivals)
        {
            var model = new MatrixModel(Self);
            Fill(model, Enumerable.Range(0, MatrixModel.MaxAuthors));
            model.Record(Self, "dora/weather", [7], good: true);
            var eviction = new MatrixEviction(model, trust);
            foreach (var (author, outcomes) in arrivals)
            {
                if (eviction.TryAdmit(author, outcomes))
                {
                    var sums = Enumerable.Range(0, (int)outcomes).Aggregate(OutcomeSums.Empty, (s, _) => s.With([7], good: true));
                    model.Merge(author, "dora/weather", sums);
                }
            }

            Assert.Equal(1UL, model.GetOutcomeCount(Self));
            return [.. model.OtherAuthors.Order(StringComparer.Ordinal)];
        }
    }

    [Fact]
    public void Zero_weight_author_cannot_evict_a_trusted_author()
    {
        using var state = new MatrixState(new MatrixStore(null), Self, new FixedTrust(a => a == "mallory" ? 0 : 1));
        Fill(state.Model, Enumerable.Range(0, MatrixModel.MaxAuthors));
        Assert.False(state.Merge("mallory", "dora/weather", One));
        Assert.True(state.Merge("zoe", "dora/weather", One));
        Assert.Equal(MatrixModel.MaxAuthors, state.Model.Authors.Count);
    }

    [Fact]
    public void Growing_authors_cannot_exceed_the_capacity_and_evict_only_their_own_data()
    {
        const int MaxSize = 40_000;
        using var state = new MatrixState(new MatrixStore(null), Self, new FixedTrust(_ => 0), MaxSize);
        Assert.True(state.Merge("honest", "dora/weather", One));
        var large = OutcomeSums.Empty.With([.. Enumerable.Range(0, OutcomeSums.MaxTerms).Select(term => (uint)term)], good: true);
        for (var capability = 0; capability < 30; capability++)
        {
            foreach (var author in new[] { "mallory1", "mallory2" })
            {
                state.Merge(author, $"dora/{capability:D2}", large);
            }

            Assert.InRange(state.Model.Size, 1, MaxSize);
        }

        Assert.Equal(1UL, state.Model.GetOutcomeCount("honest"));
        Assert.All(new[] { "mallory1", "mallory2" }, a => Assert.InRange(state.Model.GetSize(a), MaxSize / 4, MaxSize));
        Assert.Contains("dora/00", state.Model.GetSums("mallory1").Keys);
    }

    [Fact]
    public void Capabilities_without_terms_count_toward_the_capacity()
    {
        var wire = One.ToWire("dora/weather");
        wire.Terms.Clear();
        wire.GoodCounts.Clear();
        wire.BadCounts.Clear();
        var model = new MatrixModel(Self);
        model.Merge("mallory", "dora/weather", OutcomeSums.FromWire(wire)!);
        Assert.True(model.Size > 0);
    }

    [Fact]
    public void Readmitted_author_counts_at_its_current_weight()
    {
        var weight = 1.0;
        var model = new MatrixModel(Self);
        var ranker = new OutcomeRanker(model, Self, _ => weight);
        model.Merge("mallory", "dora/weather", One);
        model.Merge("mallory", "dora/search", One);
        Assert.Equal(2, ranker.Rank([7]).Count);
        model.RemoveAuthor("mallory");
        weight = 0;
        model.Merge("mallory", "dora/weather", One);
        Assert.Empty(ranker.Rank([7]));
    }

    [Fact]
    public void Recent_sums_of_a_sleeper_are_retained_when_other_authors_exceed_the_capacity()
    {
        var model = new MatrixModel(Self);
        var recent = new RecentSums(maxSize: 2000);
        Grow("sleeper", 4);
        Grow("heavy", 400);
        for (var i = 0; i < 3; i++)
        {
            recent.Update(model);
            Grow("sleeper", 4);
            Grow("heavy", 400);
            recent.Update(model);
            Assert.InRange(recent.Size, 0, 2000);
        }

        Assert.True(recent.GetBaseline("sleeper", "dora/weather").Outcomes > 0);
        Assert.Equal(0UL, recent.GetBaseline("heavy", "dora/weather").Outcomes);
        model.RemoveAuthor("sleeper");
        model.RemoveAuthor("heavy");
        recent.Update(model);
        Assert.Equal(0, recent.Size);

        void Grow(string author, int capabilities)
        {
            for (var i = 0; i < (int)RecentSums.Window; i++)
            {
                model.Record(author, "dora/weather", [7], good: true);
            }

            for (var i = 0; i < capabilities; i++)
            {
                model.Record(author, $"dora/{i}", [8, 9], good: true);
            }
        }
    }

    private static void Fill(MatrixModel model, IEnumerable<int> authors)
    {
        foreach (var author in authors)
        {
            model.Merge($"author{author:D4}", "dora/weather", One);
        }
    }
}
