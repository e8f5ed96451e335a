using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>One author's counts of how often a playbook lesson was helpful, harmful or neutral.</summary>
internal readonly record struct BulletEvidence(ulong Helpful, ulong Harmful, ulong Neutral)
{
    /// <summary>The sum of the three counters.</summary>
    public ulong Total => Helpful + Harmful + Neutral;

    /// <summary>Reads the counters from a bullet record.</summary>
    public static BulletEvidence From(BulletCount count) => new(count.Helpful, count.Harmful, count.Neutral);

    /// <summary>Reads the rating counts that a playbook lesson had when it was pruned.</summary>
    public static BulletEvidence From(EvidenceSeen seen) => new(seen.Helpful, seen.Harmful, seen.Neutral);

    /// <summary>Converts the counts to the form that is recorded when a lesson is pruned.</summary>
    public EvidenceSeen ToSeen(string author) =>
        new()
        {
            Author = author,
            Helpful = Helpful,
            Harmful = Harmful,
            Neutral = Neutral,
        };

    /// <summary>Adds the counters of <paramref name="other"/>.</summary>
    public BulletEvidence Plus(BulletEvidence other) => new(Helpful + other.Helpful, Harmful + other.Harmful, Neutral + other.Neutral);

    /// <summary>Subtracts <paramref name="seen"/> from each counter, stopping at zero.</summary>
    public BulletEvidence Subtract(BulletEvidence seen) =>
        new(Subtract(Helpful, seen.Helpful), Subtract(Harmful, seen.Harmful), Subtract(Neutral, seen.Neutral));

    /// <summary>Returns the element-wise maximum of the counters.</summary>
    public BulletEvidence Max(BulletEvidence other) =>
        new(Math.Max(Helpful, other.Helpful), Math.Max(Harmful, other.Harmful), Math.Max(Neutral, other.Neutral));

    /// <summary>Caps each count at <paramref name="cap"/>.</summary>
    public BulletEvidence CappedAt(ulong cap) => new(Math.Min(Helpful, cap), Math.Min(Harmful, cap), Math.Min(Neutral, cap));

    private static ulong Subtract(ulong count, ulong seen) => count > seen ? count - seen : 0;
}

/// <summary>
/// The total counts of how often one playbook lesson was helpful, harmful or neutral, with each author weighted by trust. The counts are stored as integers, in
/// units of 1/1000, so that the sum does not depend on the order of addition.
/// </summary>
internal readonly record struct WeightedEvidence(ulong Helpful, ulong Harmful, ulong Neutral)
{
    /// <summary>The weight of one outcome from a fully trusted author.</summary>
    public const ulong Unit = 1_000;

    /// <summary>Whether any trusted author has rated the playbook lesson as helpful or harmful.</summary>
    public bool IsProven => Helpful + Harmful > 0;

    /// <summary>
    /// The lesson's score from 0 to 1: the share of helpful ratings among those that are either helpful or harmful. One helpful and one harmful rating are
    /// added as a prior, so an unrated lesson scores 0.5.
    /// </summary>
    public double Score => (double)(Helpful + Unit) / (Helpful + Harmful + (2 * Unit));

    /// <summary>Adds one author's ratings of a lesson, scaled by a weight.</summary>
    public WeightedEvidence Plus(BulletEvidence evidence, ulong weight) =>
        new(Helpful + (evidence.Helpful * weight), Harmful + (evidence.Harmful * weight), Neutral + (evidence.Neutral * weight));
}
