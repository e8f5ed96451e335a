namespace Hyperspace.Actors.Learning.Catalog;

/// <summary>The limits of the <see cref="LessonCatalog"/>.</summary>
public static class CatalogLimits
{
    /// <summary>The maximum number of lessons and runs in the catalog. Above this limit, the task types with the oldest entries are omitted.</summary>
    public const int MaxEntries = 250_000;

    /// <summary>The maximum number of runs per task type in the catalog.</summary>
    public const int MaxRunsPerTaskType = 256;

    /// <summary>The maximum length of the searchable part of a run's input, in UTF-8 bytes.</summary>
    public const int MaxRunTextBytes = 2_048;

    /// <summary>The maximum time for which a pending update delays reads of the catalog.</summary>
    public static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);
}
