namespace Hyperspace.Actors.Learning.Delivery.Retrieval;

/// <summary>The limits of <c>learning.recall</c>.</summary>
public static class RecallLimits
{
    /// <summary>
    /// The maximum number of lessons that are scored for one query. The same limit applies to the lessons that are added for the requested tools.
    /// </summary>
    public const int MaxLessons = 128;

    /// <summary>The maximum number of notes that are scored for one query. The same limit applies separately to runs.</summary>
    public const int MaxCandidates = 32;

    /// <summary>The maximum number of runs in a result.</summary>
    public const int MaxRuns = 3;

    /// <summary>The maximum number of matching lessons in a result. The same limit applies separately to notes.</summary>
    public const int MaxRecalledLessons = 5;

    /// <summary>The maximum number of lessons for a prompt or a failure.</summary>
    public const int MaxHookLessons = 3;

    /// <summary>The maximum number of steps of a returned run. The last steps are returned.</summary>
    public const int MaxRunSteps = 24;

    /// <summary>The maximum length of each value of a returned run, in characters.</summary>
    public const int MaxRunValueLength = 400;

    /// <summary>The maximum length of a passage of a long note, in characters.</summary>
    public const int MaxPassageLength = 600;
}
