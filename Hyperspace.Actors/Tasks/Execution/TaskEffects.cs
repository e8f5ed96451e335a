using System.Collections.Immutable;
using Hyperspace.Actors.Tasks.Listing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tasks.Execution;

/// <summary>An action that <see cref="TaskExecution"/> requests and the task's actor executes.</summary>
internal interface ITaskEffect;

/// <summary>The actions of a task. An action that has a result names the method of <see cref="TaskExecution"/> that receives it.</summary>
internal static class TaskEffects
{
    /// <summary>Persists events atomically, applies them, and then calls <see cref="TaskExecution.OnPersisted"/>.</summary>
    public sealed record Persist(ImmutableArray<ITaskEvent> Events) : ITaskEffect
    {
        /// <summary>The steps to cancel once the end of the task is persisted.</summary>
        public ImmutableArray<StepState> StepsToCancel { get; init; } = [];
    }

    /// <summary>Resolves a request's budget for <see cref="TaskExecution.OnBudgetResolved"/>.</summary>
    public sealed record ResolveBudget(TaskRequest Request) : ITaskEffect;

    /// <summary>Starts the trace of a valid request, and passes the request with its traceparent to <see cref="TaskExecution.Begin"/>.</summary>
    public sealed record StartTrace(TaskRequest Request) : ITaskEffect;

    /// <summary>Lists the task and reserves its budget for <see cref="TaskExecution.OnFunded"/>.</summary>
    public sealed record Fund(TaskEvents.Begun Begun) : ITaskEffect;

    /// <summary>Selects a worker for <see cref="TaskExecution.OnRouted"/>.</summary>
    public sealed record Route(StepState Step, ImmutableHashSet<ToolId> Excluded) : ITaskEffect;

    /// <summary>Selects a worker to replace an unreachable worker for <see cref="TaskExecution.OnReplacementRouted"/>.</summary>
    public sealed record RouteReplacement(StepState Step, ImmutableHashSet<ToolId> Excluded, StepResult LastResult) : ITaskEffect;

    /// <summary>Calls a step's worker for <see cref="TaskExecution.OnToolReplied"/>.</summary>
    public sealed record CallTool(StepState Step, ToolId Worker) : ITaskEffect;

    /// <summary>Runs a step's nested plan for <see cref="TaskExecution.OnSubtaskReplied"/>.</summary>
    public sealed record RunSubtask(StepState Step) : ITaskEffect;

    /// <summary>Cancels steps and any subtasks that local agents started for the task.</summary>
    public sealed record CancelSteps(ImmutableArray<StepState> Steps) : ITaskEffect;

    /// <summary>Settles the budget for <see cref="TaskExecution.OnSettled"/>.</summary>
    public sealed record Settle : ITaskEffect;

    /// <summary>Calls <see cref="TaskExecution.OnRetryDue"/> after a delay.</summary>
    public sealed record ScheduleRetry(string StepId, TimeSpan Delay) : ITaskEffect;

    /// <summary>Calls <see cref="TaskExecution.Continue"/> after a delay, which retries funding or settlement.</summary>
    public sealed record ScheduleContinue(TimeSpan Delay) : ITaskEffect;

    /// <summary>Calls <see cref="TaskExecution.OnDeadlinePassed"/> after a delay.</summary>
    public sealed record ScheduleDeadline(TimeSpan Delay) : ITaskEffect;

    /// <summary>Cancels all scheduled calls, and reports the end of the task to the log and to telemetry.</summary>
    public sealed record Finish(TaskEvents.Ended Ended) : ITaskEffect;

    /// <summary>Closes the task's entry in the task list.</summary>
    public sealed record CloseListEntry(TaskListEvents.Closed Entry) : ITaskEffect;

    /// <summary>Records the task as a trajectory to learn from.</summary>
    public sealed record RecordTrajectory(TrajectoryCommands.Record Command) : ITaskEffect;

    /// <summary>Replies to the current sender with the refusal, or with the task's view if the refusal is null.</summary>
    public sealed record ReplyToSender(Refusal? Refusal) : ITaskEffect;

    /// <summary>Adds the current sender to the callers that wait until the task is funded.</summary>
    public sealed record AddRunCaller : ITaskEffect;

    /// <summary>Replies to the callers that wait for funding with the refusal, or with the task's view if the refusal is null.</summary>
    public sealed record ReplyToRunCallers(Refusal? Refusal) : ITaskEffect;

    /// <summary>Sends the final view to all waiting callers.</summary>
    public sealed record NotifyWaiters : ITaskEffect;

    /// <summary>Sends the current view to all watchers.</summary>
    public sealed record NotifyWatchers : ITaskEffect;
}
