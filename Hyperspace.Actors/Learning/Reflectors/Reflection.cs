using Hyperspace.Actors.Learning.Playbooks;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>The effect of a playbook lesson (bullet) on a run that used it. The values correspond to the tags in the ACE paper (arXiv:2510.04618).</summary>
internal enum BulletEffect
{
    /// <summary>The bullet had no effect on the run.</summary>
    Neutral,

    /// <summary>The bullet improved the run.</summary>
    Helpful,

    /// <summary>The bullet made the run worse.</summary>
    Harmful,
}

/// <summary>A rating of how one playbook lesson affected a run that used it.</summary>
internal sealed record BulletTag(string BulletId, BulletEffect Effect);

/// <summary>A one-sentence lesson that was drawn from a run.</summary>
/// <param name="Section">The playbook section for the insight.</param>
/// <param name="Text">The sentence, which must satisfy <see cref="PlaybookRules.IsValidText"/>.</param>
internal sealed record Insight(string Section, string Text);

/// <summary>The result of analyzing one run: a rating (tag) for each playbook lesson that the run used, and any new lessons (insights).</summary>
internal sealed record Reflection(IReadOnlyList<BulletTag> Tags, IReadOnlyList<Insight> Insights)
{
    /// <summary>A reflection with no tags and no insights.</summary>
    public static Reflection Empty { get; } = new([], []);

    /// <summary>Returns true if both analyses contain the same lesson ratings and the same new lessons, in the same order.</summary>
    public bool HasSameContent(Reflection other) => Tags.SequenceEqual(other.Tags) && Insights.SequenceEqual(other.Insights);
}
