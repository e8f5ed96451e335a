using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Contracts.Tasks;

/// <summary>The ID of a task on this peer: <c>task_</c> followed by 32 hex digits.</summary>
/// <param name="Value">The string form used in the API.</param>
public readonly record struct TaskId(string Value)
{
    /// <inheritdoc/>
    public override string ToString() => Value;
}

/// <summary>A message for one task. The shard region routes the message by task ID.</summary>
public interface ITaskMessage
{
    /// <summary>The task ID.</summary>
    TaskId TaskId { get; }
}

/// <summary>The status of a task or step.</summary>
public enum WorkStatus
{
    /// <summary>The step is waiting for other steps to complete.</summary>
    Waiting,

    /// <summary>The task or step is running.</summary>
    Working,

    /// <summary>The task or step completed successfully.</summary>
    Completed,

    /// <summary>The task or step failed.</summary>
    Failed,

    /// <summary>The task or step was canceled.</summary>
    Canceled,

    /// <summary>The step or task has an open question. The task has not ended, and its independent steps keep running.</summary>
    InputRequired,
}

/// <summary>The input, budget and timeout of a task.</summary>
/// <param name="Input">The input as JSON text: the value of a <see cref="TaskMessage"/>.</param>
/// <param name="TaskType">The task type that a worker must serve, or null to use the worker with the best-matching description.</param>
/// <param name="Plan">The plan as JSON text, or null for a single-step task.</param>
/// <param name="SessionId">The session to charge, or null if the task has a standalone budget.</param>
/// <param name="Budget">The maximum total cost including subtasks, or null to draw on the session's budget as steps start.</param>
/// <param name="Timeout">The timeout for the whole task. A task without a deadline has <see cref="MaxTimeout"/>.</param>
public sealed record TaskRequest(string Input, string? TaskType, string? Plan, SessionId? SessionId, Amount? Budget, TimeSpan Timeout)
{
    /// <summary>The maximum duration of a task.</summary>
    public static readonly TimeSpan MaxTimeout = TimeSpan.FromDays(7);

    /// <summary>Whether the caller chose <see cref="Timeout"/>. Otherwise a step times out when it makes no progress for ten minutes.</summary>
    public bool HasDeadline { get; init; } = true;

    /// <summary>Whether <see cref="Budget"/> is only an upper bound that is not reserved. The peer sets this for a request without a budget.</summary>
    public bool DrawsOnSession { get; init; }

    /// <summary>Whether the caller chose the budget of a task that draws on its session. The peer sets it.</summary>
    public bool HasOwnLimit { get; init; }

    /// <summary>The session's <see cref="SessionView.BudgetRaises"/> when the task began. The peer sets it.</summary>
    public int BudgetRaises { get; init; }

    /// <summary>The caller's ID for the conversation, or null. A step goes to the worker that has served its task type in that conversation.</summary>
    public string? ConversationId { get; init; }

    /// <summary>Arbitrary JSON to store and return with the task.</summary>
    public string? Context { get; init; }

    /// <summary>Whether to record the run as a trajectory that other peers can learn from. Requires a task type.</summary>
    public bool IsShared { get; init; } = true;

    /// <summary>The peers whose workers may be selected, or null for this peer, the owner's circle and trusted peers. Tools named by ID are exempt.</summary>
    public Audience? Audience { get; init; }

    /// <summary>The only audiences that the plan's steps may state. They are resolved once, so a later circle of the same name receives nothing.</summary>
    public IReadOnlyList<NamedAudience> StepAudiences { get; init; } = [];

    /// <summary>Whether the plan, or a plan around it, came from <c>$from</c>. The tools that it names by ID must then be in the audience too.</summary>
    public bool IsPlanUntrusted { get; init; }

    /// <summary>Whether the plan, or a plan around it, came from a stranger that could read its results. Trusted peers then run no step.</summary>
    public bool IsForStrangersOnly { get; init; }

    /// <summary>The audience of the scope in which the task began. Only that scope can see the task.</summary>
    public Audience Owner { get; init; } = Audience.Private;

    /// <inheritdoc cref="ProjectScope.Tenant"/>
    public string? Tenant { get; init; }

    /// <summary>The scope of the task's searches and calls: the circle that the caller named, or else the owner's.</summary>
    public ProjectScope Scope => new(Audience?.CircleId is null ? Owner : Audience);

    /// <summary>The options for recording the run, if <see cref="IsShared"/> is true.</summary>
    public TaskSharing Sharing { get; init; } = TaskSharing.Default;

