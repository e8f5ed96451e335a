using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tasks.Common;
using Hyperspace.Actors.Tasks.Plans;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tasks.Execution;

/// <summary>The execution state of one step.</summary>
/// <param name="Step">The step's definition in the plan.</param>
/// <param name="Status">The step's status: waiting, running or ended.</param>
/// <param name="Attempt">The number of attempts started.</param>
/// <param name="Failures">The number of attempts that failed.</param>
/// <param name="Worker">The worker of the latest attempt.</param>
/// <param name="Input">The input of the latest attempt.</param>
/// <param name="Output">The step's output as JSON text.</param>
/// <param name="Error">The error of the latest attempt, if it failed.</param>
/// <param name="Cost">The total cost of all attempts.</param>
internal sealed record StepState(
    PlanStep Step,
    WorkStatus Status,
    int Attempt,
    int Failures,
    ToolId? Worker,
    string? Input,
    string? Output,
    Refusal? Error,
    Amount Cost
)
{
    /// <summary>The worker's price at the time of selection, in micro-units, or null if it is unknown.</summary>
    public ulong? PriceMicro { get; init; }

    /// <summary>The workers that failed this step and are avoided on retries.</summary>
    public ImmutableHashSet<ToolId> FailedWorkers { get; init; } = [];

    /// <summary>The attempts whose worker was replaced.</summary>
    public ImmutableList<(int Attempt, ToolId Worker)> Replaced { get; init; } = [];

    /// <summary>Whether the step names one tool by its full ID, so that no other worker can run it.</summary>
    public bool NamesWorker => Step.Kind == StepKind.Tool && Step.Work.Contains('/', StringComparison.Ordinal);

    /// <summary>The attempts that were executed, each with its worker and whether it succeeded.</summary>
    public ImmutableList<(ToolId Worker, bool Ok)> Outcomes { get; init; } = [];
}

/// <summary>
/// The immutable state of a task: its steps, their dependencies and the task's outcome. Each task spends money only through its own session. The task's budget
/// is reserved from the session that requested the task. A task and all its subtasks together can therefore never spend or reserve more than the root task's
/// budget.
/// </summary>
internal sealed record TaskState
{
    /// <summary>The event that began the task.</summary>
    public required TaskEvents.Begun Begun { get; init; }

    /// <summary>The steps, in plan order.</summary>
    public required ImmutableList<StepState> Steps { get; init; }

    /// <summary>The event that ended the task, or null if the task has not ended.</summary>
    public TaskEvents.Ended? Ended { get; init; }

    /// <summary>The final cost, or null until the task is settled.</summary>
    public Amount? Spent { get; init; }

    /// <summary>Whether a part of <see cref="Spent"/> may still be refunded.</summary>
    public bool MayBeRefunded { get; init; }

    /// <summary>Returns the plan for a request, or a refusal if the plan is invalid.</summary>
    public static (StepPlan? Plan, Refusal? Refusal) ParsePlan(TaskRequest request, Currency currency)
    {
        if (request.Plan is null)
        {
            return (StepPlan.CreateSingleStep(request.TaskType, """{"$from":"input"}"""), null);
        }

        var (plan, refusal) = PlanReader.Read(request.Plan, currency, request.Lineage.Path.Count);
        return plan is not null && plan.Steps.Length >= request.Lineage.MaxTasks
            ? (
                null,
                new Refusal(
                    ErrorCodes.TooLarge,
                    $"The plan has {plan.Steps.Length} steps. Running them would exceed the maximum of {TaskLineage.MaxTreeTasks} subtasks in total, "
                        + $"across all nesting levels."
                )
            )
            : (plan, refusal);
    }

    /// <summary>Returns the state after applying an event.</summary>
    public static TaskState Apply(TaskState? state, ITaskEvent evt) =>
        (state, evt) switch
        {
            (null, TaskEvents.Begun begun) => new TaskState { Begun = begun, Steps = CreateSteps(begun) },
            (null, _) => throw new InvalidOperationException($"Invalid task journal: unexpected first event {evt.GetType().Name}."),
            (_, TaskEvents.StepStarted started) => state.UpdateStep(started.StepId, step =>
                step with
                {
                    Status = WorkStatus.Working,
                    Attempt = started.Attempt,
                    Worker = started.Worker,
                    Input = started.Input,
                    PriceMicro = started.PriceMicro,
                }
            ),
            (_, TaskEvents.StepEnded ended) => state.UpdateStep(ended.StepId, step => ApplyStepEnded(step, ended)),
            (_, TaskEvents.Ended ended) => state with { Ended = ended },
            (_, TaskEvents.Settled settled) => state with { Spent = settled.Spent, MayBeRefunded = settled.MayBeRefunded },
            _ => throw new InvalidOperationException($"Unexpected task event: {evt.GetType().Name}."),
        };

