using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Common;

/// <summary>The size, concurrency and time limits of tasks.</summary>
internal static class TaskLimits
{
    /// <summary>The maximum number of steps in a task and all its subtasks. Each peer counts the subtasks that it starts.</summary>
    public const int MaxSteps = TaskLineage.MaxTreeSteps;

    /// <summary>The maximum nesting depth of subtasks.</summary>
    public const int MaxDepth = 4;

    /// <summary>The number of failed attempts after which a step is no longer retried.</summary>
    public const int MaxTries = 3;

    /// <summary>The maximum size of a task's input or of an answer, in UTF-8 bytes.</summary>
    public const int MaxInputBytes = 1024 * 1024;

    /// <summary>
    /// The multiple of the usual price above which a worker gets a step only if the step's own budget covers it. A trusted worker also gets it if the session
    /// could pay that price to every waiting step.
    /// </summary>
    public const int MaxPriceRatio = 4;

    /// <summary>The multiple of the usual price above which an unrated stranger gets only <see cref="UnprovenShare"/>.</summary>
    public const int MaxUnratedPriceRatio = 2;

    /// <summary>The part of the steps that all unrated strangers get beside a well-rated worker.</summary>
    public const double UnprovenShare = 0.1;

    /// <summary>The part of the steps that all workers with clearly lower ratings get.</summary>
    public const double LaggingShare = 0.02;

    /// <summary>The maximum size of a plan, in UTF-8 bytes.</summary>
    public const int MaxPlanBytes = 4 * 1024 * 1024;

    /// <summary>
    /// The maximum total size of the outputs and files of a task's steps, in bytes of JSON. A snapshot of the task then fits in one message between processes.
    /// </summary>
    public const int MaxTotalOutputBytes = 16 * 1024 * 1024;

    /// <summary>The maximum number of questions that a worker can ask in one attempt at a step.</summary>
    public const int MaxQuestions = 32;

    /// <summary>The maximum number of handlers that can share one task through its idempotency key, and still cancel it with their own.</summary>
    public const int MaxHandlers = 64;

    /// <summary>The number of characters of the newest tasks with a question that a worker's peer caches, for answers in direct tool calls.</summary>
    public const int MaxAskedLength = 8 * 1024 * 1024;

    /// <summary>The number of settled tasks that move together from memory to the table that lists them until their deletion.</summary>
    public const int ArchiveBatch = 128;

    /// <summary>The maximum number of tasks of one type that local agents handle concurrently, including those that await subtasks.</summary>
    public const int MaxConcurrentWork = 1_024;

    /// <summary>The number of round trips without a response to a heartbeat after which a worker counts as lost.</summary>
    public const int HeartbeatRoundTrips = 5;

    /// <summary>The maximum number of offers that a caller publishes for one task type within <see cref="OfferWindow"/>.</summary>
    public const int MaxOffersSent = 4;

    /// <summary>The number of received offers after which a worker unsubscribes from all task topics for the rest of <see cref="OfferBudgetWindow"/>.</summary>
    public const int MaxOffersReceived = 60;

    /// <summary>The time window for <see cref="MaxOffersSent"/>.</summary>
    public static readonly TimeSpan OfferWindow = TimeSpan.FromMinutes(10);

    /// <summary>The time window for <see cref="MaxOffersReceived"/>.</summary>
    public static readonly TimeSpan OfferBudgetWindow = TimeSpan.FromHours(6);

    /// <summary>The time for which the slower of a step's two workers can still answer and be paid. It is then stopped, and refunds its price.</summary>
    public static readonly TimeSpan SlowerCallGracePeriod = TimeSpan.FromMinutes(5);

    /// <summary>The minimum timeout of a heartbeat.</summary>
    public static readonly TimeSpan MinHeartbeatTimeout = TimeSpan.FromSeconds(1.5);

    /// <summary>
    /// The minimum timeout of a heartbeat to a worker on the same machine or local network. A slow response there usually means that the worker is busy,
    /// not lost.
    /// </summary>
    public static readonly TimeSpan MinLocalHeartbeatTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The maximum timeout of a heartbeat.</summary>
    public static readonly TimeSpan MaxHeartbeatTimeout = TimeSpan.FromSeconds(60);

    /// <summary>How long a task waits after its deadline for the late results or the refunds of its running steps.</summary>
    public static readonly TimeSpan DeadlineGracePeriod = TimeSpan.FromSeconds(15);

    /// <summary>How long a step of a task without a deadline can go without progress, while it runs or while it waits for a worker.</summary>
    public static readonly TimeSpan StandstillTimeout = QueueLimits.StandstillTimeout;

    /// <summary>The maximum duration of a task, including the time for which it waits for answers and approvals.</summary>
    public static readonly TimeSpan MaxTaskDuration = TaskRequest.MaxTimeout;
}
