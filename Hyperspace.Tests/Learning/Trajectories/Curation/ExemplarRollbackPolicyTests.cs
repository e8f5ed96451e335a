using FsCheck.Xunit;
using Hyperspace.Actors.Learning.Contexts;

namespace Hyperspace.Tests.Learning.Trajectories.Curation;

public class ExemplarRollbackPolicyTests
{
    [Fact]
    public void Worse_exemplar_set_is_rolled_back_and_a_better_set_is_promoted()
    {
        var first = Add(ExemplarRollbackPolicy.Empty, 10, ["a"]);
        var worse = Add(Ended(first, stable: 3, settledRuns: 4, growing: 5, growingRuns: 8), 10, ["a", "b"]);
        Assert.Equal(["a"], worse.Stable);
        Assert.Equal(["b"], worse.Excluded);
        Assert.False(worse.Allows("b", stable: false));
        Assert.True(worse.Allows("c", stable: false));
        Assert.False(worse.Allows("c", stable: true));

        var better = Add(Ended(first, stable: 2, settledRuns: 4, growing: 5, growingRuns: 8), 10, ["a", "b"]);
        Assert.Equal(["a", "b"], better.Stable);
        Assert.Empty(better.Excluded);
        var unknown = Add(Ended(first, stable: 3, settledRuns: 3, growing: 0, growingRuns: 8), 10, ["a", "b"]);
        Assert.Equal(["a", "b"], unknown.Stable);
    }

    [Fact]
    public void Context_issued_before_a_checkpoint_does_not_count_for_the_next_segment()
    {
        var first = Add(ExemplarRollbackPolicy.Empty, 10, ["a"]);
        Assert.Same(first, first.WithOutcome(version: 0, stable: false, success: false));
        Assert.Equal(1, first.WithOutcome(version: 1, stable: false, success: false).GrowingTally.Runs);
    }

    [Fact]
    public void Every_fourth_context_uses_the_stable_version_once_it_exists()
    {
        var first = Add(ExemplarRollbackPolicy.Empty, 10, ["a"]);
        Assert.Equal([false, false, false, true, false, false, false, true], Enumerable.Range(0, 8).Select(n => first.UsesStable(n)));
        Assert.DoesNotContain(Enumerable.Range(0, 8), n => ExemplarRollbackPolicy.Empty.UsesStable(n));
    }

    [Property(MaxTest = 50)]
    public bool Stable_and_excluded_sets_stay_bounded(int seed)
    {
        var random = new Random(seed);
        var state = ExemplarRollbackPolicy.Empty;
        for (var i = 0; i < 2_000; i++)
        {
            state = Add(state.WithOutcome(state.Version, random.Next(4) == 0, random.Next(2) == 0), 1, Enumerable.Range(0, 700).Select(n => $"{i} {n}"));
            if (state.Stable.Count > ExemplarRollbackPolicy.MaxExemplars || state.Excluded.Count > ExemplarRollbackPolicy.MaxExemplars)
            {
                return false;
            }
        }

        return state.Version == 8;
    }

    private static ExemplarRollbackPolicy Add(ExemplarRollbackPolicy state, int more, IEnumerable<string> exemplars)
    {
        state = state.WithLocalCount(state.LocalExemplarCount + more);
        return state.LocalExemplarCount >= state.NextCheckpoint ? state.Checkpoint(exemplars) : state;
    }

    private static ExemplarRollbackPolicy Ended(ExemplarRollbackPolicy state, int stable, int settledRuns, int growing, int growingRuns)
    {
        state = Enumerable.Range(0, settledRuns).Aggregate(state, (s, i) => s.WithOutcome(s.Version, stable: true, success: i < stable));
        return Enumerable.Range(0, growingRuns).Aggregate(state, (s, i) => s.WithOutcome(s.Version, stable: false, success: i < growing));
    }
}
