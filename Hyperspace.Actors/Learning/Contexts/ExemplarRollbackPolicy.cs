using System.Collections.Immutable;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>Counts how often agents succeeded after being shown one particular version of the set of example runs.</summary>
/// <param name="Runs">The number of finished runs.</param>
/// <param name="Successes">The number of those runs that succeeded.</param>
internal readonly record struct SegmentTally(long Runs, long Successes)
{
    /// <summary>Returns the tally with one more run.</summary>
    public SegmentTally Add(bool success) => new(Runs + 1, Successes + (success ? 1 : 0));

    /// <summary>Returns true if the success rate of these runs is lower than in the other tally. Uses integer arithmetic.</summary>
    public bool IsWorseThan(SegmentTally other) => Successes * other.Runs < other.Successes * Runs;
}

/// <summary>
/// The immutable state of an A/B test that checks whether new example runs (exemplars) improve results. The test compares two sets. The stable set is the last
/// saved version, and the growing set also includes the examples added since. One in four runs gets its examples from the stable set, and the rest get theirs
/// from the growing set. The sets are compared at a checkpoint each time the number of local examples doubles: at 10, 20, 40 and so on. If the growing set
/// produced worse results, the new examples are excluded. Otherwise, the growing set becomes the new stable set. This is the "database-level curation" of
/// arXiv:2505.00234, with two sets instead of five (ADR-0022).
/// </summary>
internal sealed record ExemplarRollbackPolicy
{
    /// <summary>The number of local example runs that must exist before the set of examples is saved for the first time.</summary>
    public const int FirstCheckpoint = 10;

    /// <summary>
    /// How often an agent is shown the last saved set of example runs instead of the current set. This allows the results of the two sets to be compared. A
    /// value of 4 means once in every four runs.
    /// </summary>
    public const int StableSetPeriod = 4;

    /// <summary>
    /// The minimum sample size for comparing the saved set of example runs with the current set. Each set must have been used by this many finished runs.
    /// </summary>
    public const int MinRuns = 4;

    /// <summary>The maximum number of example runs in a saved version of the set. The same limit applies to the list of excluded examples.</summary>
    public const int MaxExemplars = 512;

    private readonly ImmutableHashSet<string> _excludedIds = ImmutableHashSet.Create<string>(StringComparer.Ordinal);

    /// <summary>The initial state, with no example runs and no saved versions.</summary>
    public static ExemplarRollbackPolicy Empty { get; } = new();

    /// <summary>
    /// The number of this peer's own runs that have qualified as examples. The paper arXiv:2505.00234 calls this the "database size". A run counts whether or
    /// not its agent was given any examples. Only local runs count, because this number determines when a new version of the example set is saved. Other peers
    /// therefore cannot trigger a save.
    /// </summary>
    public long LocalExemplarCount { get; init; }

    /// <summary>The version number of the set of example runs, which increases each time a new version is saved.</summary>
    public int Version { get; init; }

    /// <summary>The ids of the example runs in the last saved version.</summary>
    public ImmutableSortedSet<string> Stable { get; init; } = ImmutableSortedSet.Create<string>(StringComparer.Ordinal);

    /// <summary>
    /// The ids of the example runs that are no longer used because they made results worse. The ids are in the order in which the runs were excluded.
    /// </summary>
    public ImmutableList<string> Excluded
    {
        get;
        init
        {
            field = value;
            _excludedIds = value.ToImmutableHashSet(StringComparer.Ordinal);
        }
    } = [];

    /// <summary>
    /// The outcomes of the runs in which the agent was shown the last saved set of examples (<see cref="Stable"/>). Only runs since that set was saved are
    /// counted.
    /// </summary>
    public SegmentTally StableTally { get; init; }

    /// <summary>
    /// The outcomes of the runs whose agents were shown the current set of examples, including newly added examples. The count restarts whenever a version of
    /// the set is saved.
    /// </summary>
    public SegmentTally GrowingTally { get; init; }

    /// <summary>The number of local example runs (<see cref="LocalExemplarCount"/>) at which the set of examples is next saved.</summary>
    public long NextCheckpoint => (long)FirstCheckpoint << Math.Min(Version, 40);

    /// <summary>
    /// Returns true if the request with the given sequence number should get the last saved version of the examples (<see cref="Stable"/>) instead of the
    /// current set.
    /// </summary>
    public bool UsesStable(long contextNumber) => !Stable.IsEmpty && contextNumber % StableSetPeriod == StableSetPeriod - 1;

    /// <summary>Returns true if an example run belongs to the selected set of examples. That set is either the last saved one or the current one.</summary>
    public bool Allows(string trajectoryId, bool stable) => stable ? Stable.Contains(trajectoryId) : !_excludedIds.Contains(trajectoryId);

    /// <summary>
    /// Records whether a run succeeded after the agent was shown example runs. The result is ignored if those examples came from an outdated version of the
    /// example set.
    /// </summary>
    public ExemplarRollbackPolicy WithOutcome(int version, bool stable, bool success) =>
        version != Version ? this
        : stable ? this with { StableTally = StableTally.Add(success) }
        : this with { GrowingTally = GrowingTally.Add(success) };

    /// <summary>Updates the total number of example runs that this peer has added. The total never decreases.</summary>
    public ExemplarRollbackPolicy WithLocalCount(long localExemplarCount) =>
        localExemplarCount > LocalExemplarCount ? this with { LocalExemplarCount = localExemplarCount } : this;

    /// <summary>
    /// Saves a new version of the set of example runs. Examples added since the previous version are kept unless agents succeeded less often with them. Pass
    /// the current examples in <paramref name="growing"/>, best first.
    /// </summary>
    public ExemplarRollbackPolicy Checkpoint(IEnumerable<string> growing)
    {
        var grown = growing.Where(id => Allows(id, stable: false)).Take(MaxExemplars).ToList();
        var worse = StableTally.Runs >= MinRuns && GrowingTally.Runs >= MinRuns && GrowingTally.IsWorseThan(StableTally);
        var excluded = worse ? Excluded.AddRange(grown.Where(id => !Stable.Contains(id))) : Excluded;
        return this with
        {
            Version = Version + 1,
            Stable = worse ? Stable : [.. grown],
            Excluded = excluded.Count > MaxExemplars ? excluded.RemoveRange(0, excluded.Count - MaxExemplars) : excluded,
            StableTally = default,
            GrowingTally = default,
        };
    }
}
