using System.ComponentModel.DataAnnotations;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Client.Api;

/// <summary>
/// Delegates a task to the best available worker for the task's type, or executes a plan step by step. Returns when the task ends or has a question for
/// recursive.answer, unless the "wait" parameter is false. While a WebSocket client waits, it receives recursive.progress notifications. The total cost,
/// including subtasks, never exceeds the budget.
/// </summary>
/// <param name="Task">The task, as a string or structured data.</param>
/// <param name="TaskType">
/// The task type that a worker must serve, such as "research". If there is no task type and no plan, the agent with the best-matching description is used.
/// Such a task never goes to a stranger.
/// </param>
/// <param name="Plan">The plan that divides the task into steps.</param>
/// <param name="SessionId">The ID of the session to charge. If omitted, the task is limited only by its own budget parameter.</param>
/// <param name="Budget">
/// The maximum total cost, which is reserved in the session until the task ends. If omitted, each step draws on the session's budget when it starts.
/// </param>
/// <param name="TimeoutMs">
/// The deadline for the whole task, in milliseconds. Open questions and approvals pause it, but no task lasts longer than seven days. If omitted, the
/// task runs while it advances, and a step times out after ten minutes without progress.
/// </param>
/// <param name="Wait">
/// Whether to wait until the task ends or has an open question. If false, the call returns immediately, and you can poll recursive.get.
/// </param>
/// <param name="Share">Whether to record the run so that other peers can learn from it. Only tasks that have a task type are recorded.</param>
/// <param name="IdempotencyKey">
/// The idempotency key. A retry with the same key returns the task's latest attempt, which is not executed or paid again. If that attempt has failed or
/// was canceled, and the session's or the task's budget has grown since it began, the task is resumed. The task's budget covers all its attempts.
/// </param>
/// <param name="Audience">
/// The peers whose workers may receive the task: "private", a circle's name, or "public" to include strangers. Defaults to this peer, the default circle
/// and trusted peers. "public" also reveals the task type, but does not publish the run. A step of your plan can state its own audience, or name any
/// tool by its ID.
/// </param>
/// <param name="Reward">The reward to record if the task completes, from 0 to 1. A failure then records 0. If omitted, the task is not shared as a run.</param>
/// <param name="Folder">The absolute path of the caller's working directory, which selects the default circle for workers and for the recorded run.</param>
/// <param name="HandlerSessionId">
/// The sessionId of the task whose handler makes this call. The SDKs set it. Canceling that task cancels this one, and that session pays if the call names
/// neither a session nor a budget. The handler's slot is free while it waits.
/// </param>
/// <param name="Reserve">Whether to reserve the budget in the session. If false, it is only a limit, and each step draws on the session.</param>
/// <param name="Files">References from PUT /files to send with the task. A reference can also stand anywhere in the task's data.</param>
/// <param name="Metadata">An object that describes the task. Every worker that receives the whole input also receives it.</param>
/// <param name="ConversationId">
/// Any ID that the turns of a conversation share. Later turns go to the worker that answered the first. Other tenants and peers cannot join it.
/// </param>
/// <param name="Worker">The tool ID of the only worker that may receive the task, instead of a plan.</param>
/// <param name="ShareLessons">
/// Whether every worker receives the active lessons of its step's task type. A stranger can keep them. By default, only workers of this peer and of its
/// circle receive them. A peer in a circle never sends its private lessons. A model cannot set this.
/// </param>
/// <param name="ExpectedTasks">
/// The number of tasks that the client has for the session, including those that it holds back. The SDKs set it, so that the session counts a whole burst.
/// </param>
/// <param name="OnBehalfOf">The onBehalfOf of the work whose handler makes this call. The SDKs set it. It limits the lessons to that caller's.</param>
[Method("recursive.run", Allow.Agent, ResultText.HasOrigin)]
public sealed record RecursiveRun(
    [MaxLength(1_048_576)] object Task,
    string? TaskType = null,
    TaskPlan? Plan = null,
    [MaxLength(128)] string? SessionId = null,
    BudgetTerms? Budget = null,
    [Range(1, 604_800_000)] int? TimeoutMs = null,
    bool Wait = true,
    bool Share = true,
    [MaxLength(256), IdempotencyKey] string? IdempotencyKey = null,
    [MaxLength(64)] string? Audience = null,
    [Range(0.0, 1.0)] double? Reward = null,
    [MaxLength(4096)] string? Folder = null,
    [MaxLength(128)] string? HandlerSessionId = null,
    bool Reserve = true,
    [MaxLength(2_000)] IReadOnlyList<JsonElement>? Files = null,
    [JsonObject] object? Metadata = null,
    [MaxLength(256)] string? ConversationId = null,
    [MaxLength(512)] string? Worker = null,
    bool ShareLessons = false,
    [Range(1, 100_000_000)] int? ExpectedTasks = null,
    [MaxLength(4096)] string? OnBehalfOf = null
) : IRequest<TaskResult>;