    /// <summary>The audience of the task's run and its lessons, or null for the scope's. A resumed task keeps it, even if it is not shared.</summary>
    public Audience? RunAudience => IsShared || ResumedFrom is not null ? Sharing.Audience : Scope.Private;

    /// <summary>Whether workers outside the task's circle also receive their step's lessons. A step can state its own choice.</summary>
    public bool ShareLessons { get; init; }

    /// <summary>For a nested plan, the type of the task that the caller began. An untrusted plan shares only this type's lessons.</summary>
    public string? RootTaskType { get; init; }

    /// <summary>The session of the handler that began the task, or null. Canceling that handler cancels the task, whichever session pays.</summary>
    public SessionId? HandlerSessionId { get; init; }

    /// <summary>Whether the task is part of another peer's task, whose answer could repeat this peer's lessons. The peer sets it.</summary>
    public bool ServesOtherPeer { get; init; }

    /// <summary>The text form of the <see cref="WorkCaller"/> for which the task's caller works, or null.</summary>
    public string? OnBehalfOf { get; init; }

    /// <summary>The task's ancestors and the limits that it inherits from them.</summary>
    public TaskLineage Lineage { get; init; } = TaskLineage.None;

    /// <summary>The task's W3C Trace Context traceparent, or null if the task is not traced.</summary>
    public string? Traceparent { get; init; }

    /// <summary>The failed or canceled task whose completed steps this task reuses, or null for a new task.</summary>
    public TaskId? ResumedFrom { get; init; }

    /// <summary>The cost of the tasks that this task resumes, when it began, or null for a new task.</summary>
    public Amount? EarlierCost { get; init; }

    /// <summary>The ID of the scoped token whose limit applies to all payments of the task and its subtasks, or null.</summary>
    public string? TokenId { get; init; }

    /// <summary>The key by which a caller that lacks the task's ID can <see cref="TaskCommands.Reclaim"/> it after a restart, or null.</summary>
    public string? RepeatKey { get; init; }
}

/// <summary>An audience that a step can state.</summary>
/// <param name="Name">The name in the plan: <c>private</c>, <c>public</c> or a circle's name.</param>
/// <param name="Audience">The audience that the name had when the task began.</param>
public sealed record NamedAudience(string Name, Audience Audience);

/// <summary>The options for recording a task as a run.</summary>
/// <param name="Audience">The audience of the run, or null for the task's owner.</param>
/// <param name="IncludesResults">Whether the run's copy includes the steps' inputs, outputs and error messages.</param>
/// <param name="Reward">The reward to record if the task completes. If null, the task is shared only if it fails.</param>
public sealed record TaskSharing(Audience? Audience, bool IncludesResults, double? Reward)
{
    /// <summary>Records only failures, without results, for the task's owner.</summary>
    public static TaskSharing Default { get; } = new(null, IncludesResults: false, null);
}

/// <summary>The ancestors of a task and the limits inherited from them.</summary>
/// <param name="Path">A hash of each ancestor's task type and input, starting at the root.</param>
/// <param name="MaxTasks">The maximum number of steps in this task's plan: the tree's limit minus the steps of the ancestors.</param>
/// <param name="IsPrivate">Whether the task's data must not be shared.</param>
public sealed record TaskLineage(IReadOnlyList<string> Path, int MaxTasks, bool IsPrivate = false)
{
    /// <summary>The maximum number of steps in a task tree.</summary>
    public const int MaxTreeSteps = 2_000;

    /// <summary>The ID under which peers count the steps of the tree, or null for a root task.</summary>
    public long? Tree { get; init; }

    /// <summary>The lineage of a root task.</summary>
    public static TaskLineage None { get; } = new([], MaxTreeSteps);
}

/// <summary>Commands for tasks. The reply is a <see cref="TaskView"/> or a <see cref="Refusal"/>, unless the command documents another reply.</summary>
public static class TaskCommands
{
    /// <summary>Starts a task. Replies once the task is persisted and its budget is reserved. This command is idempotent for the same ID and request.</summary>
    public sealed record Run(TaskId TaskId, TaskRequest Request) : ITaskMessage
    {
        /// <summary>The steps of the task being resumed (<see cref="TaskRequest.ResumedFrom"/>). Each continues where it stopped.</summary>
        public IReadOnlyList<TaskStepView> EarlierSteps { get; init; } = [];
    }

    /// <summary>Gets the current state of a task.</summary>
    public sealed record Get(TaskId TaskId) : ITaskMessage;

    /// <summary>Gets a task, or one of its steps, as a run. Replies with <see cref="TaskRun"/> or a <see cref="Refusal"/>.</summary>
    public sealed record GetRun(TaskId TaskId, string? StepId) : ITaskMessage;

