using System.Collections.Immutable;
using Hyperspace.Actors.Recursive.Listing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>An action that <see cref="TaskExecution"/> requests and the task's actor executes.</summary>
internal interface ITaskEffect;

/// <summary>
/// The actions that a task's state machine can request. If an action has a result, its documentation names the method of <see cref="TaskExecution"/> that
/// receives the result.
/// </summary>
internal static class TaskEffects
{
    /// <summary>An action that persists events atomically, applies them, and then calls <see cref="TaskExecution.OnPersisted"/>.</summary>
    public sealed record Persist(ImmutableArray<TaskEvent> Events) : ITaskEffect
    {
        /// <summary>The steps to cancel after the event that ends the task has been persisted.</summary>
        public ImmutableArray<StepState> StepsToCancel { get; init; } = [];

        /// <summary>Whether the event corrects the cost of a task that is already settled.</summary>
        public bool IsCorrection { get; init; }
    }

    /// <summary>An action that determines the budget for a task request and passes the result to <see cref="TaskExecution.OnBudgetResolved"/>.</summary>
    public sealed record ResolveBudget(TaskRequest Request) : ITaskEffect;

    /// <summary>
    /// An action that starts a telemetry trace for a validated task request. It sets the request's W3C <c>traceparent</c> and passes the request to
    /// <see cref="TaskExecution.Begin"/>.
    /// </summary>
    public sealed record StartTrace(TaskRequest Request) : ITaskEffect;

    /// <summary>Adds the task to the task list, reserves its budget, and passes the result to <see cref="TaskExecution.OnFunded"/>.</summary>
    public sealed record Fund(TaskState Task) : ITaskEffect;

    /// <summary>Waits for a worker with a free slot, and passes the result to <see cref="TaskExecution.OnRouted"/>.</summary>
    public sealed record Route(StepState Step, ImmutableHashSet<ToolId> Excluded, TimeSpan Delay = default) : ITaskEffect;

    /// <summary>Waits until a stranger's step is slow and another worker is idle, and calls <see cref="TaskExecution.OnBackupRouted"/>.</summary>
    public sealed record RouteBackup(StepState Step) : ITaskEffect;

    /// <summary>Ends the slower of a step's two calls after a delay. Its worker is paid only if it has answered by then.</summary>
    public sealed record EndSlowerCall(StepState Call, TimeSpan Delay) : ITaskEffect;

    /// <summary>Gives less work to a worker whose step timed out or lost to its backup.</summary>
    public sealed record ReportSlow(ToolId Worker) : ITaskEffect;

    /// <summary>Selects a replacement for an unreachable worker and passes the result to <see cref="TaskExecution.OnReplacementRouted"/>.</summary>
    /// <param name="Step">The step whose worker is unreachable.</param>
    /// <param name="Excluded">The workers that must not be selected.</param>
    public sealed record RouteReplacement(StepState Step, ImmutableHashSet<ToolId> Excluded) : ITaskEffect;

    /// <summary>Sends heartbeats to a step's worker until the attempt ends, and calls <see cref="TaskExecution.OnWorkerLost"/> if they time out.</summary>
    /// <param name="StepId">The id of the step.</param>
    /// <param name="Attempt">The attempt.</param>
    /// <param name="Worker">The worker.</param>
    /// <param name="Age">The assumed time since the attempt started. Older attempts get less frequent heartbeats and a longer timeout.</param>
    public sealed record WatchWorker(string StepId, int Attempt, ToolId Worker, TimeSpan Age) : ITaskEffect;

    /// <summary>Withdraws an attempt whose result will not be used, and requests a refund. The action is idempotent.</summary>
    public sealed record Abandon(string StepId, int Attempt, ToolId Worker) : ITaskEffect;

    /// <summary>
    /// Lowers the reputation of a worker that hung or was lost. Aborting the call does not affect reputation, because the call has no record of why it was
    /// aborted.
    /// </summary>
    public sealed record ReportUnresponsive(ToolId Worker) : ITaskEffect;