/// <summary>
/// Creates a plan that divides a task among the trusted tools and workers that match it. The model of the --planner setting writes the plan. Fails with
/// NOT_FOUND, and names what is missing, if they cannot do the task. Nothing is executed or paid. Review the plan, then pass it to recursive.run.
/// </summary>
/// <param name="Task">The task, as a string or structured data.</param>
/// <param name="Audience">
/// The peers whose tools, workers and mesh model may be used: "private", a circle's name, or "public" for any permitted model seller. Defaults to the
/// default circle, or to "private" if there is none.
/// </param>
/// <param name="Folder">The absolute path of the caller's working directory, which selects the default circle.</param>
[Method("recursive.plan", Allow.Agent, ResultText.Trusted)]
public sealed record RecursivePlan([MaxLength(1_048_576)] object Task, [MaxLength(64)] string? Audience = null, [MaxLength(4096)] string? Folder = null)
    : IRequest<TaskPlan>;

/// <summary>Returns the current state of a task.</summary>
/// <param name="TaskId">The task ID.</param>
/// <param name="Wait">Whether to wait until the task ends or has an open question.</param>
/// <param name="WithInput">Whether to include the task's input in the result.</param>
/// <param name="ProgressOnly">Whether to return a summary in "progress" instead of the steps, the failures and the output.</param>
/// <param name="WithResumption">Whether to include the task's session and next attempt in "resumption". A scoped token cannot read them.</param>
[Method("recursive.get", Allow.Agent | Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record RecursiveGet(
    [MaxLength(64)] string TaskId,
    bool Wait = false,
    bool WithInput = false,
    bool ProgressOnly = false,
    bool WithResumption = false
) : IRequest<TaskResult>
{
    // A session's ID lets a caller spend its budget.
    Allow? IRequest.Restriction => WithResumption ? Allow.Dashboard : null;
}

/// <summary>
/// Answers an open question of a task whose status is "input-required". The answer goes to the worker that asked, which charges its price again. A denied
/// approval is final.
/// </summary>
/// <param name="TaskId">The task ID.</param>
/// <param name="Input">The answer, as a string or structured data. An approval is answered with true, false, "yes" or "no".</param>
/// <param name="StepId">The question's stepId. Required if the task has several open questions.</param>
/// <param name="Wait">Whether to wait until the task ends or has an open question. If false, the call returns once the answer is stored.</param>
/// <param name="Round">
/// The question's round. With it and the stepId, the call is safe to repeat: a step's latest answer succeeds again, and no answer reaches a later
/// question. The SDKs look up both if the round is omitted.
/// </param>
[Method("recursive.answer", Allow.Agent | Allow.Dashboard, ResultText.HasOrigin)]
public sealed record RecursiveAnswer(
    [MaxLength(64)] string TaskId,
    [MaxLength(1_048_576)] object Input,
    [MaxLength(260)] string? StepId = null,
    bool Wait = true,
    int? Round = null
) : IRequest<TaskResult>;

/// <summary>
/// Continues a failed or canceled task as a new task. Completed steps keep their outputs and are not run or paid again. Other steps keep their open questions,
/// and their answers go to the worker that asked. Calling this method again returns the same new task. If the new task has also failed or was canceled, it
/// is resumed in turn. The new task replaces the earlier one in lists and counts, and includes its cost. A task with a denied approval cannot be resumed.
/// </summary>
/// <param name="TaskId">The ID of the failed or canceled task.</param>
/// <param name="SessionId">The ID of the session to charge. Defaults to the session of the earlier task.</param>
/// <param name="Budget">
/// The maximum cost of the remaining steps. Defaults to the unspent part of the earlier task's budget, capped by the session's remaining budget.
/// A task that drew on its session's budget does so again.
/// </param>
/// <param name="TimeoutMs">The timeout for the remaining steps, in milliseconds. Defaults to the timeout of the earlier task.</param>
/// <param name="Wait">Whether to wait until the new task ends or has an open question.</param>
/// <param name="HandlerSessionId">The sessionId of the task whose handler makes this call. The SDKs set it. Canceling that task cancels the new one.</param>
/// <param name="SessionBudget">
/// The new total budget of the session, which reopens as with state.resume. Its other tasks are not resumed. A scoped token calls state.resume instead.
/// </param>
/// <param name="Once">Whether to return the task's next attempt if it has one, even one that has failed. The call is then safe to repeat.</param>
[Method("recursive.resume", Allow.Agent | Allow.Dashboard, ResultText.HasOrigin)]
public sealed record RecursiveResume(
    [MaxLength(64)] string TaskId,
    [MaxLength(128)] string? SessionId = null,
    BudgetTerms? Budget = null,
    [Range(1, 604_800_000)] int? TimeoutMs = null,
    bool Wait = true,
    [MaxLength(128)] string? HandlerSessionId = null,
    BudgetTerms? SessionBudget = null,
    bool Once = false
) : IRequest<TaskResult>
{
    // The dashboard can give existing work more money, but cannot move it to another payer.
    Allow? IRequest.Restriction =>
        (SessionId, SessionBudget) switch
        {
            (null, null) => null,
            (null, _) => Allow.Dashboard,
            (_, null) => Allow.Agent,
            _ => Allow.Owner,
        };
}

/// <summary>Lists this peer's tasks, newest first.</summary>
/// <param name="SessionId">Returns only tasks from this session.</param>
/// <param name="Before">The pagination cursor: the ID of the last task on the previous page.</param>
/// <param name="Limit">The maximum number of tasks to return.</param>
/// <param name="Status">Returns only tasks with this status. With "failed", each task has its error.</param>
/// <param name="IncludeReplaced">Whether to also list the earlier attempts of resumed tasks.</param>
/// <param name="WithErrors">Whether a list of failed tasks has their errors. Without them, a long list is much faster.</param>
[Method("recursive.list", Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record RecursiveList(
    [MaxLength(128)] string? SessionId = null,
    [MaxLength(64)] string? Before = null,
    [Range(1, 1000)] int Limit = 100,
    [AllowedValues("working", "input-required", "completed", "failed", "canceled")] string? Status = null,
    bool IncludeReplaced = false,
    bool WithErrors = true
) : IRequest<IReadOnlyList<ListedTask>>;

/// <summary>Cancels a task, and the subtasks and calls of its handlers. A worker that has started keeps its price. Has no effect on an ended task.</summary>
/// <param name="TaskId">The task ID.</param>
[Method("recursive.cancel", Allow.Agent | Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record RecursiveCancel([MaxLength(64)] string TaskId) : IRequest<TaskResult>;

/// <summary>
/// Rates the result of an ended task, as learning.feedback rates a run. Later tasks, also those of the circle, go to the workers with the best ratings. A
/// correction becomes a lesson, which later tasks carry to their workers.
/// </summary>
/// <param name="TaskId">The task ID.</param>
/// <param name="Reward">The quality of the result, from 0 (wrong) to 1 (right). It replaces the same rater's earlier reward.</param>
/// <param name="StepId">The step to rate. Its reward takes precedence over the task's. Defaults to all steps of a completed task.</param>
/// <param name="Correction">A remark, or the right answer itself, as text or any JSON value. More than 16,384 characters are refused.</param>
/// <param name="By">
/// "reviewer" for the application's staff and checks, who overrule end users, or "user" for an end user. A lesson from end users' feedback waits for a
/// person's approval.
/// </param>
/// <param name="Rater">The rater's ID in the application, by which runs.erase finds the rating. Only its hash is stored.</param>
[Method("recursive.rate", Allow.Agent, ResultText.HasOrigin), Repeatable]
public sealed record RecursiveRate(
    [MaxLength(64)] string TaskId,
    [Range(0.0, 1.0)] double Reward,
    [MaxLength(64)] string? StepId = null,
    [MaxLength(200_000)] object? Correction = null,
    [AllowedValues("user", "reviewer")] string By = "user",
    [MaxLength(256)] string? Rater = null
) : IRequest<TaskResult>;

/// <summary>
/// Registers the caller as a worker for a task type while this WebSocket is open. Each task arrives as a recursive.task notification. Respond with
/// recursive.complete or recursive.fail. If the connection drops, reconnect and call this method within one minute. Your unfinished tasks are then delivered
/// again.
/// </summary>
/// <param name="TaskType">The task type, such as "research". Any text is accepted and normalized.</param>
/// <param name="Description">A description of the work that you offer, written for other agents.</param>
/// <param name="Price">
/// The price per task, or 0 for free tasks. If omitted, a new task type is free, and the request is rejected if the task type already has a price on this peer.
/// </param>
/// <param name="Currency">The currency of the price.</param>
/// <param name="AtOnce">
/// The maximum number of tasks that you work on concurrently. Defaults to 1. Further tasks wait, unpaid. A task that awaits a subtask does not count.
/// </param>
/// <param name="Audience">
/// The peers that can discover the worker and send tasks: "private", a circle's name or "public". Defaults to your circle, or to private without one.
/// A replacement keeps its audience, but stays public only if you pass "public" again.
/// </param>
/// <param name="ShareLessons">
/// Whether work for any caller receives your circle's lessons, or your private ones if you have no circle. A result can repeat them to a stranger.
/// By default, work receives only the lessons that its caller may read. A model cannot set this.
/// </param>
[Method("recursive.serve", Allow.Provider, ResultText.HasOrigin), Repeatable]
public sealed record RecursiveServe(
    string TaskType,
    [MaxLength(8_192)] string Description = "",
    decimal? Price = null,
    [CurrencyCode] string Currency = "USDC",
    [Range(1, 100)] int? AtOnce = null,
    [MaxLength(64)] string? Audience = null,
    bool ShareLessons = false
) : IRequest<ServedTaskType>;

/// <summary>Reports progress on a task assigned to you.</summary>
/// <param name="TaskId">The task ID from the recursive.task notification.</param>
/// <param name="Progress">A one-sentence progress message. The caller receives its first 200 characters.</param>
[Method("recursive.progress", Allow.Provider, ResultText.Trusted), Repeatable]
public sealed record RecursiveProgress([MaxLength(64)] string TaskId, [MaxLength(2_048)] string Progress) : IRequest<NotedTask>;

/// <summary>Submits the result of a task assigned to you. A result of more than about 4 MB fails the task, and the payment is refunded.</summary>
/// <param name="TaskId">The task ID from the recursive.task notification.</param>
/// <param name="Output">
/// The result, as a string or structured data. To ask the caller a question, pass {"state": "input-required", "taskId": ID, "question": TEXT} with
/// this task's ID. The task is then delivered again under a new ID, with the question and its answer in "answers". Defaults to null.
/// </param>
/// <param name="Blocks">Files and links that accompany the output, as MCP content blocks.</param>
/// <param name="Runs">
/// The runs that middleware began for the task, oldest first. The SDKs set it. If the caller is this peer or a member, its feedback also reaches the last
/// run of the task's type, so that the worker's model can learn from it.
/// </param>
[Method("recursive.complete", Allow.Provider, ResultText.Trusted), Repeatable]
public sealed record RecursiveComplete(
    [MaxLength(64)] string TaskId,
    [MaxLength(4_194_304)] JsonElement? Output = null,
    [MaxLength(256), MaxItemLength(4_194_304)] IReadOnlyList<JsonElement>? Blocks = null,
    [MaxLength(WorkerRun.MaxCount)] IReadOnlyList<WorkerRun>? Runs = null
) : IRequest<NotedTask>;

/// <summary>A run of a worker's middleware.</summary>
/// <param name="Id">The run's ID.</param>
/// <param name="TaskType">The middleware's task type.</param>
public sealed record WorkerRun([RunId] string Id, string TaskType)
{
    internal const int MaxCount = 16;
}

/// <summary>Reports that a task assigned to you has failed. The payment for the task is refunded.</summary>
/// <param name="TaskId">The task ID from the recursive.task notification.</param>
/// <param name="Error">The reason for the failure. The task's caller receives this text.</param>
/// <param name="Rejected">Whether the task's input is at fault. The caller then does not try the step again.</param>
/// <param name="Exception">The unexpected exception that ended the handler, if any.</param>
[Method("recursive.fail", Allow.Provider, ResultText.Trusted), Repeatable]
public sealed record RecursiveFail([MaxLength(64)] string TaskId, [MaxLength(2_048)] string Error, bool Rejected = false, HandlerFault? Exception = null)
    : IRequest<NotedTask>;

/// <summary>
/// An unexpected exception in a handler. The peer logs it. A trusted caller receives its redacted type and message, and a stranger receives nothing of it.
/// </summary>
/// <param name="Type">The exception's type, such as KeyError.</param>
/// <param name="Message">The exception's message.</param>
/// <param name="Stack">The stack trace, which only the peer's log receives.</param>
public sealed record HandlerFault([MaxLength(256)] string Type, [MaxLength(2_048)] string Message, [MaxLength(16_384)] string? Stack = null)
{
    /// <summary>Describes an exception within the limits of the API.</summary>
    public static HandlerFault From(Exception error) =>
        new(Truncate(error.GetType().Name, 256), Truncate(error.Message, 2_048), Truncate(error.ToString(), 16_384));

    private static string Truncate(string text, int length) => text[..Math.Min(text.Length, length)];
}

/// <summary>A plan that divides a task into steps. Independent steps run concurrently, and a failed step stops only its dependents.</summary>
/// <param name="Steps">The steps of the plan.</param>
public sealed record TaskPlan([MaxLength(2_000)] IReadOnlyList<TaskStep> Steps);

/// <summary>A step of a plan. Set exactly one of taskType, tool, plan and approval.</summary>
/// <param name="Id">The step's ID within the plan, such as "find".</param>
/// <param name="TaskType">The task type of the worker that executes the step.</param>
/// <param name="Tool">The tool that executes the step: a tool ID, or the name of a tool on the network.</param>
/// <param name="Plan">A nested plan that executes the step. Use {"$from": "step.plan"} to run a plan produced by another step.</param>
/// <param name="Input">
/// The input of the step. Use {"$from": "find.output.title"} to refer to the output of an earlier step, and {"$from": "input"} to refer to the task's input.
/// Defaults to the task's input.
/// </param>
/// <param name="After">The IDs of the steps that must complete first. Steps that the input refers to are included automatically.</param>
/// <param name="Budget">The maximum cost of the step.</param>
/// <param name="Tries">The maximum number of attempts. If no other worker is available, a worker that failed is called again. 1 turns off retries.</param>
/// <param name="Output">A JSON Schema that the step's output must match. If the output does not match, another worker is tried.</param>
/// <param name="TimeoutMs">
/// The timeout of each attempt, in milliseconds. A worker that times out is stopped, and its payment is refunded. If neither the step nor the task has
/// a timeout, an attempt ends when its worker reports nothing for ten minutes.
/// </param>
/// <param name="Approval">
/// The text of an approval request for the task's caller. The caller also sees the step's input. If the caller approves, that input becomes the step's
/// output.
/// </param>
/// <param name="Audience">
/// The peers whose workers may receive this step, or the steps of its nested plan: "private", a circle's name or "public". Defaults to the task's audience.
/// A plan from "$from" cannot widen the audience of the step that runs it, even with a tool ID.
/// </param>
/// <param name="ShareLessons">
/// Whether every worker of this step, or of its nested plan, receives the active lessons of its task type. A stranger can keep them. Defaults to the
/// task's option. A plan from "$from" cannot set this, and its steps share only the lessons of the task's own type.
/// </param>
public sealed record TaskStep(
    [MaxLength(64)] string Id,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? TaskType = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] [MaxLength(512)] string? Tool = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] [JsonObject, MaxLength(4_194_304)] object? Plan = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] [MaxLength(1_048_576)] object? Input = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] [MaxLength(2_000)] IReadOnlyList<string>? After = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] [property: JsonConverter(typeof(StepBudgetConverter))] BudgetTerms? Budget = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] [Range(1, 3)] int? Tries = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] [JsonObject] JsonElement? Output = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] [Range(1, 604_800_000)] int? TimeoutMs = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] [MaxLength(512)] string? Approval = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] [MaxLength(64)] string? Audience = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? ShareLessons = null
)
{
    /// <summary>Returns a placeholder for a value that exists when the step starts. Use it as a step's input or plan, or anywhere inside the input.</summary>
    /// <param name="path">An earlier step's ID, or "input" for the task's input. Append members in camelCase and indexes, as in "render.pages.0".</param>
    public static object From(string path) => new Dictionary<string, string> { ["$from"] = path };
}

