namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>Limits of the checks that decide which lessons from feedback agents receive.</summary>
public static class CheckLimits
{
    /// <summary>The token budget for a task type's active lessons from feedback.</summary>
    public const int PlaybookTokens = 2_000;

    /// <summary>The number of accepted runs on which a candidate must be checked, so that harm can show.</summary>
    public const int MinAcceptedRuns = 20;

    /// <summary>The number of runs after which a candidate that has not passed is retired.</summary>
    public const int MaxCheckedRuns = 4_000;

    /// <summary>The maximum number of changed runs that one peer lists for a lesson. The latest are kept.</summary>
    public const int MaxChangedRuns = 128;

    /// <summary>The maximum number of lessons in one peer's checks of a task type.</summary>
    public const int MaxCheckedLessons = 512;

    /// <summary>The maximum number of one peer's inactive lessons from feedback per task type. The oldest are deleted, retired ones first.</summary>
    public const int MaxInactiveLessons = 96;
}
