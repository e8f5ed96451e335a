using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>A task event that is persisted to the journal.</summary>
internal closed record TaskEvent : ISyncedOnDemand;

/// <summary>The events from which a task's state is rebuilt.</summary>
internal static class TaskEvents
{
    /// <summary>The task was created.</summary>
    public sealed record Begun(TaskId Id, TaskRequest Request, Amount Budget, DateTimeOffset At) : TaskEvent
    {
        /// <summary>False if the task began before accounts existed, and therefore has a session of its own.</summary>
        public bool HasAccount { get; init; } = true;

        /// <inheritdoc cref="TaskView.Account"/>
        public SessionId SessionId => TaskCommands.GetAccount(Id, HasAccount ? Request.SessionId : null);
    }

    /// <summary>Another caller repeated the request of a handler's task, and awaits that task too. The session is null if that caller is no handler.</summary>
    public sealed record Joined(SessionId? HandlerSessionId) : TaskEvent;

    /// <summary>The caller canceled the request that awaits the task, or repeated that request.</summary>
    public sealed record Interrupted(bool IsInterrupted) : TaskEvent;

    /// <summary>An attempt at a step started. The worker is null if the step is a nested plan or an approval.</summary>
    public sealed record StepStarted(string StepId, int Attempt, ToolId? Worker, string Input, DateTimeOffset At) : TaskEvent
    {
        /// <summary>The worker's price at the time of selection, in micro-units of the task's currency, or null if it is unknown.</summary>
        public ulong? PriceMicro { get; init; }

        /// <summary>The text that <see cref="StepText"/> has cut from the input of a persisted event.</summary>
        public IReadOnlyList<TextCopy> Copies { get; init; } = [];
    }

    /// <summary>An attempt at a step ended. If this task resumes an earlier task, attempt 0 can hold an outcome copied from that task.</summary>
    public sealed record StepEnded(string StepId, int Attempt, StepOutcome End, string? Output, Refusal? Error, Amount Cost, DateTimeOffset At) : TaskEvent
    {
        /// <inheritdoc cref="TaskStepView.Text"/>
        public string? Text { get; init; }

        /// <summary>The <see cref="TaskStepView.Workers"/> of a nested plan or a reused step.</summary>
        public string? Workers { get; init; }

        /// <inheritdoc cref="TaskStepView.Blocks"/>
        public IReadOnlyList<string> Blocks { get; init; } = [];

        /// <summary>The failed steps of the step's nested plan.</summary>
        public IReadOnlyList<StepFailure> NestedFailures { get; init; } = [];

        /// <summary>The lessons that the worker received, or null if it received none and was not held out.</summary>
        public LessonExposure? Exposure { get; init; }

        /// <inheritdoc cref="InvocationResult.RunId"/>
        public string? WorkerRunId { get; init; }

        /// <inheritdoc cref="InvocationResult.RelaysStranger"/>
        public bool RelaysStranger { get; init; }

        /// <summary>Whether the result came from the step's backup.</summary>
        public bool IsFromBackup { get; init; }

        /// <summary>Whether the caller's limits or policy ended the attempt, so that it says nothing about the worker.</summary>
        public bool IsExcused { get; init; }
    }

    /// <summary>A step took over its cost from the tasks that this task resumes. The worker is that of a reused result, or null.</summary>
    public sealed record StepInherited(string StepId, Amount Cost, ToolId? Worker) : TaskEvent;

    /// <summary>A step kept the call that carried its last answer in the task that this task resumes.</summary>
    public sealed record AnswerKept(string StepId, ToolId Worker, string Input, ulong? PriceMicro) : TaskEvent;

    /// <summary>A second worker was given a slow step. The first answer completes the step.</summary>
    public sealed record BackupStarted(string StepId, ToolId Worker, string Input, ulong PriceMicro, DateTimeOffset At) : TaskEvent;

    /// <summary>A subtask's open questions changed. The subtask runs the step's nested plan.</summary>
    public sealed record SubtaskAsked(string StepId, int Version, IReadOnlyList<TaskQuestion> Questions, DateTimeOffset At) : TaskEvent;

    /// <summary>The task ended. Some steps may still be running, so the final cost is determined later.</summary>
    public sealed record Ended(WorkStatus Status, Refusal? Error, DateTimeOffset At) : TaskEvent;

    /// <summary>The task's cost was charged. If part of the cost may still be refunded, the event is persisted again later with the corrected cost.</summary>
    public sealed record Settled(Amount Spent, bool MayBeRefunded = false) : TaskEvent;

    /// <summary>The answers of the ended task, or of one step, were judged. The score is null for a run without a verdict.</summary>
    public sealed record Rated(RatedWork Work, double? Score, DateTimeOffset At) : TaskEvent
    {
        /// <summary>The step, or null for all steps.</summary>
        public string? StepId { get; init; }

        /// <summary>The run whose verdict this is, or null.</summary>
        public string? RunId { get; init; }
    }
}

/// <summary>The work that a rating named, least specific first. A rating never replaces a more specific one. The numbers are stored.</summary>
internal enum RatedWork
{
    /// <summary>Work that includes the task: a session, a run, a worker or a peer.</summary>
    Indirect = 1,

    /// <summary>The reward in the task's request.</summary>
    Request = 2,

    /// <summary>The task.</summary>
    Task = 3,

    /// <summary>A step, which can be a nested plan.</summary>
    Step = 4,
}

/// <summary>The outcome of an attempt at a step.</summary>
internal enum StepOutcome
{
    /// <summary>The step completed successfully.</summary>
    Done = 0,

    /// <summary>The attempt failed, and the step may be retried with another worker.</summary>
    Failed = 1,

    /// <summary>The worker declined the step. The attempt does not count as a failure.</summary>
    Declined = 2,

    /// <summary>The step failed and is not retried, because any other worker would fail with the same error.</summary>
    Fatal = 3,

    /// <summary>The worker was unreachable, and the step went to another worker. The attempt does not use up one of the step's tries.</summary>
    Replaced = 4,

    /// <summary>The worker returned a question as its output. The answer goes to the same worker in another call.</summary>
    Asked = 10,

    /// <summary>An approval was denied. The step is never retried, and the task cannot be resumed.</summary>
    Denied = 11,

    /// <summary>The worker rejected the step's input. The step is not retried.</summary>
    Rejected = 12,

    /// <summary>The call probed a paused worker, failed and cost nothing. It does not use up one of the step's tries.</summary>
    Probed = 13,
}