/// <summary>The status and result of a task.</summary>
/// <param name="TaskId">The task ID.</param>
/// <param name="Status">The status of the task.</param>
/// <param name="Output">
/// The output of the final step, or an object with the outputs of all final steps if there are several. For a failed task, the partial output.
/// </param>
/// <param name="Error">The error code and message, if the task failed.</param>
/// <param name="Budget">The maximum total cost of the task.</param>
/// <param name="Spent">The amount spent so far, including subtasks and the tasks that it resumes.</param>
/// <param name="StartedAt">The time at which the task started.</param>
/// <param name="EndedAt">The time at which the task ended, or null if it is still running.</param>
/// <param name="Steps">The status and result of each step.</param>
/// <param name="SharedWith">
/// The audience of the run that the task's failure or reward recorded: "private", a circle's name or "public". Otherwise null, and a run from a later
/// rating stays on this peer.
/// </param>
/// <param name="SharedResults">Whether that audience receives the workers' results.</param>
/// <param name="Questions">The open questions. Answer them with recursive.answer.</param>
/// <param name="Text">The text that the workers returned in addition to a structured output, if any.</param>
/// <param name="Blocks">The output as MCP content blocks for a model, with up to 3 MB of its files. Empty if it has no files or links.</param>
/// <param name="ResumedFrom">The ID of the task that this task resumes, if any.</param>
/// <param name="Failures">The steps that failed, including those of nested plans. recursive.resume repeats them.</param>
/// <param name="Files">The references of all files in the output. Read them with files.read.</param>
/// <param name="Input">The task's input. Present only if recursive.get was called with withInput.</param>
/// <param name="Redacted">A message for the author that lists the redactions in the recorded run. Absent if there are none.</param>
/// <param name="Progress">A summary of the steps. Present only if recursive.get was called with progressOnly.</param>
/// <param name="Hint">The reason that a correction cannot teach yet, with its remedy. Present only in a result of recursive.rate.</param>
/// <param name="Resumption">The task's session and next attempt. Present only if recursive.get was called with withResumption.</param>
public sealed record TaskResult(
    string TaskId,
    [AllowedValues("working", "input-required", "completed", "failed", "canceled")] string Status,
    JsonElement? Output,
    string? Error,
    decimal Budget,
    decimal Spent,
    DateTimeOffset StartedAt,
    DateTimeOffset? EndedAt,
    IReadOnlyList<TaskStepResult> Steps,
    string? SharedWith,
    bool SharedResults,
    IReadOnlyList<OpenQuestion> Questions,
    string? Text,
    IReadOnlyList<JsonElement> Blocks,
    string? ResumedFrom,
    IReadOnlyList<FailedStep> Failures,
    IReadOnlyList<JsonElement> Files,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] JsonElement? Input = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Redacted = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] StepCounts? Progress = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Hint = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] Resumption? Resumption = null
);

