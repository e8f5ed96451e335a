using System.Collections.Immutable;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>Counts how often agents succeeded when they were given examples from one particular version of the set of example runs.</summary>
/// <param name="Runs">The number of finished runs.</param>
/// <param name="Successes">The number of those runs that succeeded.</param>
internal readonly record struct SegmentTally(long Runs, long Successes)
{
    /// <summary>Returns the tally with one more run.</summary>
    public SegmentTally Add(bool success) => new(Runs + 1, Successes + (success ? 1 : 0));

    /// <summary>Returns true if this tally has a lower success rate than the other. Uses integer arithmetic.</summary>
    public bool IsWorseThan(SegmentTally other) => Successes * other.Runs < other.Successes * Runs;
}

/// <summary>
/// The immutable state of an A/B test that checks whether new example runs (exemplars) improve results. The test compares two sets. The stable set is the last
/// saved version, and the growing set also includes the examples added since. One in four runs gets its examples from the stable set, and the rest get theirs
/// from the growing set. The sets are compared at a checkpoint each time the number of local examples doubles: at 10, 20, 40 and so on. If the growing set
/// produced worse results, the new examples are excluded. Otherwise, the growing set becomes the new stable set. This is the "database-level curation" of
/// arXiv:2505.00234, with two sets instead of five (ADR-0022).
/// </summary>
internal sealed record ExemplarVersions
{
    /// <summary>The number of local example runs that must exist before the set of examples is saved for the first time.</summary>
    public const int FirstCheckpoint = 10;

    /// <summary>
    /// How often an agent is given the last saved version of the example runs instead of the current ones, so that the two can be compared. A value of 4 means
    /// every fourth run.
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
    public static ExemplarVersions Empty { get; } = new();

    /// <summary>
    /// The number of this peer's own runs that have qualified as examples. The paper arXiv:2505.00234 calls this the "database size". A run counts whether or
    /// not its agent was given any examples. Runs from other peers are not counted, so other peers cannot cause a new version of the set of examples to be
    /// saved.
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
    /// The outcomes of the runs that were given the last saved version of the examples (<see cref="Stable"/>). Only runs since that version was saved are
    /// counted.
    /// </summary>
    public SegmentTally StableTally { get; init; }

    /// <summary>
    /// The outcomes of the runs that were given the current set of examples, including newly added ones. Only runs since the last version was saved are
    /// counted.
    /// </summary>
    public SegmentTally GrowingTally { get; init; }

    /// <summary>The value that <see cref="LocalExemplarCount"/> must reach before the next version of the set of examples is saved.</summary>
    public long NextCheckpoint => (long)FirstCheckpoint << Math.Min(Version, 40);

    /// <summary>
    /// Returns true if the request with the given sequence number should get the last saved version of the examples (<see cref="Stable"/>) instead of the
    /// current set.
    /// </summary>
    public bool UsesStable(long contextNumber) => !Stable.IsEmpty && contextNumber % StableSetPeriod == StableSetPeriod - 1;

    /// <summary>Returns true if an example run belongs to the specified set: either the last saved version or the current set.</summary>
    public bool Allows(string trajectoryId, bool stable) => stable ? Stable.Contains(trajectoryId) : !_excludedIds.Contains(trajectoryId);

    /// <summary>
    /// Records the outcome of a run that was given examples. The outcome is ignored if a new version of the set of examples has been saved since those examples
    /// were selected.
    /// </summary>
    public ExemplarVersions WithOutcome(int version, bool stable, bool success) =>
        version != Version ? this
        : stable ? this with { StableTally = StableTally.Add(success) }
        : this with { GrowingTally = GrowingTally.Add(success) };

    /// <summary>Updates the total number of example runs that this peer has added. The total never decreases.</summary>
    public ExemplarVersions WithLocalCount(long localExemplarCount) =>
        localExemplarCount > LocalExemplarCount ? this with { LocalExemplarCount = localExemplarCount } : this;

    /// <summary>
    /// Saves a new version of the set of example runs. Examples added since the previous version are kept unless they made results worse.
    /// <paramref name="growing"/> lists the current examples, best first.
    /// </summary>
    public ExemplarVersions Checkpoint(IEnumerable<string> growing)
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
