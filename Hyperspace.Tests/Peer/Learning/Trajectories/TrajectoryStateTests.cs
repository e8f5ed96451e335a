using FsCheck;
using FsCheck.Xunit;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Replication;

namespace Hyperspace.Tests.Learning.Trajectories;

public class TrajectoryStateTests
{
    private static readonly TrajectoryLimits Small = new(MaxRuns: 6, MaxFailures: 3, MaxLargeRuns: 2, MaxLargeFailures: 1, MaxSmallEnvelopeBytes: 400)
    {
        MaxPerGoal = 2,
        MaxRepairs = 8,
        MaxLargeRepairs = 1,
    };

    /// <summary>Runs with varied authors, goals, rewards, steps and sizes, chosen to reach every limit.</summary>
    private static readonly StoredTrajectory[] Pool =
    [
        .. Enumerable
            .Range(0, 120)
            .Select(i =>
                Runs.Stored(
                    author: i % 5,
                    reward: (i * 7 % 11) / 10.0,
                    input: $"goal {(i / 5) % 4}" + (i % 6 == 0 ? new string('x', 300) : ""),
                    serial: i,
                    Runs.Call("t", $"{i % 3}")
                )
            ),
        .. Enumerable.Range(0, 20).Select(i => Runs.Repair(i % 4, (i * 7 % 11) / 10.0, $"goal {i % 3}", Runs.Stored(i % 5, 0))),
    ];

    [Property(MaxTest = 300)]
    public bool Retained_runs_are_independent_of_order_and_duplication(int seed, PositiveInt size)
    {
        var random = new Random(seed);
        var chosen = Enumerable.Range(0, Math.Min(size.Get * 3, Pool.Length)).Select(_ => Pool[random.Next(Pool.Length)]).ToArray();
        var shuffled = chosen.Concat(chosen.Take(chosen.Length / 2)).ToArray();
        random.Shuffle(shuffled);
        return Ids(Of(chosen)).SequenceEqual(Ids(Of(shuffled)));
    }

    [Property(MaxTest = 200)]
    public bool Adding_runs_in_batches_equals_adding_them_individually(int seed)
    {
        var random = new Random(seed);
        var all = Pool.OrderBy(_ => random.Next()).Take(random.Next(1, Pool.Length)).ToArray();
        var cut = random.Next(all.Length);
        var together = Of([]).AddRange(all[..cut]).AddRange([.. all[cut..], all[0]]);
        return Ids(together).SequenceEqual(Ids(Of(all)));
    }

    [ThoroughProperty(200)]
    public bool Merging_two_halves_equals_adding_all_runs(int seed)
    {
        var random = new Random(seed);
        var all = Pool.OrderBy(_ => random.Next()).Take(80).ToArray();
        var left = Of(all[..40]);
        var right = Of(all[40..]);
        var merged = right.BestFirst.Aggregate(left, (state, run) => state.Add(run));
        return Ids(merged).SequenceEqual(Ids(Of(all)));
    }

    [ThoroughProperty(100)]
    public bool No_pool_exceeds_its_limit(int seed)
    {
        var random = new Random(seed);
        var state = TrajectoryState.Empty("nobody", Small);
        foreach (var run in Pool.OrderBy(_ => random.Next()))
        {
            state = state.Add(run);
            var kept = state.BestFirst;
            if (
                kept.Count(r => !r.IsFailure && !r.IsRepair) > Small.MaxRuns + Small.MaxLargeRuns
                || kept.Count(r => r.IsRepair) > Small.MaxRepairs + Small.MaxLargeRepairs
                || kept.GroupBy(r => (r.Author, r.Goal, r.IsFailure, r.IsRepair, r.Size > Small.MaxSmallEnvelopeBytes))
                    .Any(goal => goal.Count() > Small.MaxPerGoal)
                || kept.Count(r => r.IsFailure) > Small.MaxFailures + Small.MaxLargeFailures
            )
            {
                return false;
            }
        }

        return state.BestFirst.Count > 0;
    }

    [Fact]
    public void Adding_a_duplicate_run_changes_nothing()
    {
        var state = Of(Pool[..3]);
        Assert.Same(state, state.Add(Pool[1]));
    }

    [Fact]
    public void Flooding_author_evicts_neither_local_runs_nor_runs_of_other_authors()
    {
        var self = Runs.Author(1).PeerId.ToString();
        var own = Runs.Stored(1, 0.8, "mine");
        var other = Runs.Stored(2, 0.75, "theirs");
        var state = TrajectoryState.Empty(self, Small).Add(own).Add(other);
        state = Enumerable.Range(0, 100).Aggregate(state, (s, i) => s.Add(Runs.Stored(3, 1.0, $"flood {i}", i)));

        Assert.Contains(own, state.BestFirst);
        Assert.Contains(other, state.BestFirst);
        Assert.Equal(Small.MaxRuns + 1, state.BestFirst.Count);
    }