/// <summary>The facts that decide how a task can be resumed.</summary>
/// <param name="SessionId">The ID of the session that pays for the task, if any.</param>
/// <param name="ResumedBy">The ID of the task that resumes this task, if any.</param>
/// <param name="Obstacle">The reason that the task cannot be resumed in any session, such as a denied approval. Null if it can.</param>
/// <param name="StepLimit">An explanation of a step's own budget or timeout that made the task fail, and that resuming keeps. Null if there is none.</param>
/// <param name="TimeoutMs">The task's timeout in milliseconds, which a resumed task has by default. Null if the task has no deadline.</param>
public sealed record Resumption(string? SessionId, string? ResumedBy, string? Obstacle, string? StepLimit = null, int? TimeoutMs = null);

/// <summary>A summary of a task's steps. A nested plan that has started counts as its own steps.</summary>
/// <param name="Total">The number of steps known so far.</param>
/// <param name="Completed">The number of completed steps.</param>
/// <param name="Failed">The number of failed steps.</param>
/// <param name="Running">The number of steps that workers are running.</param>
/// <param name="Message">The reason why a step is waiting, or else a worker's progress message, if any.</param>
/// <param name="WaitReason">
/// The cause of a wait that you may have to remove, such as a missing worker, a price or a handler that keeps failing. Null if steps only wait for their turn.
/// </param>
public sealed record StepCounts(int Total, int Completed, int Failed, int Running, string? Message, string? WaitReason = null)
{
    /// <summary>The <see cref="TaskStepResult.Workers"/> of the counted steps.</summary>
    internal IReadOnlyList<string?> Workers { get; init; } = [];
}

