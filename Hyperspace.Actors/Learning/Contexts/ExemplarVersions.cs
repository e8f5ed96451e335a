using System.Collections.Immutable;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>The outcomes of the contexts that were issued from one set of exemplars.</summary>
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
/// The immutable version state of the exemplar set. A checkpoint is taken each time the number of exemplars added by this peer doubles: at 10, 20, 40 and so
/// on. Between checkpoints, every fourth context is issued from the stable set (the previous version) and the rest from the growing set. At the next checkpoint
/// the growing set becomes the stable set, unless its runs did worse, in which case its new exemplars are excluded. This is the database-level curation of
/// arXiv:2505.00234, with two sets instead of five (ADR-0022).
/// </summary>
internal sealed record ExemplarVersions
{
    /// <summary>The number of local exemplars at which the first checkpoint is taken.</summary>
    public const int FirstCheckpoint = 10;

    /// <summary>The period at which the stable set is used: one context in this many.</summary>
    public const int StableSetPeriod = 4;

    /// <summary>The minimum number of finished runs that each set needs before the sets are compared.</summary>
    public const int MinRuns = 4;

    /// <summary>The maximum number of exemplars in a version, and the maximum number of excluded exemplars.</summary>
    public const int MaxExemplars = 512;

    private readonly ImmutableHashSet<string> _excludedIds = ImmutableHashSet.Create<string>(StringComparer.Ordinal);

    /// <summary>The initial state, with no exemplars and no checkpoints.</summary>
    public static ExemplarVersions Empty { get; } = new();

    /// <summary>
    /// The number of exemplars that this peer has added, with or without a context (the database size in the paper). Exemplars from other peers are not
    /// counted, so other peers cannot trigger a checkpoint.
    /// </summary>
    public long LocalExemplarCount { get; init; }

    /// <summary>The number of checkpoints taken so far.</summary>
    public int Version { get; init; }

    /// <summary>The trajectory ids in the stable set.</summary>
    public ImmutableSortedSet<string> Stable { get; init; } = ImmutableSortedSet.Create<string>(StringComparer.Ordinal);

    /// <summary>The trajectory ids that were excluded because they performed worse, in order of exclusion.</summary>
    public ImmutableList<string> Excluded
    {
        get;
        init
        {
            field = value;
            _excludedIds = value.ToImmutableHashSet(StringComparer.Ordinal);
        }
    } = [];

    /// <summary>The outcomes, since the last checkpoint, of runs whose contexts came from <see cref="Stable"/>.</summary>
    public SegmentTally StableTally { get; init; }

    /// <summary>The outcomes, since the last checkpoint, of runs whose contexts came from the growing set.</summary>
    public SegmentTally GrowingTally { get; init; }

    /// <summary>The value of <see cref="LocalExemplarCount"/> at which the next checkpoint is taken.</summary>
    public long NextCheckpoint => (long)FirstCheckpoint << Math.Min(Version, 40);

    /// <summary>Returns true if the context with the given sequence number is issued from <see cref="Stable"/>.</summary>
    public bool UsesStable(long contextNumber) => !Stable.IsEmpty && contextNumber % StableSetPeriod == StableSetPeriod - 1;

    /// <summary>Returns true if the exemplar can be shown in a context from the stable or the growing set.</summary>
    public bool Allows(string trajectoryId, bool stable) => stable ? Stable.Contains(trajectoryId) : !_excludedIds.Contains(trajectoryId);

    /// <summary>Records the outcome of a context's run. Contexts issued before the last checkpoint are ignored.</summary>
    public ExemplarVersions WithOutcome(int version, bool stable, bool success) =>
        version != Version ? this
        : stable ? this with { StableTally = StableTally.Add(success) }
        : this with { GrowingTally = GrowingTally.Add(success) };

    /// <summary>Updates the total number of exemplars that this peer has added. The total never decreases.</summary>
    public ExemplarVersions WithLocalCount(long localExemplarCount) =>
        localExemplarCount > LocalExemplarCount ? this with { LocalExemplarCount = localExemplarCount } : this;

    /// <summary>Takes a checkpoint. <paramref name="growing"/> is the growing set, best first.</summary>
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
