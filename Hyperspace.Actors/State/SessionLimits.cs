namespace Hyperspace.Actors.State;

/// <summary>The size limits of a session. Byte counts refer to UTF-8.</summary>
internal static class SessionLimits
{
    /// <summary>
    /// The maximum length, in characters, of an operation name. The limit also applies to the ids of sessions, agents, reservations and channels.
    /// </summary>
    public const int MaxNameLength = 256;

    /// <summary>The maximum size of a session's context text, in bytes. The same limit applies to the session's final result.</summary>
    public const int MaxContextBytes = 64 * 1024;

    /// <summary>The maximum number of steps in a session's trace. Older steps are dropped, and still count in the totals.</summary>
    public const int MaxSteps = Contracts.State.TraceContent.MaxSteps;

    /// <summary>The number of tools, payees and tasks for which a session keeps separate total costs. Further ones share a total.</summary>
    public const int MaxTotals = 10_000;

    /// <summary>The number of its newest idempotency keys that a session always remembers, so that a retry is not charged again.</summary>
    public const int MinRememberedIds = 1_000_000;

    /// <summary>The time for which a session remembers an idempotency key, however many keys follow.</summary>
    public static readonly TimeSpan MinIdRetention = TimeSpan.FromDays(1);

    /// <summary>The number of adapters and recorded runs whose totals a session remembers. If a forgotten one reports again, its total counts twice.</summary>
    public const int MaxMeters = 10_000;

    /// <summary>The maximum number of calls and payments that a session can have in flight.</summary>
    public const int MaxOpenReservations = 8192;

    /// <summary>The maximum number of a session's tasks that run or wait. It exceeds the queue's limit, so that the queue decides.</summary>
    public const int MaxOpenTasks = 131_072;

    /// <summary>The number of settled tasks whose accounts a session still finds. The tasks and the session's trace keep the costs of all.</summary>
    public const int MaxClosedAccounts = 256;

    /// <summary>The number of reasons by which a session groups its failed tasks. Further reasons are grouped by their error code.</summary>
    public const int MaxFailureGroups = 20;

    /// <summary>The maximum length of the reason of a group of failed tasks, in characters.</summary>
    public const int MaxFailureReasonLength = 400;

    /// <summary>The number of its newest tasks whose long inputs and outputs a trace shows. For older ones, it refers to the task.</summary>
    public const int MaxTasksWithText = 100;

    /// <summary>The number of a worker's finished tasks whose sessions it can still name, although its handler did not use them.</summary>
    public const int MaxUnusedSessions = 4096;

    /// <summary>The maximum number of bytes of an operation's kind or name that are stored in the session's trace.</summary>
    public const int MaxStepNameBytes = 256;

    /// <summary>The maximum number of bytes of an operation's input or output that are stored in the session's trace.</summary>
    public const int MaxStepTextBytes = Contracts.State.TraceContent.MaxStepTextBytes;

    /// <summary>The maximum number of bytes of an operation's error message that are stored in the session's trace.</summary>
    public const int MaxErrorBytes = 2 * 1024;

    /// <summary>
    /// The maximum total size of the inputs and outputs in a session's trace, in bytes. The oldest text is replaced with a notice, so that the session
    /// fits in one message between processes.
    /// </summary>
    public const int MaxTraceTextBytes = 4 * 1024 * 1024;

    /// <summary>The maximum size of one result that is cached for idempotent retries, in bytes.</summary>
    public const int MaxCachedResultBytes = 256 * 1024;

    /// <summary>The maximum total size of a session's cached results, in bytes. The oldest results are evicted first.</summary>
    public const int MaxResultCacheBytes = 2 * 1024 * 1024;

    /// <summary>The maximum number of callers that can wait for in-flight operations at the same time.</summary>
    public const int MaxWaiters = MaxOpenReservations;
}
