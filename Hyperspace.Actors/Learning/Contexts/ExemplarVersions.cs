using System.Collections.Immutable;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>Counts the outcomes of the runs that were given examples from one version of the example set.</summary>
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
/// The immutable state of an A/B test that checks whether new example runs (exemplars) improve results. A checkpoint is taken each time the number of examples
/// added by this peer doubles: at 10, 20, 40 and so on. Between checkpoints, every fourth run gets its examples from the previous version, called the stable
/// set. The other runs get theirs from the growing set, which includes the new examples. At the next checkpoint, the growing set becomes the stable set unless
/// its runs did worse. If they did worse, the new examples are excluded. This is the database-level curation of arXiv:2505.00234, with two sets instead of five
/// (ADR-0022).
/// </summary>
internal sealed record ExemplarVersions
{
    /// <summary>The number of local example runs at which the first version of the example set is saved.</summary>
    public const int FirstCheckpoint = 10;

    /// <summary>How often a run gets its examples from the last saved version instead of the current set. A value of 4 means every fourth run.</summary>
    public const int StableSetPeriod = 4;

    /// <summary>The minimum number of finished runs that must have used each version of the example set before the versions are compared.</summary>
    public const int MinRuns = 4;

    /// <summary>The maximum number of exemplars in a version, and the maximum number of excluded exemplars.</summary>
    public const int MaxExemplars = 512;

    private readonly ImmutableHashSet<string> _excludedIds = ImmutableHashSet.Create<string>(StringComparer.Ordinal);

    /// <summary>The initial state, with no exemplars and no checkpoints.</summary>
    public static ExemplarVersions Empty { get; } = new();

    /// <summary>
    /// The number of example runs that this peer has added, whether or not those runs were shown examples themselves. This is the "database size" in
    /// arXiv:2505.00234. Examples from other peers are not counted, so other peers cannot trigger a new version.
    /// </summary>
    public long LocalExemplarCount { get; init; }

    /// <summary>The version number of the example set, which increases at each checkpoint.</summary>
    public int Version { get; init; }

    /// <summary>The ids of the example runs in the last saved version.</summary>
    public ImmutableSortedSet<string> Stable { get; init; } = ImmutableSortedSet.Create<string>(StringComparer.Ordinal);

    /// <summary>The ids of the example runs that were excluded because results got worse after they were added, in order of exclusion.</summary>
    public ImmutableList<string> Excluded
    {
        get;
        init
        {
            field = value;
            _excludedIds = value.ToImmutableHashSet(StringComparer.Ordinal);
        }
    } = [];

    /// <summary>The outcomes of the runs that got their examples from <see cref="Stable"/> since the last checkpoint.</summary>
    public SegmentTally StableTally { get; init; }

    /// <summary>The outcomes of the runs since the last checkpoint that got their examples from the current set, which includes new examples.</summary>
    public SegmentTally GrowingTally { get; init; }

    /// <summary>The value of <see cref="LocalExemplarCount"/> at which the next checkpoint is taken.</summary>
    public long NextCheckpoint => (long)FirstCheckpoint << Math.Min(Version, 40);

    /// <summary>Returns true if the request with the given sequence number should get its examples from <see cref="Stable"/>.</summary>
    public bool UsesStable(long contextNumber) => !Stable.IsEmpty && contextNumber % StableSetPeriod == StableSetPeriod - 1;

    /// <summary>Returns true if an example run belongs to the specified set: either the last saved version or the current set.</summary>
    public bool Allows(string trajectoryId, bool stable) => stable ? Stable.Contains(trajectoryId) : !_excludedIds.Contains(trajectoryId);

    /// <summary>
    /// Records the outcome of a run that was given examples. The outcome is ignored if the examples were selected before the last checkpoint.
    /// </summary>
    public ExemplarVersions WithOutcome(int version, bool stable, bool success) =>
        version != Version ? this
        : stable ? this with { StableTally = StableTally.Add(success) }
        : this with { GrowingTally = GrowingTally.Add(success) };

    /// <summary>Updates the total number of exemplars that this peer has added. The total never decreases.</summary>
    public ExemplarVersions WithLocalCount(long localExemplarCount) =>
        localExemplarCount > LocalExemplarCount ? this with { LocalExemplarCount = localExemplarCount } : this;

    /// <summary>
    /// Starts a new version of the example set. The new examples are kept unless they made results worse. <paramref name="growing"/> lists the current
    /// examples, best first.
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
