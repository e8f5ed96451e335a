namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Storage limits for Agent Protocol threads.</summary>
internal static class ThreadLimits
{
    /// <summary>The maximum number of stored threads. Above this limit, the least recently updated thread is evicted.</summary>
    public const int MaxThreads = 1_000;

    /// <summary>The maximum size of a thread's file in bytes, covering its metadata and client-written state. Runs are stored separately as tasks.</summary>
    public const int MaxThreadBytes = 256 * 1024;

    /// <summary>The maximum number of recent runs that a thread's state is computed from.</summary>
    public const int MaxRuns = 200;

    /// <summary>The maximum number of deleted run ids that are retained to keep those runs hidden. Equal to the number of retained tasks.</summary>
    public const int MaxDeletedRuns = 10_000;

    /// <summary>The maximum number of this peer's newest notes that a store search without a query scans.</summary>
    public const int MaxScannedNotes = 10_000;
}
