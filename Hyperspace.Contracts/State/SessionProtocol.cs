using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Contracts.State;

/// <summary>A message for one session. The shard region routes the message by session ID.</summary>
public interface ISessionMessage
{
    /// <summary>The session ID.</summary>
    SessionId SessionId { get; }
}

/// <summary>Commands for a session. The reply is a <see cref="SessionView"/> or a <see cref="Refusal"/>, unless the command documents another reply.</summary>
public static class SessionCommands
{
    /// <summary>The name of the operation to which a session's token limit applies.</summary>
    public const string ModelOperation = "inference.request";

    /// <summary>The value of <see cref="Get.From"/> that selects no step.</summary>
    public const int NoSteps = int.MaxValue;

    /// <summary>
    /// Starts a session. This command is idempotent for the same ID and parameters, and a repeat with a larger budget acts as <see cref="Resume"/>. Replies
    /// with <see cref="SessionView"/>.
    /// </summary>
    /// <param name="SessionId">The ID of the new session.</param>
    /// <param name="AgentId">The ID of the agent that owns the session, if specified.</param>
    /// <param name="Max">The total budget of the session.</param>
    /// <param name="Context">Arbitrary JSON to store and return with the session.</param>
    public sealed record Begin(SessionId SessionId, string? AgentId, Amount Max, string? Context) : ScopedCommand, ISessionMessage
    {
        /// <summary>The number of input and output tokens after which model requests are rejected, or null for no limit.</summary>
        public long? MaxTokens { get; init; }

        /// <summary>The ID of the scoped token whose limit applies to payments that name no other token, such as those of a task's steps and workers.</summary>
        public string? TokenId { get; init; }

        /// <summary>The session or account that pays for a task's account, or null for a session.</summary>
        public SessionId? Parent { get; init; }

        /// <summary>The reservation that opens in <see cref="Parent"/> with the account. One of less than the budget follows the account's usage.</summary>
        public Reserve? Hold { get; init; }

        /// <summary>A session whose budget also limits the payments of this session and its tasks, or null. Several sessions can name the same one.</summary>
        public SessionId? SharedBudget { get; init; }
    }

    /// <summary>
    /// Counts usage that was paid outside this peer, even if it exceeds the budget. The session keeps the highest totals of each meter, so a repeated or late
    /// report adds nothing. Replies with <see cref="MeterAllowance"/>.
    /// </summary>
    /// <param name="SessionId">The session ID.</param>
    /// <param name="MeterId">The ID of the source of the usage, such as an adapter or a recorded run.</param>
    /// <param name="Cost">The meter's total cost so far.</param>
    /// <param name="Tokens">The meter's total input and output tokens so far.</param>
    public sealed record ReportUsage(SessionId SessionId, string MeterId, Amount Cost, long Tokens) : ScopedCommand, ISessionMessage
    {
        /// <summary>Whether the meter is a middleware's. The session then stores no text of later calls, because only runs can be erased.</summary>
        public bool ServesEndUsers { get; init; }
    }

    /// <summary>
    /// Reserves part of the budget before an operation runs. The reserved amount is later either charged (committed) or released. Replies with
    /// <see cref="Reserved"/> or a refusal (BUDGET_EXCEEDED, SESSION_ENDED or SESSION_NOT_FOUND). This command is idempotent for the same reservation ID and
    /// amount.
    /// </summary>
    /// <param name="SessionId">The session ID.</param>
    /// <param name="ReservationId">The reservation ID, which is also the request ID of the payment.</param>
    /// <param name="Amount">The amount to reserve.</param>
    /// <param name="Operation">The name of the operation, for the trace.</param>
    /// <param name="ChannelKey">
    /// The key of the payer channel that may pay, or null if no payment is made. The session uses the key to complete an open reservation after a crash.
    /// </param>
    /// <param name="InputHash">
    /// A hash of the operation's input, which lets the guard detect an agent that repeats a failing call. Null disables loop detection.
    /// </param>
    public sealed record Reserve(SessionId SessionId, string ReservationId, Amount Amount, string Operation, string? ChannelKey, string? InputHash = null)
        : ScopedCommand,
            ISessionMessage
    {
        /// <summary>
        /// The caller's idempotency key for the operation. The command fails with CONFLICT if an open or completed reservation already uses the key. See
        /// <see cref="LookUpIdempotencyKey"/>.
        /// </summary>
        public string? IdempotencyKey { get; init; }

        /// <summary>The ID of an earlier reservation whose key to take over, or null. It must have ended without a payment or a result.</summary>
        public string? Replaces { get; init; }
    }

