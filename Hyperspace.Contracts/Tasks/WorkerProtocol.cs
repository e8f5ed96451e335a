using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Contracts.Tasks;

/// <summary>Commands exchanged between this peer's worker agents and the callers that assign tasks to them.</summary>
public static class WorkerCommands
{
    /// <summary>
    /// Registers the sender as a worker for a task type until the sender stops. Replies with <see cref="WorkerRegistered"/> or a <see cref="Refusal"/>. A
    /// registered worker receives <see cref="TaskAssigned"/> and <see cref="TaskCanceled"/> messages.
    /// </summary>
    /// <param name="TaskType">The task type: 1 to 64 characters from <c>a–z 0–9 . _ -</c>, starting with a letter or digit.</param>
    /// <param name="Description">A description of the worker, written for other agents.</param>
    /// <param name="Price">The price per task.</param>
    /// <param name="MaxConcurrency">The maximum number of tasks that the worker runs concurrently.</param>
    public sealed record Serve(string TaskType, string Description, Amount Price, int MaxConcurrency)
    {
        /// <inheritdoc cref="Tools.ToolCommands.Register.IsPriceOmitted"/>
        public bool IsPriceOmitted { get; init; }

        /// <summary>The peers that may submit tasks.</summary>
        public OfferAudience Audience { get; init; }

        /// <inheritdoc cref="ToolProvider.TokenId"/>
        public string? TokenId { get; init; }

        /// <summary>
        /// The tool to serve instead of tasks, or null. Its <see cref="WorkerQueues">queue</see> is then the task type, and the sender receives
        /// <see cref="CallAssigned"/> messages.
        /// </summary>
        public ToolDefinition? Tool { get; init; }

        /// <summary>The ID by which <see cref="Drain"/> names this registration.</summary>
        public string ConnectionId { get; init; } = Guid.NewGuid().ToString("N");

        /// <summary>The <see cref="ConnectionId"/> of the program's lost registration, whose calls move to this one, or null.</summary>
        public string? Resumes { get; init; }

        /// <summary>The IDs of the unanswered calls that the program has received.</summary>
        public IReadOnlyList<string> Running { get; init; } = [];
    }

    /// <summary>
    /// Stops assigning work to one registration. It leaves when its work has ended or the timeout has passed. Replies with <see cref="WorkerDrained"/> then,
    /// or immediately if the provider token has no such registration.
    /// </summary>
    public sealed record Drain(string ConnectionId, TimeSpan Timeout, string? TokenId);

    /// <summary>Stops assigning work because the peer stops, and keeps the offers. Replies with <see cref="WorkerDrained"/> when no work is running.</summary>
    public sealed record DrainAll;

    /// <summary>Reports that the sender stops and will not reconnect. An offer that nobody else serves is withdrawn immediately. No reply is sent.</summary>
    public sealed record Leave;

    /// <summary>Assigns a task to a worker. Replies with <see cref="TaskDone"/> when the task ends, however long that takes.</summary>
    /// <param name="Peer">The caller's peer ID, as authenticated by its connection.</param>
    /// <param name="WorkId">The caller's ID for the task. Commands with the same ID refer to the same task.</param>
    /// <param name="TaskType">The task type, which selects the worker.</param>
    /// <param name="Message">The task's input. The only part of a tool call holds its parameters.</param>
    /// <param name="Origin">The caller's information about the originating task as JSON text, or null if the caller sent none.</param>
    public sealed record Assign(string Peer, string WorkId, string TaskType, TaskMessage Message, string? Origin)
    {
        /// <summary>The worker's questions about this task so far, with their answers, oldest first.</summary>
        public IReadOnlyList<WorkerAnswer> Answers { get; init; } = [];

        /// <summary>The caller's lessons, or null if it sent no playbook.</summary>
        public TaskLessons? Lessons { get; init; }

        /// <summary>The party that receives the result.</summary>
        public WorkCaller OnBehalfOf { get; init; } = WorkCaller.Stranger;

        /// <summary>Receives the worker's progress messages, or null. The callback must not block.</summary>
        public Action<string>? OnProgress { get; init; }

        /// <summary>The task's W3C Trace Context traceparent, or null if the task is not traced.</summary>
        public string? Traceparent { get; init; }
    }

    /// <summary>Reports that the caller is no longer waiting for a task. No reply is sent.</summary>
    public sealed record Cancel(string Peer, string WorkId)
    {
        /// <summary>
        /// Whether the caller lost contact and reassigned the task to another worker. If so, and the caller is trusted, the task fails and is refunded.
        /// </summary>
        public bool IsReplaced { get; init; }
    }

    /// <summary>Reports that a caller has canceled its task, so that all work that the handlers of one step began is unwanted. No reply is sent.</summary>
    public sealed record CancelStep(string Peer, string Task, string Step, string TaskType);

    /// <summary>Reports whether the handler with a session waits for a task, and therefore frees its slot. A token reports only for its own handlers.</summary>
    public sealed record Awaited(SessionId Session, TaskId Task, bool IsRunning, string? TokenId = null);

    /// <summary>Reports that a subtask of the handler with a session has ended with a stranger's text.</summary>
    public sealed record StrangerAnswered(SessionId Session);

    /// <summary>Lists the sessions of the tasks on which a provider token is working. Replies with <see cref="LentSessions"/>.</summary>
    public sealed record ListSessions(string TokenId);

    /// <summary>Reports a worker's progress on a task. Replies with <see cref="WorkAcknowledged"/> or a <see cref="Refusal"/>.</summary>
    public sealed record ReportProgress(string WorkId, string Progress)
    {
        /// <inheritdoc cref="Complete.TokenId"/>
        public string? TokenId { get; init; }
    }

