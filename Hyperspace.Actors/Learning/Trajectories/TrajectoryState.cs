using System.Collections.Immutable;
using Hyperspace.Actors.Replication;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>The maximum number of runs in each pool of a task type's working set. Runs in one pool never evict runs in another.</summary>
/// <param name="Runs">
/// The maximum number of runs with a reward above <see cref="KeptTrajectory.FailureReward"/> and an envelope of at most <paramref name="SmallBytes"/>.
/// </param>
/// <param name="Failures">The maximum number of failed runs in small envelopes. Failures are retained because learning contrasts them with successes.</param>
/// <param name="LargeRuns">The equivalent of <paramref name="Runs"/> for large envelopes.</param>
/// <param name="LargeFailures">The equivalent of <paramref name="Failures"/> for large envelopes.</param>
/// <param name="SmallBytes">The maximum size in bytes of an envelope that counts as small.</param>
internal sealed record TrajectoryLimits(int Runs, int Failures, int LargeRuns, int LargeFailures, int SmallBytes)
{
    /// <summary>The maximum number of runs per author and goal in a pool.</summary>
    public int PerGoal { get; init; } = 16;

    /// <summary>The maximum number of repairs in small envelopes.</summary>
    public int Repairs { get; init; } = 128;

    /// <summary>The equivalent of <see cref="Repairs"/> for large envelopes.</summary>
    public int LargeRepairs { get; init; } = 16;

    /// <summary>The default limits: 2,256 runs and at most 54 MiB each for untrusted authors, trusted authors and this peer.</summary>
    public static TrajectoryLimits Default { get; } = new(1_536, 512, 48, 16, 16 * 1024);
}

/// <summary>
/// The working set of one task type's runs. The retained runs are independent of ordering and duplicates. Each pool is shared fairly: first among authors, then
/// among an author's goals, then among a goal's shapes (<see cref="KeptTrajectory.Shape"/>). Each author is also limited to a few runs per goal. Local runs and
/// trusted authors' runs have separate pools, so that untrusted identities, which are free to create, cannot displace them. Repairs also have separate pools.
/// </summary>
internal sealed class TrajectoryState
{
    private readonly string _self;
    private readonly TrajectoryLimits _limits;
    private readonly Func<string, bool> _isProven;
    private readonly ImmutableDictionary<Pool, ImmutableDictionary<string, KeptTrajectory>> _pools;

    private TrajectoryState(
        string self,
        TrajectoryLimits limits,
        Func<string, bool> isProven,
        ImmutableDictionary<Pool, ImmutableDictionary<string, KeptTrajectory>> pools
    )
    {
        _self = self;
        _limits = limits;
        _isProven = isProven;
        _pools = pools;
    }

    private enum AuthorTrust
    {
        Stranger,
        Proven,
        Own,
    }

    private readonly record struct Pool(AuthorTrust Of, RunPool Kind, bool Large);

    /// <summary>All runs in the working set, best first.</summary>
    public IReadOnlyList<KeptTrajectory> BestFirst => field ??= [.. _pools.Values.SelectMany(pool => pool.Values).Order(KeptTrajectory.BestFirst)];

    /// <summary>The approximate memory usage of the runs in bytes.</summary>
    public long Footprint => _pools.Values.Sum(pool => pool.Values.Sum(run => (long)run.Footprint));

    /// <summary>Whether any pool of other peers' runs is at capacity, which means that runs may have been evicted.</summary>
    public bool IsFull => _pools.Any(pool => pool.Key.Of != AuthorTrust.Own && pool.Value.Count >= CapOf(pool.Key));

    /// <summary>Creates an empty working set.</summary>
    /// <param name="self">This peer's id.</param>
    /// <param name="limits">The pool limits.</param>
    /// <param name="isProven">
    /// A predicate that returns whether an author is trusted, or null to treat all authors equally. The result for an author must not change.
    /// </param>
    public static TrajectoryState Empty(string self, TrajectoryLimits limits, Func<string, bool>? isProven = null) =>
        new(self, limits, isProven ?? (_ => false), ImmutableDictionary<Pool, ImmutableDictionary<string, KeptTrajectory>>.Empty);

    /// <summary>Returns the run with the given id, or null if it is not in the working set.</summary>
    public KeptTrajectory? Find(string id) => _pools.Values.Select(pool => pool.GetValueOrDefault(id)).FirstOrDefault(run => run is not null);

    /// <summary>Adds a run. Returns the same instance if the run is already present or ranks too low for a full pool.</summary>
    public TrajectoryState Add(KeptTrajectory run) => AddRange([run]);

    /// <summary>Adds several runs with a single ranking pass. Returns the same instance if none of the runs is retained.</summary>
    public TrajectoryState AddRange(IReadOnlyCollection<KeptTrajectory> runs)
    {
        var pools = _pools;
        foreach (var group in runs.GroupBy(run => new Pool(TrustOf(run.Author), run.Pool, run.Size > _limits.SmallBytes)))
        {
            var before = pools.GetValueOrDefault(group.Key) ?? ImmutableDictionary<string, KeptTrajectory>.Empty.WithComparers(StringComparer.Ordinal);
            var added = group.Where(run => !before.ContainsKey(run.Id)).DistinctBy(run => run.Id).ToList();
            var gone = Excess(group.Key, before, added);
            if (added.Any(run => !gone.Contains(run.Id)))
            {
                pools = pools.SetItem(group.Key, before.AddRange(added.Select(run => KeyValuePair.Create(run.Id, run))).RemoveRange(gone));
            }
        }

        return ReferenceEquals(pools, _pools) ? this : new TrajectoryState(_self, _limits, _isProven, pools);
    }

    /// <summary>
    /// Returns the ids of the runs to evict when runs are added. The result is the same as if the runs were added one at a time (see <see cref="FairShare"/>).
    /// </summary>
    private HashSet<string> Excess(Pool key, ImmutableDictionary<string, KeptTrajectory> pool, List<KeptTrajectory> added)
    {
        var gone = new HashSet<string>(StringComparer.Ordinal);
        if (added.Count == 0)
        {
            return gone;
        }

        var all = pool.Values.Concat(added).ToList();
        var grown = added.Select(run => (run.Author, run.Goal)).ToHashSet();
        foreach (var goal in all.GroupBy(run => (run.Author, run.Goal)).Where(goal => grown.Contains(goal.Key) && goal.Skip(_limits.PerGoal).Any()))
        {
            gone.UnionWith(FairShare.Order(goal, KeptTrajectory.BestFirst, run => run.Shape).Skip(_limits.PerGoal).Select(run => run.Id));
        }

        all.RemoveAll(run => gone.Contains(run.Id));
        if (all.Count > CapOf(key))
        {
            gone.UnionWith(
                FairShare.Order(all, KeptTrajectory.BestFirst, run => run.Author, run => run.Goal, run => run.Shape).Skip(CapOf(key)).Select(run => run.Id)
            );
        }

        return gone;
    }

    private AuthorTrust TrustOf(string author) =>
        author == _self ? AuthorTrust.Own
        : _isProven(author) ? AuthorTrust.Proven
        : AuthorTrust.Stranger;

    private int CapOf(Pool pool) =>
        pool.Kind switch
        {
            RunPool.Runs => pool.Large ? _limits.LargeRuns : _limits.Runs,
            RunPool.Failures => pool.Large ? _limits.LargeFailures : _limits.Failures,
            _ => pool.Large ? _limits.LargeRepairs : _limits.Repairs,
        };
}