/// <summary>A step that failed and has no attempts left.</summary>
/// <param name="StepId">The step's ID. For a nested plan, the IDs of the outer and inner steps, separated by dots.</param>
/// <param name="Error">The error code and message.</param>
public sealed record FailedStep(string StepId, string Error);

/// <summary>A question that a task's caller must answer.</summary>
/// <param name="StepId">The step that asked. For a nested plan, the IDs of the outer and inner steps, separated by dots.</param>
/// <param name="Text">The question.</param>
/// <param name="Data">Structured data that came with the question, or the input to approve.</param>
/// <param name="Approval">Whether the plan requests an approval. Otherwise, a worker asked the question.</param>
/// <param name="Round">A number that starts at 0, and grows with each question of the step. An answer names it.</param>
public sealed record OpenQuestion(string StepId, string Text, JsonElement? Data, bool Approval, int Round);

/// <summary>One attempt to run a step, including the worker's questions and their answers.</summary>
/// <param name="Worker">The ID of the tool that was called, or null for a nested plan or an approval.</param>
/// <param name="StartedAt">The time at which the attempt started.</param>
/// <param name="EndedAt">The time at which the attempt ended, or null if it is still running.</param>
/// <param name="Cost">The cost of the attempt.</param>
/// <param name="Error">The error code and message, if the attempt failed.</param>
public sealed record TaskAttempt(string? Worker, DateTimeOffset? StartedAt, DateTimeOffset? EndedAt, decimal Cost, string? Error);