    /// <summary>
    /// Looks up the operation that used an idempotency key. Replies with <see cref="IdempotencyLookupResult"/>, waiting first if the operation is in flight.
    /// Fails with CONFLICT if the key was used for a different operation or input.
    /// </summary>
    public sealed record LookUpIdempotencyKey(SessionId SessionId, string IdempotencyKey, string Operation, string InputHash) : ScopedCommand, ISessionMessage;

    /// <summary>
    /// Completes a budget reservation by charging <paramref name="Cost"/>, which is normally at most that amount. This command is idempotent. Replies with a
    /// <see cref="SessionView"/>. The reply includes the step that was added to the session's trace, unless the reservation had already been completed.
    /// </summary>
    public sealed record Commit(SessionId SessionId, string ReservationId, Amount Cost, TraceStep Step) : ISessionMessage
    {
        /// <summary>
        /// Whether the payee may still refund the cost, because the operation's outcome is unknown. If true, the session polls the channel that made the
        /// payment until the outcome is known. Any refund is returned to the budget.
        /// </summary>
        public bool MayBeRefunded { get; init; }

        /// <summary>
        /// The result of the operation, or null if the result was lost. The result is stored for <see cref="LookUpIdempotencyKey"/> unless it is too large.
        /// </summary>
        public KeptAnswer? Result { get; init; }

        /// <summary>Whether a provider has already billed the cost, which then counts even beyond the reservation and the budget.</summary>
        public bool IsBilled { get; init; }

        /// <summary>Whether the operation is a step of a task. The reply then does not wait for the disk, because the task's reply does.</summary>
        public bool IsTaskStep { get; init; }

        /// <summary>The input and output tokens of a model request.</summary>
        public long Tokens { get; init; }
    }

    /// <summary>Releases a reservation and returns its amount to the budget. This command is idempotent. Replies with <see cref="SessionView"/>.</summary>
    public sealed record Release(SessionId SessionId, string ReservationId, TraceStep Step) : ISessionMessage
    {
        /// <summary>
        /// Whether the operation may have been executed. If true, the operation's idempotency key cannot start another operation. If false, the key can be
        /// reused.
        /// </summary>
        public bool MayHaveRun { get; init; }

        /// <summary>Whether the operation found its provider busy or absent, and is tried again. The trace then gets no step.</summary>
        public bool IsDeferred { get; init; }
    }

    /// <summary>
    /// Tells the session to find out whether an amount reserved in its budget was actually paid. The session polls the payment channel until the answer is
    /// known, then charges or releases the amount. Replies immediately with <see cref="SessionView"/>.
    /// </summary>
    public sealed record Resolve(SessionId SessionId, string ReservationId) : ISessionMessage;

    /// <summary>
    /// Notifies a session that one of this peer's outgoing channels received a refund. If the session is waiting for that refund, it queries the channel
    /// immediately instead of at its next poll. The command is ignored while the refunded call is still running in this process. The sender does not wait for a
    /// reply.
    /// </summary>
    public sealed record CheckRefund(SessionId SessionId, string ReservationId) : ISessionMessage
    {
        /// <summary>The channel's report of the refund, which makes the query unnecessary, or null.</summary>
        public Micropayments.PaymentStatus? Payment { get; init; }
    }

