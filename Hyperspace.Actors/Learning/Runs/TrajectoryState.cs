using System.Collections.Immutable;
using Hyperspace.Actors.Network.Replication;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// The limits on the runs that a task type holds in memory. Each category of runs (pool) has its own limit, so runs in one pool never evict runs in another.
/// </summary>
/// <param name="MaxRuns">
/// The maximum number of runs with a reward above <see cref="StoredTrajectory.MaxFailureReward"/> and an envelope of at most
/// <paramref name="MaxSmallEnvelopeBytes"/>.
/// </param>
/// <param name="MaxFailures">
/// The maximum number of failed runs in small envelopes. Failures are retained because learning contrasts them with successes.
/// </param>
/// <param name="MaxLargeRuns">The equivalent of <paramref name="MaxRuns"/> for large envelopes.</param>
/// <param name="MaxLargeFailures">The equivalent of <paramref name="MaxFailures"/> for large envelopes.</param>
/// <param name="MaxSmallEnvelopeBytes">The maximum size in bytes of an envelope that counts as small.</param>
internal sealed record TrajectoryLimits(int MaxRuns, int MaxFailures, int MaxLargeRuns, int MaxLargeFailures, int MaxSmallEnvelopeBytes)
{
    /// <summary>
    /// The maximum number of runs that are held in memory for each combination of author and task input. The limit applies separately to each category of runs,
    /// such as failed runs.
    /// </summary>
    public int MaxPerGoal { get; init; } = 16;

    /// <summary>
    /// The maximum number of small repair runs that are held in memory. A repair run is a corrected version of a failed run. A run counts as small or large
    /// according to the size of its signed envelope.
    /// </summary>
    public int MaxRepairs { get; init; } = 128;

    /// <summary>
    /// The maximum number of large repair runs that are held in memory. A repair run is a corrected version of a failed run. Small repair runs have their own
    /// limit, <see cref="MaxRepairs"/>.
    /// </summary>
    public int MaxLargeRepairs { get; init; } = 16;

    /// <summary>
    /// The default limits, which allow 2,256 runs and at most 54 MiB. The limits apply separately to local runs, runs by trusted authors and runs by untrusted
    /// authors.
    /// </summary>
    public static TrajectoryLimits Default { get; } =
        new(MaxRuns: 1_536, MaxFailures: 512, MaxLargeRuns: 48, MaxLargeFailures: 16, MaxSmallEnvelopeBytes: 16 * 1024);
}

/// <summary>
/// The runs of one task type that are held in memory (the working set). The order in which runs arrive, and any duplicates, do not affect which runs are
/// retained. Runs are divided into pools, each with its own size limit. Local runs and trusted authors' runs have their own pools, so an attacker cannot
/// displace them by creating many identities. Corrected versions of failed runs also have their own pools. The space in a pool is divided fairly among authors.
/// Each author's share is divided among that author's task inputs. Each input's share is divided among distinct sequences of steps
/// (<see cref="StoredTrajectory.Shape"/>). Each author is also limited to a few runs per task input.
/// </summary>
internal sealed class TrajectoryState
{
    private readonly string _self;
    private readonly TrajectoryLimits _limits;
    private readonly Func<string, bool> _isTrusted;
    private readonly ImmutableDictionary<Pool, ImmutableDictionary<string, StoredTrajectory>> _pools;

    private TrajectoryState(
        string self,
        TrajectoryLimits limits,
        Func<string, bool> isTrusted,
        ImmutableDictionary<Pool, ImmutableDictionary<string, StoredTrajectory>> pools
    )
    {
        _self = self;
        _limits = limits;
        _isTrusted = isTrusted;
        _pools = pools;
    }

    private enum AuthorTrust
    {
        Stranger,
        Trusted,
        Local,
    }

    private readonly record struct Pool(AuthorTrust Trust, RunPool Kind, bool IsLarge);

    /// <summary>All runs in the working set, best first.</summary>
    public IReadOnlyList<StoredTrajectory> BestFirst => field ??= [.. _pools.Values.SelectMany(pool => pool.Values).Order(StoredTrajectory.BestFirst)];

    /// <summary>The approximate memory usage of the runs in bytes.</summary>
    public long EstimatedBytes => _pools.Values.Sum(pool => pool.Values.Sum(run => (long)run.EstimatedBytes));

    /// <summary>Whether the runs from other peers have reached one of their size limits. If true, some runs may have been evicted from memory.</summary>
    public bool IsFull => _pools.Any(pool => pool.Key.Trust != AuthorTrust.Local && pool.Value.Count >= GetCapacity(pool.Key));