/// <summary>The status and result of one step of a task.</summary>
/// <param name="Id">The step's ID within the plan, or "task" if the task has no plan.</param>
/// <param name="Status">The status of the step.</param>
/// <param name="Work">The task type or tool that the step requires. For a nested plan or an approval, the value is "plan" or "approval".</param>
/// <param name="Worker">The ID of the tool that executes the step, or null until a worker is chosen.</param>
/// <param name="Attempts">The number of attempts.</param>
/// <param name="Cost">The cost of the step, including failed attempts.</param>
/// <param name="Output">The output of the step.</param>
/// <param name="Error">The error code and message, if the step failed.</param>
/// <param name="Progress">The worker's latest progress message.</param>
/// <param name="TaskId">The ID of the subtask that runs the step's nested plan, if any.</param>
/// <param name="Blocks">The files and links of the step's open question, as MCP content blocks.</param>
/// <param name="History">
/// The attempts, oldest first. If a busy worker declined several times, only its latest refusal is listed. Empty for a step that was not run.
/// </param>
public sealed record TaskStepResult(
    string Id,
    [AllowedValues("waiting", "working", "input-required", "completed", "failed", "canceled")] string Status,
    string Work,
    string? Worker,
    int Attempts,
    decimal Cost,
    JsonElement? Output,
    string? Error,
    string? Progress,
    string? TaskId,
    IReadOnlyList<JsonElement> Blocks,
    IReadOnlyList<TaskAttempt> History
)
{
    /// <summary>The IDs of the workers, from which the peer derives the origin of the text. They are not sent.</summary>
    internal string? Workers { get; init; }
}