    [Fact]
    public void Strangers_cannot_evict_runs_of_a_trusted_author()
    {
        var proven = Runs.Stored(2, 0.75, "proven");
        var state = TrajectoryState.Empty("nobody", Small, author => author == proven.Author).Add(proven);
        Assert.False(state.IsFull);
        state = Enumerable.Range(3, Small.MaxRuns).Aggregate(state, (s, author) => s.Add(Runs.Stored(author, 1.0, "best", author)));
        Assert.Contains(proven, state.BestFirst);
        Assert.Equal((true, Small.MaxRuns + 1), (state.IsFull, state.BestFirst.Count));
    }

    [Fact]
    public void Common_goal_does_not_evict_a_rare_goal_of_the_same_author()
    {
        var rare = Runs.Stored(3, 0.71, "rare goal");
        var state = Enumerable.Range(0, 50).Aggregate(Of([rare]), (s, i) => s.Add(Runs.Stored(3, 1.0, "common goal", i)));
        Assert.Contains(rare, state.BestFirst);
    }

    [Fact]
    public void Different_approaches_to_a_goal_are_retained_before_duplicates_of_the_best()
    {
        var other = Runs.Stored(3, 0.71, "goal", 99, Runs.Call("t", """{"mode":"any"}"""));
        var state = Enumerable.Range(0, 20).Aggregate(Of([other]), (s, i) => s.Add(Runs.Stored(3, 1.0, "goal", i, Runs.Call("t", """{"mode":"all"}"""))));
        Assert.Equal(Small.MaxPerGoal, state.BestFirst.Count);
        Assert.Same(other, state.Find(other.Id));
    }

    [Fact]
    public void Repairs_do_not_compete_with_other_runs_for_capacity()
    {
        var failure = Runs.Stored(2, 0.0, "goal");
        var repair = Runs.Repair(2, 0.9, "goal", failure);
        var state = Enumerable
            .Range(0, 50)
            .Aggregate(TrajectoryState.Empty("nobody", Small).AddRange([failure, repair]), (s, i) => s.Add(Runs.Stored(i, 1.0, $"g{i}", i)));
        Assert.Equal(Small.MaxRuns + 2, state.BestFirst.Count);
        Assert.Same(repair, state.Find(repair.Id));
        Assert.Same(failure, state.Find(failure.Id));
    }

    [Fact]
    public void Failures_are_retained_regardless_of_the_number_of_successes()
    {
        var failure = Runs.Stored(2, 0.0, "goal");
        var state = Enumerable.Range(0, 50).Aggregate(Of([failure]), (s, i) => s.Add(Runs.Stored(i, 1.0, $"g{i}", i)));
        Assert.Same(failure, state.Find(failure.Id));
    }

    [Fact]
    public void Retrieval_orders_by_input_similarity_then_by_reward()
    {
        var yamux = Runs.Stored(1, 0.8, "How does yamux flow control work?");
        var better = Runs.Stored(2, 1.0, "yamux: flow control?", 1);
        var noise = Runs.Stored(3, 1.0, "Which cipher does noise use?", 2);
        var failed = Runs.Stored(4, 0.1, "yamux flow control", 3);
        var state = TrajectoryState.Empty("nobody", TrajectoryLimits.Default).Add(noise).Add(yamux).Add(failed).Add(better);

        Assert.Equal([better, failed, yamux, noise], TrajectoryRetrieval.Query(state.BestFirst, "flow control of yamux", 10));
        Assert.Equal(1.0, TrajectoryRetrieval.Query(state.BestFirst, null, 1)[0].Reward);
    }

    [Fact]
    public void Goals_ignore_word_order_case_and_punctuation()
    {
        Assert.Equal(Runs.Stored(1, 1, "What is the Yamux window?").Goal, Runs.Stored(2, 1, "window, yamux").Goal);
        Assert.NotEqual(Runs.Stored(1, 1, "yamux").Goal, Runs.Stored(1, 1, "noise").Goal);
    }

    private static TrajectoryState Of(IEnumerable<StoredTrajectory> runs) =>
        runs.Aggregate(TrajectoryState.Empty("nobody", Small, author => author == Runs.Author(3).PeerId.ToString()), (state, run) => state.Add(run));

    private static IEnumerable<string> Ids(TrajectoryState state) => state.BestFirst.Select(run => run.Id);
}
