namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Storage limits for Agent Protocol threads.</summary>
internal static class ThreadLimits
{
    /// <summary>
    /// The maximum size of the file that stores one Agent Protocol thread, in bytes. The file holds the thread's metadata, client-written state and
    /// clients' answers. Runs are stored separately as tasks.
    /// </summary>
    public const int MaxThreadBytes = 256 * 1024;

    /// <summary>The number of a thread's recent runs that have a checkpoint in its history. Its state also includes the earlier runs.</summary>
    public const int MaxRuns = 200;

    /// <summary>
    /// The maximum number of deleted runs that are remembered in order to hide them from clients. Each run is a task, so the limit equals the number of tasks
    /// that a peer retains.
    /// </summary>
    public const int MaxDeletedRuns = 10_000;

    /// <summary>
    /// The maximum number of items that a store search without a query scans under a namespace prefix, newest first. A search that needs to scan more is
    /// rejected.
    /// </summary>
    public const int MaxScannedNotes = 10_000;
}