    /// <summary>
    /// Requests a refund for a call whose result will not be used. The call is identified by its idempotency key. Replies with
    /// <see cref="Micropayments.PayerChannelView"/> once the channel has persisted the request, or with a NOT_FOUND <see cref="Refusal"/> if the call has
    /// no payment.
    /// </summary>
    public sealed record Abandon(SessionId SessionId, string IdempotencyKey) : ISessionMessage;

    /// <summary>
    /// Stores the recovered result of an operation whose result was recorded as lost. Later <see cref="LookUpIdempotencyKey"/> commands return this result.
    /// The operation's step in the session's trace is replaced, but the cost stays the same. Has no effect if the result is already known. Replies with
    /// <see cref="SessionView"/>.
    /// </summary>
    public sealed record RestoreResult(SessionId SessionId, string IdempotencyKey, TraceStep Step, KeptAnswer Result) : ISessionMessage;

    /// <summary>
    /// Checks whether the session currently allows an operation with the given cost, without changing any state. Replies with <see cref="GuardVerdict"/>.
    /// </summary>
    public sealed record Check(SessionId SessionId, string Operation, Amount EstimatedCost) : ISessionMessage;

    /// <summary>
    /// Ends the session. Open reservations can still be committed or released. Repeating this command has no effect, and the session keeps the result from the
    /// first command. Replies with <see cref="SessionView"/>.
    /// </summary>
    public sealed record End(SessionId SessionId, string? Result, int From = 0) : ScopedCommand, ISessionMessage
    {
        /// <summary>The step with which to charge an account's cost to its parent. While an amount is reserved, the command must be repeated.</summary>
        public TraceStep? Charge { get; init; }

        /// <summary>Whether the session also stops paying for its tasks, even if it has already ended. The reply then lists them.</summary>
        public bool Cancels { get; init; }
    }

    /// <summary>Reopens a session if it has ended, and sets its budget. This command is idempotent. Replies with <see cref="SessionView"/>.</summary>
    /// <param name="SessionId">The session ID.</param>
    /// <param name="Max">The new total budget, or null to keep the current one.</param>
    public sealed record Resume(SessionId SessionId, Amount? Max) : ScopedCommand, ISessionMessage;

    /// <summary>Removes a failed or canceled task from the session's counts, because another task resumes it. This command is idempotent.</summary>
    /// <param name="SessionId">The session ID.</param>
    /// <param name="Task">The task's ID.</param>
    /// <param name="Error">The <see cref="TraceStep.Error"/> of the task's step.</param>
    public sealed record ReplaceTask(SessionId SessionId, string Task, string? Error) : ISessionMessage;

    /// <summary>Reports the activity of a task whose cost is not yet charged. The report is not persisted. No reply is sent.</summary>
    /// <param name="SessionId">The session that pays for the task.</param>
    /// <param name="Task">The task's ID.</param>
    /// <param name="Activity">The task's activity.</param>
    /// <param name="WaitReason">The cause of a wait that the user may have to remove, or null.</param>
    public sealed record ReportTask(SessionId SessionId, string Task, TaskActivity Activity, string? WaitReason = null) : ISessionMessage;

    /// <summary>Reports how many tasks a client has for a session, including those that it holds back. This is not persisted. No reply is sent.</summary>
    public sealed record ExpectTasks(SessionId SessionId, int Total) : ISessionMessage;

    /// <summary>Counts a task that ended without an account, because the session refused it. This command is idempotent.</summary>
    /// <param name="SessionId">The session ID.</param>
    /// <param name="Step">The task's step, whose name is the task's ID. The trace does not receive it.</param>
    public sealed record CountRefusedTask(SessionId SessionId, TraceStep Step) : ISessionMessage;

    /// <summary>Gets the session, including its trace. Replies with <see cref="SessionView"/>.</summary>
    /// <param name="SessionId">The session ID.</param>
    /// <param name="From">The index of the first step to return. A negative value counts from the end.</param>
    /// <param name="WithTotals">Whether to return <see cref="SessionView.Totals"/>.</param>
    public sealed record Get(SessionId SessionId, int From = 0, bool WithTotals = false) : ScopedCommand, ISessionMessage;
}

