namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>Limits on the work that waits for a slot of a tool, a worker or a model.</summary>
internal static class QueueLimits
{
    /// <summary>The maximum number of calls, steps and model requests that wait at this peer. Further work fails with RATE_LIMITED.</summary>
    public const int MaxWaiting = 65_536;

    /// <summary>The maximum number of this peer's calls that run at one other peer. Further calls wait.</summary>
    public const int MaxCallsPerProvider = 128;

    /// <summary>The maximum number of this peer's calls that run on one of its own programs. Further calls wait.</summary>
    public const int MaxLocalCalls = 256;

    /// <summary>The further calls per provider for each level of subtasks, so that tasks never block the subtasks that they await.</summary>
    public const int CallsPerSubtaskLevel = 16;

    /// <summary>The maximum number of slot requests that this peer keeps open for one tool, worker or model.</summary>
    public const int MaxSlotRequests = 16;

    /// <summary>The maximum number of slot requests and HTTP buyers that wait for one backend. Strangers can fill half of them.</summary>
    public const int MaxQueuedPerBackend = 512;

    /// <summary>The maximum number of idle tools, workers and models whose number of slots this peer remembers.</summary>
    public const int MaxRememberedTargets = 4096;

    /// <summary>The maximum number of failed steps whose inputs this peer recognizes when they are retried.</summary>
    public const int MaxRememberedItems = 4096;

    /// <summary>The number of consecutive failures after which a caller pauses a tool or worker. It exceeds the attempts of one bad step.</summary>
    public const int FailuresBeforePause = 4;

    /// <summary>The multiple of the duration of a job's slowest answers after which a stranger's step is late.</summary>
    public const int LateRatio = 3;

    /// <summary>The number of consecutive refunded calls to a tool after which a provider pauses their caller.</summary>
    public const int RefundsBeforePause = 20;

    /// <summary>The number of refunded calls to a tool that all strangers together can cause before <see cref="StrangerRefundInterval"/> applies.</summary>
    public const int StrangerRefundBurst = 100;

    /// <summary>The maximum number of callers, counted for each tool, whose failures a provider remembers.</summary>
    public const int MaxRememberedCallers = 4096;

    /// <summary>The share of a backend's time that all strangers together can hold with grants that they do not use.</summary>
    public const double MaxUnusedGrantShare = 0.1;

    /// <summary>The time for which a provider holds a granted slot.</summary>
    public static readonly TimeSpan GrantLifetime = TimeSpan.FromSeconds(5);

    /// <summary>The time for which calls wait for a provider that is stopped or unreachable.</summary>
    public static readonly TimeSpan RestartTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The maximum pause between two probes of a provider that keeps failing.</summary>
    public static readonly TimeSpan MaxProbeInterval = TimeSpan.FromSeconds(10);

    /// <summary>The time for which a plan's step saves its last attempt while its worker does nothing but fail. It outlasts a per-minute rate limit.</summary>
    public static readonly TimeSpan LastAttemptDelay = TimeSpan.FromSeconds(65);

    /// <summary>The time for which a lone task, or steps that have all failed in earlier tasks, wait for a worker that does nothing but fail.</summary>
    public static readonly TimeSpan BadItemTimeout = TimeSpan.FromSeconds(32);

    /// <summary>The minimum time after which a stranger's step is late or gets a backup, and after which a busy stranger's price stops counting.</summary>
    public static readonly TimeSpan MinLateAge = TimeSpan.FromSeconds(5);

    /// <summary>The time without any answer after which even a well-rated stranger gives way to other workers.</summary>
    public static readonly TimeSpan HangTimeout = TimeSpan.FromMinutes(2);

    /// <summary>The maximum time for which a new stranger's second step waits for the first answers of the other new strangers.</summary>
    public static readonly TimeSpan FirstRoundTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The time after which waiting work fails if all its providers keep failing.</summary>
    public static readonly TimeSpan OutageTimeout = TimeSpan.FromMinutes(3);

    /// <summary>The time for which other providers go first after a model has failed, or a worker has kept rejecting its steps.</summary>
    public static readonly TimeSpan Cooldown = TimeSpan.FromSeconds(30);

    /// <summary>The time for which a worker that keeps hanging, or a stranger that lost its first step, yields to all healthy workers.</summary>
    public static readonly TimeSpan SlowWorkerCooldown = TimeSpan.FromMinutes(5);

    /// <summary>The average time between strangers' refunded calls to a tool. Beyond that rate, strangers wait unless their calls mostly succeed.</summary>
    public static readonly TimeSpan StrangerRefundInterval = TimeSpan.FromSeconds(2);

    /// <summary>The time after which waiting work without a deadline fails, if its providers have run none of this peer's work.</summary>
    public static readonly TimeSpan StandstillTimeout = TimeSpan.FromMinutes(10);

    /// <summary>The maximum time that an HTTP buyer waits for a slot. Its request then fails with status 429, and nothing is charged.</summary>
    public static readonly TimeSpan HttpWaitTimeout = TimeSpan.FromMinutes(2);
}