    /// <summary>An action that calls a step's worker and passes the reply to <see cref="TaskExecution.OnToolReplied"/>.</summary>
    public sealed record CallTool(StepState Step, ToolId Worker, TimeSpan Delay = default) : ITaskEffect;

    /// <summary>Ends the call to a step's worker, and passes the late result or the refund to <see cref="TaskExecution.OnCallEnded"/>.</summary>
    public sealed record EndCall(StepState Step, ToolId Worker) : ITaskEffect;

    /// <summary>Calls <see cref="TaskExecution.OnStepDue"/> after a delay.</summary>
    public sealed record ScheduleStepTimeout(string StepId, int Attempt, TimeSpan Delay) : ITaskEffect;

    /// <summary>Reads the current cost of a settled task and passes it to <see cref="TaskExecution.OnCostRead"/>.</summary>
    public sealed record ReadCost : ITaskEffect;

    /// <summary>Notifies the paying session of a refund, so that the session queries the task's final cost.</summary>
    public sealed record ReportRefund(SessionId Payer) : ITaskEffect;

    /// <summary>Runs a step's nested plan and passes the reply to <see cref="TaskExecution.OnSubtaskReplied"/>.</summary>
    public sealed record RunSubtask(StepState Step) : ITaskEffect;

    /// <summary>Sends an answer to the subtask that asked, and passes the reply to <see cref="TaskExecution.OnSubtaskAnswered"/>.</summary>
    public sealed record ForwardAnswer(StepState Step, TaskCommands.Answer Answer) : ITaskEffect;

    /// <summary>An action that cancels steps. It also cancels any subtasks that agents on this peer started while working on the task.</summary>
    public sealed record CancelSteps(ImmutableArray<StepState> Steps) : ITaskEffect;

    /// <summary>
    /// An action that charges the task's final cost to the session that requested the task. The result is passed to <see cref="TaskExecution.OnSettled"/>.
    /// </summary>
    public sealed record Settle : ITaskEffect;

    /// <summary>An action that calls <see cref="TaskExecution.OnRetryDue"/> after a delay.</summary>
    public sealed record ScheduleRetry(string StepId, TimeSpan Delay) : ITaskEffect;

    /// <summary>
    /// An action that calls <see cref="TaskExecution.Continue"/> after a delay. It is used to retry reserving the task's budget or charging its final cost.
    /// </summary>
    public sealed record ScheduleContinue(TimeSpan Delay) : ITaskEffect;

    /// <summary>Calls <see cref="TaskExecution.OnDeadlinePassed"/> after a delay.</summary>
    public sealed record ScheduleDeadline(TimeSpan Delay) : ITaskEffect;

    /// <summary>Cancels the task's timers, and reports the end of the task to the log and to telemetry.</summary>
    public sealed record Finish(TaskEvents.Ended Ended) : ITaskEffect;

    /// <summary>Marks the task as finished in the task list.</summary>
    public sealed record CloseListEntry(TaskListEvents.Closed Entry) : ITaskEffect;

    /// <summary>Records the task as a run that peers can learn from.</summary>
    public sealed record RecordTrajectory(TrajectoryCommands.Record Command) : ITaskEffect;

    /// <summary>Replies to the current sender. The reply is the refusal if there is one, and otherwise a view of the task's current state.</summary>
    public sealed record ReplyToSender(Refusal? Refusal) : ITaskEffect;

    /// <summary>An action that adds the current sender to a list of waiting callers. They get a reply once the task's budget has been reserved.</summary>
    public sealed record AddRunCaller : ITaskEffect;

    /// <summary>
    /// Replies to the callers that are waiting for the task's budget to be reserved. If the task was refused, they receive the refusal. Otherwise they receive
    /// the task's current state.
    /// </summary>
    public sealed record ReplyToRunCallers(Refusal? Refusal) : ITaskEffect;

    /// <summary>Sends the task's final state to all callers that are waiting for the task to finish.</summary>
    public sealed record NotifyWaiters : ITaskEffect;

    /// <summary>Sends the task's current state to all callers that are watching its progress.</summary>
    public sealed record NotifyWatchers : ITaskEffect;
}
