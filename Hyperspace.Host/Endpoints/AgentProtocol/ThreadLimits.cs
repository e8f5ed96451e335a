namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Storage limits for Agent Protocol threads.</summary>
internal static class ThreadLimits
{
    /// <summary>The maximum number of stored threads. Above this limit, the least recently updated thread is evicted.</summary>
    public const int MaxThreads = 1_000;

    /// <summary>
    /// The maximum size of a thread's file, in bytes. The file holds the thread's metadata and the state that clients wrote. Runs are stored separately as
    /// tasks.
    /// </summary>
    public const int MaxThreadBytes = 256 * 1024;

    /// <summary>The maximum number of recent runs that a thread's state is computed from.</summary>
    public const int MaxRuns = 200;

    /// <summary>
    /// The maximum number of deleted runs whose ids are remembered in order to hide those runs from clients. This equals the number of tasks that a peer
    /// retains.
    /// </summary>
    public const int MaxDeletedRuns = 10_000;

    /// <summary>
    /// The maximum number of notes that are scanned when a client searches the store without a query. Only this peer's newest notes are scanned.
    /// </summary>
    public const int MaxScannedNotes = 10_000;
}
