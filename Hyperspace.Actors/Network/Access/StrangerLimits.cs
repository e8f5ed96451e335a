namespace Hyperspace.Actors.Network.Access;

/// <summary>
/// The limits that all strangers share. The disk quotas total 10 MB. A limit per identity would be ineffective, because identities are free.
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

    /// <summary>The maximum size of a stranger's request to a method that carries no content, or through which this peer offers nothing, in bytes.</summary>
    public const int MaxControlRequestBytes = 64 * 1024;

    /// <summary>Returns the number of execution slots that a caller may fill. Strangers get half, so that the rest stays free for trusted peers.</summary>
    public static int GetSlots(int capacity, bool isStranger) => isStranger ? (capacity + 1) / 2 : capacity;
}