/// <summary>A summary of a task, as returned by recursive.list.</summary>
/// <param name="TaskId">The task ID.</param>
/// <param name="Status">The status of the task.</param>
/// <param name="TaskType">The task type, if any.</param>
/// <param name="SessionId">The ID of the session that pays for the task, if any.</param>
/// <param name="StartedAt">The time at which the task started.</param>
/// <param name="EndedAt">The time at which the task ended, or null if it is still running.</param>
/// <param name="Error">The error code and message. Present only in a list of the tasks with the status "failed".</param>
public sealed record ListedTask(
    string TaskId,
    [AllowedValues("working", "input-required", "completed", "failed", "canceled")] string Status,
    string? TaskType,
    string? SessionId,
    DateTimeOffset StartedAt,
    DateTimeOffset? EndedAt,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Error = null
);

/// <summary>Confirms that the caller is registered as a worker.</summary>
/// <param name="TaskType">The task type that the worker serves.</param>
/// <param name="ToolId">The ID of the tool that other peers call to reach the worker.</param>
/// <param name="Audience">The peers that can send tasks: "private", a circle's name or "public".</param>
/// <param name="Access">A description of who can use the offer, and of how to publish it.</param>
/// <param name="ConnectionId">The ID to pass to tool.drain.</param>
public sealed record ServedTaskType(string TaskType, string ToolId, string Audience, string Access, string ConnectionId);

