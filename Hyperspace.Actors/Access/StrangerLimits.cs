namespace Hyperspace.Actors.Access;

/// <summary>
/// The default disk quotas that all strangers share, 10 MB in total. A quota per identity would be ineffective, because anyone can create identities for
/// free.
/// </summary>
public static class StrangerLimits
{
    /// <summary>The maximum size of strangers' notes, in bytes.</summary>
    public const long MaxNoteBytes = 5_000_000;

    /// <summary>The maximum size of strangers' runs, outlines and lessons across all task types, in bytes.</summary>
    public const long MaxLearningBytes = 2_500_000;

    /// <summary>The maximum size of strangers' votes, outcome sums and capability records, in bytes.</summary>
    public const long MaxMatrixBytes = 1_500_000;

    /// <summary>The maximum size of strangers' ratings and settlements, in bytes.</summary>
    public const long MaxRatingBytes = 1_000_000;
}