    /// <summary>Reports that a worker completed or failed a task. Replies with <see cref="WorkAcknowledged"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="WorkId">The ID of the assigned task.</param>
    /// <param name="Output">The output as JSON text.</param>
    /// <param name="Error">The error message, or null if the task succeeded.</param>
    public sealed record Complete(string WorkId, string? Output, string? Error)
    {
        /// <summary>The type and message of the handler's unexpected exception, or null. Strangers never receive them.</summary>
        public string? Exception { get; init; }

        /// <summary>The exception's stack trace, which is only logged.</summary>
        public string? Stack { get; init; }

        /// <summary>Whether the error is the fault of the request.</summary>
        public bool IsRejected { get; init; }

        /// <summary>The files and links that accompany the output, as MCP content blocks in JSON text.</summary>
        public IReadOnlyList<string> Blocks { get; init; } = [];

        /// <summary>The runs that middleware began for the task, oldest first.</summary>
        public IReadOnlyList<MiddlewareRun> Runs { get; init; } = [];

        /// <summary>The ID of the provider token that reports, which must have received the work. Null for the peer's owner.</summary>
        public string? TokenId { get; init; }
    }
}

/// <summary>A run of a worker's middleware, with the task type and the audience of its playbook.</summary>
public sealed record MiddlewareRun(string RunId, string TaskType, Audience Audience);

/// <summary>Confirms that the sender is registered as a worker.</summary>
/// <param name="ToolId">The ID of the tool that other peers call to reach the worker.</param>
/// <param name="Audience">The peers that may submit tasks.</param>
public sealed record WorkerRegistered(ToolId ToolId, Audience Audience);

/// <summary>Confirms the end of a drain, with the number of work items that did not end in time.</summary>
public sealed record WorkerDrained(int Unfinished);

/// <summary>The IDs of the sessions from which a provider pays for its current tasks.</summary>
public sealed record LentSessions(IReadOnlyList<string> Ids);

/// <summary>A message that tells a worker agent to run a task.</summary>
/// <param name="WorkId">The ID that the agent uses to report progress and results.</param>
/// <param name="TaskType">The task type.</param>
/// <param name="Message">The task's input.</param>
/// <param name="SessionId">A session whose budget equals the payment for the task. The agent uses this session to pay for tools and subtasks.</param>
public sealed record TaskAssigned(string WorkId, string TaskType, TaskMessage Message, SessionId SessionId)
{
    /// <inheritdoc cref="WorkerCommands.Assign.Answers"/>
    public IReadOnlyList<WorkerAnswer> Answers { get; init; } = [];

    /// <inheritdoc cref="WorkerCommands.Assign.Lessons"/>
    public TaskLessons? Lessons { get; init; }

    /// <summary>The peer ID of the caller, who receives the answer.</summary>
    public string Caller { get; init; } = "";

    /// <inheritdoc cref="WorkerCommands.Assign.OnBehalfOf"/>
    public WorkCaller OnBehalfOf { get; init; } = WorkCaller.Stranger;

    /// <inheritdoc cref="WorkerCommands.Assign.Traceparent"/>
    public string? Traceparent { get; init; }
}

/// <summary>A worker's question with its answer.</summary>
/// <param name="Question">The question's text.</param>
/// <param name="Data">The data that came with the question as JSON text, or null.</param>
/// <param name="Answer">The answer as JSON text: the value of a <see cref="TaskMessage"/>.</param>
public sealed record WorkerAnswer(string Question, string? Data, string Answer)
{
    /// <summary>The answer without the envelope of its route: its only part, its text, or else an array of its parts.</summary>
    public string Content =>
        TaskMessage.FromValue(TaskMessage.WithoutHistory(Answer)) switch
        {
            { Parts: [var only], IsArray: false } => only.Content,
            { Data: null } message => MessagePart.FromText(message.Text).Content,
            var message => $"[{string.Join(',', message.Parts.Select(part => part.Content))}]",
        };

    /// <summary>All files in the question and the answer.</summary>
    public IEnumerable<FileRef> Files => FileRef.FindAll(Data).Concat(FileRef.FindAll(Answer));
}

/// <summary>A message that tells a connected program to run a call of its tool.</summary>
/// <param name="WorkId">The ID that the program uses to report the result.</param>
/// <param name="Params">The validated parameters, as JSON text.</param>
/// <param name="Caller">The caller's peer ID, or the payer ID of an HTTP buyer.</param>
/// <param name="Traceparent">The call's W3C Trace Context traceparent, or null.</param>
public sealed record CallAssigned(string WorkId, string Params, string Caller, string? Traceparent)
{
    /// <inheritdoc cref="WorkerCommands.Assign.OnBehalfOf"/>
    public WorkCaller OnBehalfOf { get; init; } = WorkCaller.Stranger;
}

/// <summary>Notifies a worker that the caller is no longer waiting for a task.</summary>
public sealed record TaskCanceled(string WorkId);

/// <summary>The result of a task that was assigned to a worker.</summary>
/// <param name="Output">The output as JSON text.</param>
/// <param name="Error">The error message, or null if the task succeeded.</param>
public sealed record TaskDone(string? Output, string? Error)
{
    /// <inheritdoc cref="WorkerCommands.Complete.IsRejected"/>
    public bool IsRejected { get; init; }

    /// <inheritdoc cref="InvocationResult.RunId"/>
    public string? RunId { get; init; }

    /// <inheritdoc cref="InvocationResult.RelaysStranger"/>
    public bool RelaysStranger { get; init; }

    /// <inheritdoc cref="WorkerCommands.Complete.Blocks"/>
    public IReadOnlyList<string> Blocks { get; init; } = [];
}

/// <summary>Acknowledges a worker's progress report or result.</summary>
public sealed record WorkAcknowledged(string WorkId);