    /// <summary>Waits until a task ends or has an open question, then replies with its state. A later refund can still decrease the cost.</summary>
    public sealed record Wait(TaskId TaskId) : ITaskMessage;

    /// <summary>Subscribes to a task. Replies with the current state, and again after changes until the task ends. A large plan batches them.</summary>
    public sealed record Watch(TaskId TaskId) : ITaskMessage;

    /// <summary>Cancels a task and all of its subtasks. Payments already made are not refunded. Has no effect on a task that has ended.</summary>
    public sealed record Cancel(TaskId TaskId) : ITaskMessage;

    /// <summary>Interrupts a task, or lifts its interruption. A running step continues, but the task is canceled before another attempt starts.</summary>
    public sealed record Interrupt(TaskId TaskId, bool IsInterrupted) : ITaskMessage;

    /// <summary>
    /// Finds a task that was open when this peer started, by its <see cref="TaskRequest.RepeatKey"/>. Two keys match if one starts with the other. Each task
    /// is found once. Replies with a <see cref="TaskList"/> that has the task as it was at the start, or none.
    /// </summary>
    public sealed record Reclaim(string RepeatKey);

    /// <summary>
    /// Ends a session, and stops all work that it caused. Replies with <see cref="SessionView"/> when its tasks and calls have ended.
    /// </summary>
    /// <param name="SessionId">The session ID.</param>
    /// <param name="From">The index of the first step to return. A negative value counts from the end.</param>
    public sealed record CancelSession(SessionId SessionId, int From = 0) : ScopedCommand;

    /// <summary>Answers one of the task's <see cref="TaskView.Questions"/>. Replies once the answer is persisted, and the task continues.</summary>
    /// <param name="TaskId">The task ID.</param>
    /// <param name="StepId">The step that asked, or null if the task has only one open question.</param>
    /// <param name="Input">The answer as JSON text. An approval is answered with true, false, "yes" or "no".</param>
    public sealed record Answer(TaskId TaskId, string? StepId, string Input) : ITaskMessage
    {
        /// <summary>
        /// Whether the answer may grant or deny an approval. Agent-facing APIs leave this false, because a language model may have written the answer.
        /// </summary>
        public bool CanApprove { get; init; }

        /// <summary>The question's <see cref="TaskQuestion.Round"/>, which makes the command idempotent, or null for the step's open question.</summary>
        public int? Round { get; init; }
    }

    /// <summary>Gets the amount that a task actually spent from its budget reservation in a session. Replies with <see cref="PaymentStatus"/>.</summary>
    public sealed record Resolve(TaskId TaskId, string ReservationId) : ITaskMessage;

    /// <summary>Notifies an ended task that a payee has granted or denied a refund. No reply is sent.</summary>
    public sealed record UpdateCost(TaskId TaskId) : ITaskMessage;

    /// <summary>Lists this peer's tasks, newest first. Replies with <see cref="TaskList"/>.</summary>
    /// <param name="SessionId">Returns only tasks from this session.</param>
    /// <param name="Before">The pagination cursor: the ID of the last task on the previous page.</param>
    /// <param name="Limit">The maximum number of tasks to return.</param>
    /// <param name="Status">Returns only tasks with this status.</param>
    public sealed record List(SessionId? SessionId = null, TaskId? Before = null, int Limit = 100, WorkStatus? Status = null) : ScopedCommand
    {
        /// <summary>Returns only tasks whose ID starts with this string.</summary>
        public string IdPrefix { get; init; } = "";

        /// <summary>Whether to leave out the tasks that another task resumes.</summary>
        public bool OmitsReplaced { get; init; }

        /// <summary>Returns only tasks that can have an answer of some task types.</summary>
        public AnsweredTasks? Answered { get; init; }
    }

    /// <summary>
    /// Creates a plan for a task without starting the task. The plan is written by the language model that the user configured as the planner. Replies with
    /// <see cref="TaskPlanned"/> or a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="Input">The task's input as JSON text.</param>
    /// <param name="Audience">The task's audience. If the planner is a mesh model, only a seller in this audience receives the task.</param>
    public sealed record Plan(string Input, Audience Audience) : ScopedCommand
    {
        /// <summary>Whether the plan may also use trusted peers outside the audience, as a task without an explicit audience does.</summary>
        public bool IncludesTrustedPeers { get; init; }

        /// <summary>The IDs of the skills whose descriptions the planner may read.</summary>
        public IReadOnlyList<string> SkillIds { get; init; } = [];
    }

