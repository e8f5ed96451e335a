namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>Limits of the counts that decide which lessons from feedback agents receive.</summary>
public static class CheckLimits
{
    /// <summary>The number of a lesson's latest runs that decide. It is active while most of them support it, so five contrary runs end it.</summary>
    public const int RecentRuns = 9;

    /// <summary>The maximum number of those runs from one member, if at least two other members have counted runs.</summary>
    public const int MaxRunsPerMember = 3;

    /// <summary>The maximum size of one peer's counts for a task type, in bytes: over 2,000 lessons. The least recently used become candidates.</summary>
    public const int MaxRecordBytes = 480 * 1024;

    /// <summary>The maximum number of one peer's inactive lessons from feedback per task type. The oldest are deleted, retired ones first.</summary>
    public const int MaxInactiveLessons = 256;

    /// <summary>The time by which a member's latest run may precede a lesson's latest run. An older count no longer outweighs another member.</summary>
    public static readonly TimeSpan MaxSilence = TimeSpan.FromDays(30);
}
