using System.ComponentModel.DataAnnotations;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Client.Api;

/// <summary>Starts a session with a budget.</summary>
/// <param name="Budget">The total budget of the session.</param>
/// <param name="AgentId">The ID of the agent that owns the session.</param>
/// <param name="Context">Arbitrary JSON to store and return with the session.</param>
/// <param name="IdempotencyKey">
/// The idempotency key. A retry with the same key and parameters returns the existing session. A repeat with a larger budget raises that session's
/// budget, and reopens the session if it has ended.
/// </param>
/// <param name="MaxTokens">The number of input and output tokens after which model requests are rejected. The default is no limit.</param>
[Method("state.begin", Allow.Agent | Allow.Remote, ResultText.HasOrigin)]
public sealed record StateBegin(
    BudgetTerms Budget,
    [MaxLength(256)] string? AgentId = null,
    object? Context = null,
    [MaxLength(256), IdempotencyKey] string? IdempotencyKey = null,
    [Range(1, int.MaxValue)] int? MaxTokens = null
) : IRequest<Session>;

/// <summary>A spending limit. Every method accepts a plain amount in its place, so "budget": 5 is the same as "budget": {"max": 5}.</summary>
/// <param name="Max">The maximum total amount to spend.</param>
/// <param name="Currency">The currency of the amount. Defaults to the currency of the request's session or channel, or else to USDC.</param>
[TakesBack(typeof(Budget)), System.ComponentModel.TypeConverter(typeof(BudgetTextConverter))]
public sealed record BudgetTerms(decimal Max, [CurrencyCode] string? Currency = null)
{
    /// <summary>Converts an amount to a budget in the default currency.</summary>
    public static implicit operator BudgetTerms(decimal max) => FromDecimal(max);

    /// <summary>Creates a budget in the default currency.</summary>
    public static BudgetTerms FromDecimal(decimal max) => new(max);
}

