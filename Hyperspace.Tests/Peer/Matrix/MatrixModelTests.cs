using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests that the model converges: any order, duplication and partition of the same records produces the same bytes.</summary>
public class MatrixModelTests
{
    private static readonly string[] Authors = ["alice", "bob", "carol"];
    private static readonly string[] Capabilities = ["dora/search", "dora/weather", "emil/skill/cook"];
    private static readonly string[] Queries = ["find papers on physics", "will it rain in Paris", "cook a soup of onions", "papers about rain"];

    /// <summary>An author's cumulative sums after one outcome.</summary>
    private sealed record Statement(string Author, string Capability, OutcomeSums Sums);

    private static List<Statement> CreateStatements(IEnumerable<(int Author, int Capability, int Query, bool Good)> outcomes)
    {
        var model = new MatrixModel();
        var statements = new List<Statement>();
        foreach (var (a, c, q, good) in outcomes)
        {
            var (author, capability, terms) = (Authors[a], Capabilities[c], SearchTokenizer.GetTermSet(Queries[q]));
            model.Record(author, capability, terms, good);
            statements.Add(new Statement(author, capability, model.Find(author, capability)));
        }

        return statements;
    }

    [Property(MaxTest = 200)]
    public Property Model_converges_for_any_order_duplication_and_partition_of_the_same_records()
    {
        var outcome =
            from a in Gen.Choose(0, 2)
            from c in Gen.Choose(0, 2)
            from q in Gen.Choose(0, 3)
            from good in Gen.Elements(true, false)
            select (a, c, q, good);
        var histories =
            from outcomes in Gen.ListOf(outcome)
            from first in Gen.Choose(0, int.MaxValue - 1)
            from second in Gen.Choose(0, int.MaxValue - 1)
            select (outcomes.ToList(), first, second);
        return Prop.ForAll(Arb.From(histories), history =>
        {
            var statements = CreateStatements(history.Item1);
            var truth = new MatrixModel();
            statements.ForEach(s => truth.Merge(s.Author, s.Capability, s.Sums));
            var (one, other) = (Replay(statements, history.first), Replay(statements, history.second));
            return one.ToCanonicalBytes().SequenceEqual(truth.ToCanonicalBytes())
                && other.ToCanonicalBytes().SequenceEqual(truth.ToCanonicalBytes())
                && Ranked(one).SequenceEqual(Ranked(other));
        });
    }

    [Fact]
    public void Conflicting_sums_from_one_author_converge()
    {
        var (good, bad) = (OutcomeSums.Empty.With([1, 2], good: true), OutcomeSums.Empty.With([1, 2], good: false));
        var (one, other) = (new MatrixModel(), new MatrixModel());
        one.Merge("mallory", "dora/search", good);
        one.Merge("mallory", "dora/search", bad);
        other.Merge("mallory", "dora/search", bad);
        other.Merge("mallory", "dora/search", good);
        Assert.Equal(one.ToCanonicalBytes(), other.ToCanonicalBytes());
    }

    [Fact]
    public void Same_capabilities_are_retained_at_the_limit_in_any_order()
    {
        var sums = OutcomeSums.Empty.With([7], good: true);
        var ids = Enumerable.Range(0, MatrixModel.MaxCapabilities + 20).Select(i => $"dora/{i}").ToList();
        var (one, other) = (new MatrixModel(), new MatrixModel());
        ids.ForEach(id => one.Merge("alice", id, sums));
        ids.AsEnumerable().Reverse().ToList().ForEach(id => other.Merge("alice", id, sums));
        Assert.Equal(MatrixModel.MaxCapabilities, one.GetSums("alice").Count);
        Assert.Equal(one.ToCanonicalBytes(), other.ToCanonicalBytes());
    }

    [Fact]
    public void Terms_per_capability_are_bounded()
    {
        var sums = OutcomeSums.Empty;
        for (uint i = 0; i < 40; i++)
        {
            sums = sums.With([.. Enumerable.Range(0, 60).Select(t => (i * 60) + (uint)t)], good: true);
        }

        Assert.Equal(OutcomeSums.MaxTerms, sums.Terms.Length);
        Assert.Equal(40UL, sums.Outcomes);
        Assert.NotNull(OutcomeSums.FromWire(sums.ToWire("dora/search")));
    }

    [Fact]
    public void Inconsistent_sums_are_rejected()
    {
        var right = OutcomeSums.Empty.With([3, 5], good: true).With([5], good: false).ToWire("dora/search");
        Assert.NotNull(OutcomeSums.FromWire(right));
        Assert.Null(OutcomeSums.FromWire(Changed(right, w => w.Good = 3)));
        Assert.Null(OutcomeSums.FromWire(Changed(right, w => w.Outcomes = 0)));
        Assert.Null(OutcomeSums.FromWire(Changed(right, w => w.Outcomes = ulong.MaxValue)));
        Assert.Null(OutcomeSums.FromWire(Changed(right, w => w.Terms[1] = 3)));
        Assert.Null(OutcomeSums.FromWire(Changed(right, w => w.GoodCounts[0] = 2)));
        Assert.Null(OutcomeSums.FromWire(Changed(right, w => w.BadCounts[1] = 2)));
        Assert.Null(OutcomeSums.FromWire(Changed(right, w => w.Terms.Add(9))));
        Assert.Null(OutcomeSums.FromWire(Changed(right, w => (w.GoodCounts[0], w.BadCounts[0]) = (0, 0))));
    }

    [Fact]
    public void Forgetting_an_author_removes_all_its_data()
    {
        var model = new MatrixModel();
        var ranker = new OutcomeRanker(model, "me", _ => 1);
        model.Record("alice", "dora/search", SearchTokenizer.GetTermSet(Queries[0]), good: true);
        model.RemoveAuthor("alice");
        Assert.Empty(model.ToCanonicalBytes());
        Assert.Equal(0, model.Size);
        Assert.Empty(ranker.Rank(SearchTokenizer.GetTermSet(Queries[0])));
    }

    private static MatrixModel Replay(List<Statement> statements, int seed)
    {
        var random = new Random(seed);
        var model = new MatrixModel();
        var received = statements.Concat(statements.Where(_ => random.Next(3) == 0)).ToArray();
        random.Shuffle(received);
        Array.ForEach(received, s => model.Merge(s.Author, s.Capability, s.Sums));
        return model;
    }

    private static IReadOnlyList<Scored> Ranked(MatrixModel model) =>
        new OutcomeRanker(model, "me", a => a == "bob" ? 0.5 : 1).Rank(SearchTokenizer.GetTermSet("papers on rain"));

    private static MatrixSums Changed(MatrixSums wire, Action<MatrixSums> change)
    {
        var other = wire.Clone();
        change(other);
        return other;
    }
}