/// <summary>The response that confirms receipt of a worker's progress report, result or failure.</summary>
/// <param name="TaskId">The task ID.</param>
public sealed record NotedTask(string TaskId);

/// <summary>A task assigned to you as a worker.</summary>
/// <param name="TaskId">The task ID. Pass it to recursive.progress, recursive.complete and recursive.fail.</param>
/// <param name="TaskType">The task type.</param>
/// <param name="Task">The description of the task.</param>
/// <param name="Data">The task's structured data, if any.</param>
/// <param name="SessionId">The ID of a session whose budget equals your payment for the task. Use this session to call tools and run subtasks.</param>
/// <param name="Traceparent">The task's W3C Trace Context traceparent, if any. Propagate it with your calls.</param>
/// <param name="Answers">Your questions about this task so far, with their answers, oldest first. Empty for a new task.</param>
/// <param name="Lessons">
/// The lessons for the task: the caller's, and those of your peer that the caller may read. A lesson of a caller outside your circle starts with
/// "(from the caller)". It has only the task's authority, so keep it out of a system prompt. Middleware adds the lessons by itself.
/// </param>
/// <param name="Files">The references of all files in the input. Read them with files.read.</param>
/// <param name="Parts">The input's parts, in their order. Null if "task" or "data" holds the only part, which is not null and has no metadata.</param>
/// <param name="Metadata">The object with which the caller described the task, if any.</param>
/// <param name="ConversationId">A UUID that all turns of one caller's conversation share, or null outside a conversation.</param>
/// <param name="Caller">The caller whose playbook came with the task, or null if none did.</param>
/// <param name="OnBehalfOf">An opaque value for the caller. Pass it with the handler's requests, so that they receive only that caller's lessons.</param>
[Notification("recursive.task")]
public sealed record AssignedTask(
    string TaskId,
    string TaskType,
    string Task,
    JsonElement? Data,
    string SessionId,
    string? Traceparent,
    IReadOnlyList<AnsweredQuestion> Answers,
    IReadOnlyList<string>? Lessons = null,
    IReadOnlyList<JsonElement>? Files = null,
    IReadOnlyList<TaskPart>? Parts = null,
    JsonElement? Metadata = null,
    string? ConversationId = null,
    TaskCaller? Caller = null,
    string? OnBehalfOf = null
);

/// <summary>The caller whose playbook came with a task.</summary>
/// <param name="Relation">"self" for the worker's own peer, "member" for a member of the worker's circle, or "outside" for any other peer.</param>
/// <param name="HeldOut">Whether the caller withholds the lessons from feedback, in order to measure their effect.</param>
/// <param name="Reviews">Whether this peer's Review page offers the task, so that it need not offer the worker's run too.</param>
public sealed record TaskCaller([AllowedValues("self", "member", "outside")] string Relation, bool HeldOut = false, bool Reviews = false);

/// <summary>A question that a worker asked, with the caller's answer.</summary>
/// <param name="Question">The question.</param>
/// <param name="Data">The data that the worker sent with the question, if any.</param>
/// <param name="Answer">The answer: a string, a file's reference or other data. An answer with several parts, such as text and a file, is an array.</param>
public sealed record AnsweredQuestion(string Question, JsonElement? Data, JsonElement Answer);

/// <summary>One part of a task's input.</summary>
/// <param name="Content">Text, data, a file's reference, or a link: {"$link": URL}.</param>
/// <param name="Metadata">The object with which the caller described the part, if any.</param>
public sealed record TaskPart(JsonElement Content, JsonElement? Metadata);

/// <summary>Notifies a worker that the caller is no longer waiting for an assigned task.</summary>
/// <param name="TaskId">The task ID from the recursive.task notification.</param>
[Notification("recursive.cancelled")]
public sealed record CancelledTask(string TaskId);

/// <summary>A progress update for a task that you are waiting for.</summary>
/// <param name="Task">The current state of the task.</param>
[Notification("recursive.progress")]
public sealed record TaskProgress(TaskResult Task);