    /// <summary>
    /// Returns the steps that can start now. Once any step has failed, the result is empty, because money spent on further steps would be wasted.
    /// </summary>
    public IEnumerable<StepState> GetReadySteps() =>
        Ended is not null || Steps.Exists(step => step.Status == WorkStatus.Failed)
            ? []
            : Steps
                .Where(step => step.Status == WorkStatus.Waiting && step.Step.After.All(id => GetStep(id).Status == WorkStatus.Completed))
                .Take(TaskLimits.MaxConcurrentSteps - GetRunningSteps().Count());

    /// <summary>Returns the steps that are running.</summary>
    public IEnumerable<StepState> GetRunningSteps() => Steps.Where(step => step.Status == WorkStatus.Working);

    /// <summary>Returns the event that ends the task now, or null if the task continues or has already ended.</summary>
    public TaskEvents.Ended? DecideEnd(DateTimeOffset now) =>
        Ended is not null || GetRunningSteps().Any() || GetReadySteps().Any() ? null
        : Steps.Find(step => step.Status == WorkStatus.Failed) is { } failed ? new TaskEvents.Ended(WorkStatus.Failed, GetTaskError(failed), now)
        : new TaskEvents.Ended(WorkStatus.Completed, null, now);

    /// <summary>Returns the step with the given id.</summary>
    public StepState GetStep(string id) => Steps.Find(step => step.Step.Id == id) ?? throw new InvalidOperationException($"The plan has no step '{id}'.");

    /// <summary>Returns the JSON text that a <c>$from</c> reference in a plan points to. The text is either a step's output or the task's input.</summary>
    public string GetStepOutput(string id) => id == StepInput.TaskInputId ? Begun.Request.Input : GetStep(id).Output ?? "null";

    /// <summary>
    /// Returns the task's output as JSON text, or null if no step completed. The output of a completed task comes from its final steps, which are those that no
    /// other step depends on. With one final step, the result is that step's output. With several, the result is an object that maps each step id to its
    /// output. If the task did not complete, the result is an object with the output of every completed step.
    /// </summary>
    public string? GetOutput()
    {
        var plan = new StepPlan([.. Steps.Select(step => step.Step)]);
        List<StepState> done =
        [
            .. Steps.Where(step =>
                step.Status == WorkStatus.Completed && (Ended?.Status != WorkStatus.Completed || plan.FinalSteps.Any(last => last.Id == step.Step.Id))
            ),
        ];
        return done switch
        {
            [] => null,
            [var only] when Ended?.Status == WorkStatus.Completed => only.Output,
            _ => new JsonObject(done.Select(step => KeyValuePair.Create(step.Step.Id, StrictJson.ParseNode(step.Output ?? "null")))).ToText(),
        };
    }

    /// <summary>The final cost if the task is settled, or otherwise the sum of the step costs known so far.</summary>
    public Amount Cost => Spent ?? Steps.Aggregate(Amount.Zero(Begun.Budget.Currency), (sum, step) => sum + step.Cost);

    private static ImmutableList<StepState> CreateSteps(TaskEvents.Begun begun)
    {
        var (plan, refusal) = ParsePlan(begun.Request, begun.Budget.Currency);
        return plan is null
            ? throw new InvalidOperationException($"A persisted plan could not be parsed: {refusal!.Message}")
            : [.. plan.Steps.Select(step => new StepState(step, WorkStatus.Waiting, 0, 0, null, null, null, null, Amount.Zero(begun.Budget.Currency)))];
    }

    private static StepState ApplyStepEnded(StepState step, TaskEvents.StepEnded ended)
    {
        var failures = step.Failures + (ended.End == StepOutcome.Failed ? 1 : 0);
        var isExhausted = StepRetryPolicy.IsExhausted(ended.End, failures, step.Step.Tries);
        var hasTried = ended.End is StepOutcome.Done or StepOutcome.Failed or StepOutcome.Replaced && step.Worker is not null;
        return step with
        {
            Status =
                ended.End == StepOutcome.Done ? WorkStatus.Completed
                : isExhausted ? WorkStatus.Failed
                : WorkStatus.Waiting,
            Failures = failures,
            Output = ended.Output,
            Error = ended.Error,
            Cost = step.Cost + ended.Cost,
            Replaced = ended.End == StepOutcome.Replaced ? step.Replaced.Add((ended.Attempt, step.Worker!.Value)) : step.Replaced,
            FailedWorkers =
                ended.End is StepOutcome.Failed or StepOutcome.Replaced && step.Worker is { } failed ? step.FailedWorkers.Add(failed) : step.FailedWorkers,
            Outcomes = hasTried ? step.Outcomes.Add((step.Worker!.Value, ended.End == StepOutcome.Done)) : step.Outcomes,
        };
    }

    private Refusal? GetTaskError(StepState failed) =>
        Begun.Request.Plan is not null && failed.Error is { } error ? error with { Message = $"{error.Message} (step '{failed.Step.Id}')" } : failed.Error;

    private TaskState UpdateStep(string stepId, Func<StepState, StepState> change)
    {
        var at = Steps.FindIndex(step => step.Step.Id == stepId);
        return this with { Steps = Steps.SetItem(at, change(Steps[at])) };
    }
}