    /// <summary>
    /// The prefix that marks a session's budget reservation as belonging to a task. Each reservation has a field that normally holds the key of a payment
    /// channel. For a task, that field holds this prefix followed by the task ID.
    /// </summary>
    public const string ChannelPrefix = "task:";

    /// <summary>Returns the ID of a task's account in the session that pays for it. A task without a payer has a session of its own.</summary>
    public static SessionId GetAccount(TaskId task, SessionId? payer) => new(payer is { } session ? $"ses_{task}.{session.GetRoot()}" : $"ses_{task}");

    /// <summary>Returns the task that owns a session, or null if the session does not belong to a task.</summary>
    public static TaskId? FindOwner(SessionId session) =>
        session.Value.StartsWith("ses_task_", StringComparison.Ordinal) ? new TaskId(session.GetLeaf().Value["ses_".Length..]) : null;
}

/// <summary>An executable plan created by the planner.</summary>
/// <param name="Plan">The plan as JSON text.</param>
public sealed record TaskPlanned(string Plan);

/// <summary>A snapshot of one step of a task.</summary>
/// <param name="Id">The step's ID within the plan.</param>
/// <param name="Status">The status of the step.</param>
/// <param name="Work">The task type or tool that the step requires, "plan" for a nested plan, or "approval".</param>
/// <param name="Worker">The tool that executes the step, or null until a worker is chosen.</param>
/// <param name="Attempt">The number of workers tried.</param>
/// <param name="Cost">The cost of the step, including failed attempts and those of the tasks that its task resumes.</param>
/// <param name="Output">The output of the step as JSON text.</param>
/// <param name="Error">The error code and message, if the step failed.</param>
/// <param name="Progress">The worker's latest progress message.</param>
public sealed record TaskStepView(
    string Id,
    WorkStatus Status,
    string Work,
    ToolId? Worker,
    int Attempt,
    Amount Cost,
    string? Output,
    string? Error,
    string? Progress
)
{
    /// <summary>The ID of the subtask that runs the step's nested plan, or null if the step has no nested plan or has not started.</summary>
    public TaskId? Subtask { get; init; }

    /// <summary>The step's attempts, oldest first.</summary>
    public IReadOnlyList<StepAttempt> Attempts { get; init; } = [];

    /// <summary>The text that the worker returned in addition to a structured output, or null.</summary>
    public string? Text { get; init; }

    /// <summary>The step's output or open question as MCP content blocks, each as JSON text. Empty if there are no files or links.</summary>
    public IReadOnlyList<string> Blocks { get; init; } = [];

    /// <summary>Whether the step, or a step of its nested plan, is an approval that was denied.</summary>
    public bool IsDenied { get; init; }

    /// <summary>The IDs of all workers whose text the step may contain, also in nested plans, separated by spaces. Null if they are unknown.</summary>
    public string? Workers { get; init; }

    /// <inheritdoc cref="Tools.InvocationResult.RelaysStranger"/>
    public bool RelaysStranger { get; init; }

    /// <summary>Whether the step waits for more than its turn, so that <see cref="Progress"/> names a cause that the user may have to remove.</summary>
    public bool IsBlocked { get; init; }

    /// <summary>The point from which a resumed task continues the step, or null if the task runs, or the step has completed or starts again.</summary>
    public StepCheckpoint? Checkpoint { get; init; }
}

/// <summary>The last call of a step whose worker has asked a question.</summary>
/// <param name="Worker">The worker that asked.</param>
/// <param name="Input">The call's parameters as JSON text, with all answers so far.</param>
/// <param name="Question">The worker's open question as JSON text, or null if the call carries the answer to its last one.</param>
/// <param name="PriceMicro">The worker's price in micro-units, or null if it is unknown.</param>
public sealed record StepCheckpoint(ToolId Worker, string Input, string? Question = null, ulong? PriceMicro = null);

/// <summary>One attempt to run a step, including the worker's questions and their answers.</summary>
/// <param name="Worker">The tool that was called, or null for a nested plan or an approval.</param>
/// <param name="StartedAt">The time at which the attempt started, in UTC, or null if an older version recorded the attempt.</param>
/// <param name="EndedAt">The time at which the attempt ended, in UTC, or null if it is still running or an older version recorded it.</param>
/// <param name="Cost">The cost of the attempt.</param>
/// <param name="Error">The error code and message, if the attempt failed.</param>
public sealed record StepAttempt(ToolId? Worker, DateTimeOffset? StartedAt, DateTimeOffset? EndedAt, Amount Cost, string? Error);