/// <summary>Confirms that an amount was reserved from the session's budget.</summary>
public sealed record Reserved(SessionId SessionId, string ReservationId, Amount Amount, Amount Remaining)
{
    /// <summary>Whether the session serves the middleware, whose calls hold end users' text.</summary>
    public bool ServesEndUsers { get; init; }

    /// <summary>The ID of the scoped token that must also allow the amount before anything is signed, or null.</summary>
    public string? TokenId { get; init; }

    /// <summary>The reservation that the session's shared budget must also grant before anything is signed, or null.</summary>
    public SessionCommands.Reserve? Share { get; init; }
}

/// <summary>The totals at which a meter exhausts its session's budget, given everything else that the session has spent.</summary>
/// <param name="MaxCost">The limit of the meter's total cost.</param>
/// <param name="MaxTokens">The limit of the meter's total tokens, or null if the session has no token limit.</param>
public sealed record MeterAllowance(Amount MaxCost, long? MaxTokens);

/// <summary>The result of looking up an idempotency key in a session.</summary>
/// <param name="SessionId">The session ID.</param>
/// <param name="ReservationId">The ID of the reservation that used the key, or null if the key is unused.</param>
/// <param name="Amount">The amount that was reserved.</param>
/// <param name="Cost">The cost of the operation.</param>
/// <param name="ChannelKey">The key of the payer channel for which the amount was reserved.</param>
/// <param name="Result">
/// The stored result, or null if the result was lost. A result without an outcome means that the operation completed but its output was too large to store.
/// </param>
public sealed record IdempotencyLookupResult(SessionId SessionId, string? ReservationId, Amount Amount, Amount Cost, string? ChannelKey, KeptAnswer? Result)
{
    /// <inheritdoc cref="Reserved.ServesEndUsers"/>
    public bool ServesEndUsers { get; init; }
}

/// <summary>A reply that tells whether a session allows an operation.</summary>
/// <param name="Allowed">Whether the operation may proceed.</param>
/// <param name="Code">A stable error code, if the operation is rejected.</param>
/// <param name="Reason">The error message, if the operation is rejected.</param>
/// <param name="Remaining">The budget that is neither spent nor reserved.</param>
public sealed record GuardVerdict(bool Allowed, string? Code, string? Reason, Amount Remaining);

/// <summary>An operation recorded in a session's trace. The session assigns the step's index.</summary>
/// <param name="Index">The position in the trace. Senders pass 0.</param>
/// <param name="Kind">The kind of operation, such as "tool" or "guard".</param>
/// <param name="Name">The tool ID or the name of the operation.</param>
/// <param name="StartedAt">The time at which the operation started, in UTC.</param>
/// <param name="Duration">The duration of the operation.</param>
/// <param name="Cost">The cost of the operation.</param>
/// <param name="Ok">Whether the operation succeeded.</param>
/// <param name="Error">The error code and message, if the operation failed.</param>
/// <param name="Input">The input as JSON or text, truncated to a maximum length.</param>
/// <param name="Output">The output as JSON or text, truncated to a maximum length.</param>
public sealed record TraceStep(
    int Index,
    string Kind,
    string Name,
    DateTimeOffset StartedAt,
    TimeSpan Duration,
    Amount Cost,
    bool Ok,
    string? Error,
    string? Input,
    string? Output
)
{
    /// <summary>The start of an output whose first line names a recovered result.</summary>
    public const string RecoveredPrefix = "[Recovered. ";

    /// <summary>The input or output of a step whose text only its task stores.</summary>
    public const string TaskReference = "[stored with the task: call recursive.get]";

    /// <summary>The error of a canceled task's step.</summary>
    public const string TaskCanceled = "The task was canceled.";

    private const int MaxCopiedLength = 256;

    /// <summary>For a task, the IDs of all its workers, separated by spaces. Null if they are unknown.</summary>
    public string? Workers { get; init; }

    /// <summary>Returns the form in which a trace stores a task's text.</summary>
    public static string? ReferToTask(string? text) => text?.Length > MaxCopiedLength ? TaskReference : text;
}