/// <summary>Returns a session, including its trace.</summary>
/// <param name="SessionId">The session ID.</param>
/// <param name="From">The index of the first step to return. A negative value counts from the end, so -1 returns only the last step.</param>
/// <param name="TaskText">Whether to read the long inputs and outputs of the newest 100 tasks. Otherwise a notice refers to the task.</param>
/// <param name="WithOutlay">Whether to return the session's outlay. The time that this takes grows with the number of open tasks.</param>
[Method("state.get", Allow.Agent | Allow.Remote | Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record StateGet([MaxLength(128)] string SessionId, int From = 0, bool TaskText = true, bool WithOutlay = false) : IRequest<Session>;

/// <summary>Lists sessions, newest first.</summary>
/// <param name="Limit">The maximum number of sessions to return.</param>
/// <param name="Before">The pagination cursor: the ID of the last session on the previous page.</param>
[Method("state.list", Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record StateList([Range(1, 100)] int Limit = 20, [MaxLength(128)] string? Before = null) : IRequest<IReadOnlyList<ListedSession>>;

/// <summary>
/// Ends a session, so that it accepts no new work. Its tasks and running calls continue and are paid, and the result counts them. To stop them, call
/// state.cancel. Ending a session that has already ended has no effect.
/// </summary>
/// <param name="SessionId">The session ID.</param>
/// <param name="Result">The result to store with the session, as arbitrary JSON.</param>
/// <param name="From">The index of the first step to return. A negative value counts from the end, so -1 returns only the last step.</param>
[Method("state.end", Allow.Agent | Allow.Remote, ResultText.HasOrigin), Repeatable]
public sealed record StateEnd([MaxLength(128)] string SessionId, object? Result = null, int From = 0) : IRequest<Session>;

/// <summary>
/// Ends a session, and stops all work that it caused: its tasks, tool calls and model requests, and those of its tasks' handlers, whichever session pays. Work
/// that another caller also awaits continues. A stopped tool call is refunded, but a worker that has started keeps its price. Also works after state.end. A
/// token can cancel only a session whose running tasks it started.
/// </summary>
/// <param name="SessionId">The session ID.</param>
/// <param name="From">The index of the first step to return. A negative value counts from the end, so -1 returns only the last step.</param>
[Method("state.cancel", Allow.Agent | Allow.Remote | Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record StateCancel([MaxLength(128)] string SessionId, int From = 0) : IRequest<Session>;

/// <summary>
/// Continues a session: reopens it if it has ended or was canceled, sets its budget, and resumes its failed and canceled tasks. Returns once those tasks
/// are stored, and state.get counts them as they finish. They draw on the session's budget, each within its own. A task with a denied approval stays
/// failed, and a token resumes only its own tasks. The tasks of 'hyperspace batch' are resumed only by that command.
/// </summary>
/// <param name="SessionId">The session ID.</param>
/// <param name="Budget">The new total budget. It cannot be lowered below the amount that is spent and reserved. Defaults to the current one.</param>
/// <param name="Tasks">Whether to resume the failed and canceled tasks. If false, the call only reopens the session and sets its budget.</param>
/// <param name="From">The index of the first step to return. A negative value counts from the end, so -1 returns only the last step.</param>
/// <param name="TaskBudget">The maximum cost of each task's remaining steps. Defaults to the unspent part of the task's own budget, if it has one.</param>
/// <param name="StartedUntil">Resumes only the tasks that started until this time. With the start of the newest task, the call is safe to repeat.</param>
/// <param name="TaskTimeoutMs">The timeout for each task's remaining steps, in milliseconds. Defaults to the task's own timeout.</param>
[Method("state.resume", Allow.Agent | Allow.Dashboard, ResultText.HasOrigin)]
public sealed record StateResume(
    [MaxLength(128)] string SessionId,
    BudgetTerms? Budget = null,
    bool Tasks = true,
    int From = 0,
    BudgetTerms? TaskBudget = null,
    DateTimeOffset? StartedUntil = null,
    [Range(1, 604_800_000)] int? TaskTimeoutMs = null
) : IRequest<Session>;

/// <summary>Checks whether a session currently allows an operation with the given cost. No budget is reserved.</summary>
/// <param name="SessionId">The session ID.</param>
/// <param name="Operation">The name of the operation, such as inference.request.</param>
/// <param name="EstimatedCost">The estimated cost of the operation, in the session's currency.</param>
[Method("guard.check", Allow.Agent, ResultText.Trusted), Repeatable]
public sealed record GuardCheck([MaxLength(128)] string SessionId, [MaxLength(256)] string Operation, decimal EstimatedCost) : IRequest<GuardVerdict>;

/// <summary>A session, which groups an agent's operations under one budget.</summary>
/// <param name="Id">The session ID.</param>
/// <param name="AgentId">The ID of the agent that owns the session, if specified.</param>
/// <param name="Status">The status of the session: "active" or "ended".</param>
/// <param name="Budget">The session's spending limit and usage.</param>
/// <param name="StartedAt">The time at which the session started.</param>
/// <param name="EndedAt">The time at which the session ended, or null if it is active.</param>
/// <param name="Context">The context that was passed to state.begin.</param>
/// <param name="Result">The result that was passed to state.end.</param>
/// <param name="Trace">The newest 10,000 operations, in order. Beyond 4 MiB of inputs and outputs, a notice replaces the oldest text.</param>
/// <param name="Steps">The number of operations, including those that the trace no longer lists.</param>
/// <param name="RunningTasks">The number of tasks that have not ended, including those that wait for a worker or an answer.</param>
/// <param name="RunningCalls">The number of tool calls and model requests that are running.</param>
/// <param name="Tasks">The session's tasks by status, with their cost and their failures.</param>
/// <param name="Outlay">The amount spent, plus the payments of open tasks and running calls, which are still reserved. Present with 'withOutlay'.</param>
public sealed record Session(
    string Id,
    string? AgentId,
    [AllowedValues("active", "ended")] string Status,
    Budget Budget,
    DateTimeOffset StartedAt,
    DateTimeOffset? EndedAt,
    JsonElement? Context,
    JsonElement? Result,
    IReadOnlyList<TraceStep> Trace,
    int Steps,
    int RunningTasks,
    int RunningCalls,
    SessionTasks Tasks,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] decimal? Outlay = null
);

/// <summary>All tasks of a session, by status. Their subtasks do not count, and a resumed task replaces its earlier attempt.</summary>
/// <param name="Total">The number of tasks.</param>
/// <param name="Waiting">The number of tasks that wait for a worker, including those of a burst that an SDK still holds back.</param>
/// <param name="Running">The number of tasks with a running step.</param>
/// <param name="Asking">The number of tasks with an open question or approval.</param>
/// <param name="Completed">The number of completed tasks.</param>
/// <param name="Failed">The number of failed tasks.</param>
/// <param name="Canceled">The number of canceled tasks.</param>
/// <param name="Cost">The cost of the tasks and attempts that have ended, less refunds, in the session's currency.</param>
/// <param name="Failures">The failed tasks grouped by reason, largest group first.</param>
/// <param name="WaitReason">The cause of a wait that you may have to remove, such as a price. Null if tasks only wait for their turn.</param>
/// <param name="Denied">The number of failed tasks with a denied approval, which cannot be resumed.</param>
public sealed record SessionTasks(
    int Total,
    int Waiting,
    int Running,
    int Asking,
    int Completed,
    int Failed,
    int Canceled,
    decimal Cost,
    IReadOnlyList<FailureReason> Failures,
    string? WaitReason,
    int Denied
);

/// <summary>The tasks of a session that failed for one reason.</summary>
/// <param name="Reason">Their error. An ellipsis replaces each number, ID or quoted text in which their errors differ.</param>
/// <param name="Count">The number of tasks.</param>
public sealed record FailureReason(string Reason, int Count)
{
    /// <inheritdoc cref="TraceStep.Workers"/>
    internal string? Workers { get; init; }
}

/// <summary>A summary of a session, as returned by state.list.</summary>
/// <param name="Id">The session ID.</param>
/// <param name="AgentId">The ID of the agent that owns the session, if specified.</param>
/// <param name="Status">The status of the session: "active" or "ended".</param>
/// <param name="Budget">The session's spending limit and usage.</param>
/// <param name="StartedAt">The time at which the session started.</param>
/// <param name="EndedAt">The time at which the session ended, or null if it is active.</param>
/// <param name="Steps">The number of steps in the session's trace.</param>
/// <param name="LastUsedAt">The time at which the last step started, or the session's start if it has no steps.</param>
/// <param name="Tasks">The session's tasks by status, with their cost and their failures.</param>
public sealed record ListedSession(
    string Id,
    string? AgentId,
    [AllowedValues("active", "ended")] string Status,
    Budget Budget,
    DateTimeOffset StartedAt,
    DateTimeOffset? EndedAt,
    int Steps,
    DateTimeOffset LastUsedAt,
    SessionTasks Tasks
);

/// <summary>The spending limit and usage of a session.</summary>
/// <param name="Max">The maximum total amount that the session may spend.</param>
/// <param name="Spent">The amount spent so far, including reported outside costs, which can exceed max.</param>
/// <param name="Reserved">The amount reserved for calls in flight.</param>
/// <param name="Remaining">The amount available for new calls: max minus spent and reserved, and at least 0.</param>
/// <param name="Currency">The currency of all amounts in the budget.</param>
/// <param name="Tokens">The input and output tokens that models have used. Absent if there are none.</param>
/// <param name="MaxTokens">The token limit. Absent if there is none.</param>
public sealed record Budget(
    decimal Max,
    decimal Spent,
    decimal Reserved,
    decimal Remaining,
    string Currency,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] long? Tokens = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] long? MaxTokens = null
);

/// <summary>An operation recorded in a session's trace. It is also a step of a run, for selfImproving.recordTrajectory.</summary>
/// <param name="Index">The zero-based position of the step in the trace.</param>
/// <param name="Kind">The kind of operation, such as "tool" or "payment".</param>
/// <param name="Name">The tool ID or the name of the operation.</param>
/// <param name="StartedAt">The time at which the operation started.</param>
/// <param name="DurationMs">The duration of the operation, in milliseconds.</param>
/// <param name="Cost">The cost of the operation, in the session's currency.</param>
/// <param name="Ok">Whether the operation succeeded.</param>
/// <param name="Error">The error code and message, if the operation failed.</param>
/// <param name="Input">The input of the operation.</param>
/// <param name="Output">The output of the operation.</param>
/// <param name="Currency">The currency of the cost.</param>
public sealed record TraceStep(
    int Index,
    string Kind,
    string Name,
    DateTimeOffset StartedAt,
    double DurationMs,
    decimal Cost,
    bool Ok,
    string? Error,
    JsonElement? Input,
    JsonElement? Output,
    string Currency
) : RunStep(Name, Kind: Kind, Input: Input, Output: Output, Cost: Cost, Currency: Currency, DurationMs: DurationMs, Ok: Ok, Error: Error)
{
    /// <summary>The tool ID or the name of the operation.</summary>
    public new string Name
    {
        get => base.Name!;
        init => base.Name = value;
    }

    /// <summary>The IDs of the workers, from which the peer derives the origin of the text. They are not sent.</summary>
    internal string? Workers { get; init; }
}

/// <summary>The result of checking whether a session allows an operation.</summary>
/// <param name="Allowed">Whether the operation would be allowed.</param>
/// <param name="Code">The error code, if the operation would be rejected.</param>
/// <param name="Reason">The error message, if the operation would be rejected.</param>
/// <param name="Remaining">The session's remaining budget.</param>
public sealed record GuardVerdict(bool Allowed, string? Code, string? Reason, decimal Remaining);