/// <summary>A question that a task's caller must answer with <see cref="TaskCommands.Answer"/>.</summary>
/// <param name="StepId">The step that asked. For a nested plan, the IDs of the outer and inner steps, separated by dots.</param>
/// <param name="Text">The question as text.</param>
/// <param name="Data">Structured data that came with the question as JSON text, or null.</param>
/// <param name="IsApproval">Whether the plan requests an approval. Otherwise, a worker asked the question.</param>
/// <param name="Round">A number that starts at 0, and grows with each question of the step, across its attempts.</param>
public sealed record TaskQuestion(string StepId, string Text, string? Data, bool IsApproval, int Round = 0);

/// <summary>A step that failed and has no attempts left.</summary>
/// <param name="StepId">The step's ID. For a nested plan, the IDs of the outer and inner steps, separated by dots.</param>
/// <param name="Error">The error code and message.</param>
public sealed record StepFailure(string StepId, string Error);

/// <summary>A snapshot of a task.</summary>
/// <param name="Id">The task ID.</param>
/// <param name="Status">The status of the task.</param>
/// <param name="Request">The request that started the task.</param>
/// <param name="Budget">The maximum total cost of the task.</param>
/// <param name="Spent">The amount spent so far, without the tasks that it resumes.</param>
/// <param name="StartedAt">The time at which the task started, in UTC.</param>
/// <param name="EndedAt">The time at which the task ended, in UTC, or null if it is still running.</param>
/// <param name="Output">The output as JSON text. For a task that did not complete, the partial output.</param>
/// <param name="Error">The error code and message, if the task did not complete.</param>
/// <param name="Steps">The steps of the task, in plan order.</param>
public sealed record TaskView(
    TaskId Id,
    WorkStatus Status,
    TaskRequest Request,
    Amount Budget,
    Amount Spent,
    DateTimeOffset StartedAt,
    DateTimeOffset? EndedAt,
    string? Output,
    string? Error,
    IReadOnlyList<TaskStepView> Steps
)
{
    /// <summary>The account from which the task's steps and local workers pay.</summary>
    public SessionId Account { get; init; }

    /// <summary>The amount that the task and the tasks that it resumes have spent.</summary>
    public Amount TotalSpent => AddEarlierCost(Spent);

    /// <summary>The limit of <see cref="TotalSpent"/>.</summary>
    public Amount TotalBudget => AddEarlierCost(Budget);

    /// <summary>The redaction report of the recorded run, or null if its text is unchanged.</summary>
    public string? Redacted { get; init; }

    /// <summary>Whether the task has ended and is recorded as a run.</summary>
    public bool IsRecorded { get; init; }

    /// <summary>The failed steps, in plan order, including those of nested plans that have ended.</summary>
    public IReadOnlyList<StepFailure> Failures { get; init; } = [];

    /// <summary>The open questions, in plan order.</summary>
    public IReadOnlyList<TaskQuestion> Questions { get; init; } = [];

    /// <summary>The number of times that <see cref="Questions"/> has changed. Use it to sort snapshots that arrive out of order.</summary>
    public int QuestionsVersion { get; init; }

    /// <summary>The text that the workers returned in addition to a structured output, or null.</summary>
    public string? Text { get; init; }

    /// <summary>
    /// The complete output as MCP content blocks (text, image, audio, resource, resource_link), each as JSON text. Empty if the output has no files or links.
    /// </summary>
    public IReadOnlyList<string> Blocks { get; init; } = [];

    // A task can be resumed in a session with another currency, and the largest budget cannot grow.
    private Amount AddEarlierCost(Amount own) =>
        Request.EarlierCost is { } earlier && earlier.Currency == own.Currency
            ? new(Math.Min(own.MicroUnits + earlier.MicroUnits, Amount.MaxMicroUnits), own.Currency)
            : own;
}

/// <summary>A summary of a task in the task list.</summary>
public sealed record TaskEntry(TaskId Id, WorkStatus Status, string? TaskType, SessionId? SessionId, DateTimeOffset StartedAt, DateTimeOffset? EndedAt)
{
    /// <inheritdoc cref="ProjectScope.Tenant"/>
    public string? Tenant { get; init; }

    /// <inheritdoc cref="TaskRequest.Owner"/>
    public Audience Owner { get; init; } = Audience.Private;

    /// <summary>The number of steps in the task's plan.</summary>
    public int StepCount { get; init; }
}

/// <summary>A page of this peer's tasks.</summary>
public sealed record TaskList(IReadOnlyList<TaskEntry> Tasks);