/// <summary>The total cost of a session's steps of one kind and name. The name is empty for the steps beyond the limit of separate totals.</summary>
public sealed record StepTotal(string Kind, string Name, Amount Cost);

/// <summary>A snapshot of a session's budget. The spent, reserved and remaining amounts sum to the maximum, unless outside costs exceeded it.</summary>
public sealed record BudgetView(Amount Max, Amount Spent, Amount Reserved, Amount Remaining)
{
    /// <summary>The input and output tokens of all model requests.</summary>
    public long Tokens { get; init; }

    /// <summary>The token limit, or null if there is none.</summary>
    public long? MaxTokens { get; init; }
}

/// <summary>The status of a session.</summary>
public enum SessionStatus
{
    /// <summary>The session accepts operations.</summary>
    Active,

    /// <summary>The session has ended and accepts no new operations.</summary>
    Ended,
}

/// <summary>A snapshot of a session.</summary>
/// <param name="Id">The session ID.</param>
/// <param name="AgentId">The ID of the agent that owns the session, if specified.</param>
/// <param name="Status">The status of the session.</param>
/// <param name="Budget">The session's spending limit and usage.</param>
/// <param name="StartedAt">The time at which the session started, in UTC.</param>
/// <param name="EndedAt">The time at which the session ended, in UTC, or null if it is active.</param>
/// <param name="Context">The JSON context that was passed when the session started.</param>
/// <param name="Result">The result that was passed when the session ended.</param>
/// <param name="Trace">
/// The trace steps, in order. Replies to <c>Get</c> and <c>End</c> contain the selected steps, and a reply to <c>Commit</c> only the added step. Other
/// replies omit the trace, because they are sent for every step.
/// </param>
public sealed record SessionView(
    SessionId Id,
    string? AgentId,
    SessionStatus Status,
    BudgetView Budget,
    DateTimeOffset StartedAt,
    DateTimeOffset? EndedAt,
    string? Context,
    string? Result,
    IReadOnlyList<TraceStep> Trace
)
{
    /// <summary>The number of steps, including those that a full trace has dropped.</summary>
    public int StepCount { get; init; }

    /// <summary>Whether any step, even a dropped one, has read private files.</summary>
    public bool HasPrivateSteps { get; init; }

    /// <summary>The costs of all paid steps, including dropped ones. A view has them only on request.</summary>
    public IReadOnlyList<StepTotal>? Totals { get; init; }

    /// <summary>The spent amount plus the prices of running calls, also those of tasks. A view has it together with <see cref="Totals"/>.</summary>
    public Amount? Outlay { get; init; }

    /// <summary>The number of tasks whose cost is not yet charged. Their subtasks do not count.</summary>
    public int RunningTasks { get; init; }

    /// <summary>The number of other operations that have begun and not ended.</summary>
    public int RunningCalls { get; init; }

    /// <summary>The session's tasks by status, without their subtasks. Only the replies to <c>Begin</c>, <c>Get</c> and <c>End</c> have them.</summary>
    public TaskCounts? Tasks { get; init; }

    /// <summary>Whether the session was canceled, and therefore pays for no more work.</summary>
    public bool IsCanceled { get; init; }

    /// <summary>The number of times that the session's budget was raised.</summary>
    public int BudgetRaises { get; init; }

    /// <summary>The IDs of the running tasks. Only the reply to <see cref="SessionCommands.End.Cancels"/> has them.</summary>
    public IReadOnlyList<string> TasksToCancel { get; init; } = [];

    /// <summary>Whether a part of the spent amount may still be refunded.</summary>
    public bool AwaitsRefunds { get; init; }

    /// <summary>The audience of the scope in which the session began, or null if the peer began it for another peer's task.</summary>
    public Audience? Owner { get; init; }

    /// <inheritdoc cref="SessionCommands.Begin.TokenId"/>
    public string? TokenId { get; init; }
}
