namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>The limits of the <see cref="LessonCatalog"/>.</summary>
public static class CatalogLimits
{
    /// <summary>The maximum number of strangers' lessons and votes per task type.</summary>
    public const int MaxPublicRecords = 2_048;

    /// <summary>The maximum size of strangers' lessons and votes for all task types together, in bytes.</summary>
    public const int MaxPublicBytes = 8 * 1024 * 1024;

    /// <summary>The maximum number of lessons that a peer derives from the errors of one task type, including replaced ones.</summary>
    public const int MaxLessonsFromErrors = 1_024;

    /// <summary>The maximum time that a new lesson waits for a member's confirmation before it is reported as waiting.</summary>
    public static readonly TimeSpan MaxConfirmationWait = TimeSpan.FromSeconds(2);

    /// <summary>The maximum number of runs per task type in the catalog.</summary>
    public const int MaxRunsPerTaskType = 256;

    /// <summary>The maximum length of the searchable part of a run's input, in UTF-8 bytes.</summary>
    public const int MaxRunTextBytes = 2_048;

    /// <summary>The maximum time for which loading runs delays reads of the catalog.</summary>
    public static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);

    /// <summary>The maximum number of public playbooks to which a peer subscribes.</summary>
    public const int MaxSubscriptions = 64;
}
