namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>How much is kept of the threads of Agent Protocol clients.</summary>
internal static class ThreadLimits
{
    /// <summary>Threads: beyond them the one that nothing has happened in for longest is forgotten.</summary>
    public const int Threads = 1_000;

    /// <summary>Largest file of a thread: its metadata, and what a client has written into its state. Runs are kept as tasks.</summary>
    public const int ThreadBytes = 256 * 1024;

    /// <summary>Runs of a thread that its state is made of: its newest.</summary>
    public const int Runs = 200;

    /// <summary>Deleted runs that are remembered, so that they are not shown; as many as tasks are remembered.</summary>
    public const int DeletedRuns = 10_000;

    /// <summary>Own notes that a search for items of the store without a question looks through: the newest.</summary>
    public const int StoreNotes = 10_000;
}