    /// <summary>Creates an empty working set.</summary>
    /// <param name="self">This peer's id.</param>
    /// <param name="limits">The pool limits.</param>
    /// <param name="isTrusted">
    /// A predicate that returns whether an author is trusted, or null to treat all authors equally. The result for an author must not change.
    /// </param>
    public static TrajectoryState Empty(string self, TrajectoryLimits limits, Func<string, bool>? isTrusted = null) =>
        new(self, limits, isTrusted ?? (_ => false), ImmutableDictionary<Pool, ImmutableDictionary<string, StoredTrajectory>>.Empty);

    /// <summary>Returns the run with the given id, or null if that run is not held in memory.</summary>
    public StoredTrajectory? Find(string id) => _pools.Values.Select(pool => pool.GetValueOrDefault(id)).FirstOrDefault(run => run is not null);

    /// <summary>
    /// Adds a run. Returns the same instance if the run is already present, or if there is no room and the run ranks too low to replace another.
    /// </summary>
    public TrajectoryState Add(StoredTrajectory run) => AddRange([run]);

    /// <summary>Adds several runs with a single ranking pass. Returns the same instance if nothing changes.</summary>
    public TrajectoryState AddRange(IReadOnlyCollection<StoredTrajectory> runs)
    {
        var pools = _pools;
        foreach (var group in runs.GroupBy(GetPool))
        {
            var before = pools.GetValueOrDefault(group.Key) ?? ImmutableDictionary<string, StoredTrajectory>.Empty.WithComparers(StringComparer.Ordinal);
            var added = group.Where(run => !before.ContainsKey(run.Id)).DistinctBy(run => run.Id).ToList();
            var evicted = SelectRunsToEvict(group.Key, before, added);
            if (added.Any(run => !evicted.Contains(run.Id)))
            {
                pools = pools.SetItem(group.Key, before.AddRange(added.Select(run => KeyValuePair.Create(run.Id, run))).RemoveRange(evicted));
            }
        }

        return ReferenceEquals(pools, _pools) ? this : new TrajectoryState(_self, _limits, _isTrusted, pools);
    }

    /// <summary>
    /// Returns the ids of the runs to evict when runs are added. The result is the same as if the runs were added one at a time (see <see cref="FairShare"/>).
    /// </summary>
    private HashSet<string> SelectRunsToEvict(Pool key, ImmutableDictionary<string, StoredTrajectory> pool, List<StoredTrajectory> added)
    {
        var evicted = new HashSet<string>(StringComparer.Ordinal);
        if (added.Count == 0)
        {
            return evicted;
        }

        var all = pool.Values.Concat(added).ToList();
        var grown = added.Select(run => (run.Author, run.Goal)).ToHashSet();
        var goals = all.GroupBy(run => (run.Author, run.Goal));
        var overfull = goals.Where(goal => grown.Contains(goal.Key) && goal.Count() > _limits.MaxPerGoal);
        foreach (var goal in overfull)
        {
            var ranked = FairShare.Order(goal, StoredTrajectory.BestFirst, run => run.Shape);
            evicted.UnionWith(ranked.Skip(_limits.MaxPerGoal).Select(run => run.Id));
        }

        all.RemoveAll(run => evicted.Contains(run.Id));
        if (all.Count > GetCapacity(key))
        {
            evicted.UnionWith(
                FairShare
                    .Order(all, StoredTrajectory.BestFirst, run => run.Author, run => run.Goal, run => run.Shape)
                    .Skip(GetCapacity(key))
                    .Select(run => run.Id)
            );
        }

        return evicted;
    }

    private Pool GetPool(StoredTrajectory run) => new(GetTrust(run.Author), run.Pool, IsLarge: run.Size > _limits.MaxSmallEnvelopeBytes);

    private AuthorTrust GetTrust(string author)
    {
        if (author == _self)
        {
            return AuthorTrust.Local;
        }

        return _isTrusted(author) ? AuthorTrust.Trusted : AuthorTrust.Stranger;
    }

    private int GetCapacity(Pool pool) =>
        pool.Kind switch
        {
            RunPool.Runs => pool.IsLarge ? _limits.MaxLargeRuns : _limits.MaxRuns,
            RunPool.Failures => pool.IsLarge ? _limits.MaxLargeFailures : _limits.MaxFailures,
            _ => pool.IsLarge ? _limits.MaxLargeRepairs : _limits.MaxRepairs,
        };
}
