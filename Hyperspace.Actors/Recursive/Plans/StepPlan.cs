using System.Collections.Immutable;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Recursive.Plans;

/// <summary>Specifies how a step is executed.</summary>
internal enum StepKind
{
    /// <summary>The step is executed by a worker that handles the given task type. If no type is given, any suitable agent can execute the step.</summary>
    TaskType,

    /// <summary>The step calls a named tool.</summary>
    Tool,

    /// <summary>The step runs a nested plan.</summary>
    Plan,

    /// <summary>The step waits until the task's caller approves its input, and then returns that input.</summary>
    Approval,
}

/// <summary>One step of a plan.</summary>
/// <param name="Id">The step's id: 1 to 64 characters from <c>A–Z a–z 0–9 _ -</c>.</param>
/// <param name="Kind">How the step is executed.</param>
/// <param name="Work">The task type, the tool's id or name, the nested plan as JSON text, or the approval's question, depending on the kind of step.</param>
/// <param name="Input">The input as JSON text, in which <c>{"$from": "step.name"}</c> refers to an earlier step's output.</param>
/// <param name="After">The ids of the steps that must complete first.</param>
/// <param name="Budget">The maximum cost of the step, or null to use the task's remaining budget.</param>
/// <param name="Tries">The maximum number of failed attempts before the step fails.</param>
/// <param name="OutputSchema">The JSON Schema that the output must match, or null to accept any output.</param>
internal sealed record PlanStep(
    string Id,
    StepKind Kind,
    string Work,
    string Input,
    ImmutableArray<string> After,
    Amount? Budget = null,
    int Tries = TaskLimits.MaxTries,
    string? OutputSchema = null
)
{
    /// <summary>The timeout of each attempt, or null to use the default.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>The name of the step's audience, or null to use the task's. See <see cref="AudienceRules"/>.</summary>
    public string? AudienceName { get; init; }

    /// <summary>Whether every worker receives the step's lessons, or null to use the task's choice. See <see cref="LessonRules"/>.</summary>
    public bool? ShareLessons { get; init; }

    /// <summary>Whether the step names one tool by its full ID, so that no other worker can run it.</summary>
    public bool NamesWorker => Kind == StepKind.Tool && Work.Contains('/', StringComparison.Ordinal);
}

/// <summary>The steps that make up a task.</summary>
/// <param name="Steps">One or more steps, in the order given.</param>
internal sealed record StepPlan(ImmutableArray<PlanStep> Steps)
{
    /// <summary>The id of the single step of a task that has no plan.</summary>
    public const string DefaultStepId = "task";

    /// <summary>The position of each step, by its id.</summary>
    public IReadOnlyDictionary<string, int> Positions { get; } = Steps.Index().ToDictionary(step => step.Item.Id, step => step.Index);

    /// <summary>The ids of the steps that directly depend on each step.</summary>
    public ILookup<string, string> Dependents { get; } =
        Steps.SelectMany(step => step.After, (step, earlier) => (step.Id, Earlier: earlier)).ToLookup(edge => edge.Earlier, edge => edge.Id);

    /// <summary>Creates a plan that runs the whole task as one step.</summary>
    public static StepPlan CreateSingleStep(string? taskType, string input) => new([new PlanStep(DefaultStepId, StepKind.TaskType, taskType ?? "", input, [])]);

    /// <summary>The steps that no other step depends on. Their outputs form the task's output.</summary>
    public IEnumerable<PlanStep> FinalSteps => Steps.Where(step => !Dependents.Contains(step.Id));
}
