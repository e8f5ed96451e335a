using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Plans;

/// <summary>
/// Decides which playbook belongs to a step, and whether workers outside the circle receive it. Only the caller chooses the task types that it discloses:
/// neither a worker's tags nor a plan from <c>$from</c> can add one.
/// </summary>
internal static class LessonRules
{
    /// <summary>Returns the task type of a step's playbook, or null if the step has none.</summary>
    /// <param name="request">The task's request.</param>
    /// <param name="plan">The task's plan.</param>
    /// <param name="step">The step.</param>
    /// <param name="worker">The step's worker, or null if none is selected.</param>
    public static string? FindTaskType(TaskRequest request, StepPlan plan, PlanStep step, ToolId? worker)
    {
        var named = step.Kind switch
        {
            StepKind.Plan or StepKind.Approval => null,
            StepKind.TaskType when step.Work.Length > 0 => step.Work,
            StepKind.Tool when FindInName(step.Work) is { } served => served,
            _ when plan.Steps.Length == 1 && request.TaskType is { } taskType => taskType,
            StepKind.Tool => null,
            _ => FindInName(worker?.Value ?? ""),
        };
        return TaskTypes.IsTaskType(named) ? named : null;

        static string? FindInName(string tool) => WorkerTags.FindType([tool.Split('/')[^1]]) is { } queue && !WorkerQueues.IsModel(queue) ? queue : null;
    }

    /// <summary>Returns whether any worker of a step receives the lessons of its task type.</summary>
    public static bool SharesLessons(TaskRequest request, PlanStep step, string taskType)
    {
        // Without a type or a tool, the selected worker's own name decides the task type.
        var isChosenByCaller = request.IsPlanUntrusted ? taskType == request.RootTaskType : step.Work.Length > 0;
        return isChosenByCaller && (step.ShareLessons ?? request.ShareLessons);
    }

    /// <summary>Returns the scope of those who read a step's output. A handler that names only its session works for an unknown caller.</summary>
    public static ProjectScope GetReaders(TaskRequest request, PlanStep step)
    {
        var unnamed = request.ServesOtherPeer ? WorkCaller.Stranger : null;
        return request.ForStep(step).Scope.ForTenant(request.Tenant) with
        {
            OnBehalfOf = request.OnBehalfOf is { } text ? WorkCaller.Parse(text) : unnamed,
            ReadsGeneralLessons = true,
        };
    }

    /// <summary>Gives the subtask of a nested plan its step's choice.</summary>
    public static TaskRequest Inherit(TaskRequest subtask, TaskRequest parent, PlanStep step) =>
        subtask with
        {
            ShareLessons = step.ShareLessons ?? parent.ShareLessons,
            RootTaskType = parent.TaskType ?? parent.RootTaskType,
            OnBehalfOf = parent.OnBehalfOf,
        };

    /// <summary>Returns the refusal for the first step that shares lessons without the right to, or null.</summary>
    public static Refusal? Validate(TaskRequest request, StepPlan plan) =>
        plan.Steps.Select(step => Validate(request, plan, step)).FirstOrDefault(refusal => refusal is not null);

    private static Refusal? Validate(TaskRequest request, StepPlan plan, PlanStep step)
    {
        if (request.IsPlanUntrusted && step.ShareLessons is true)
        {
            return Deny($"Step '{step.Id}' sets 'shareLessons', which a plan from $from cannot do. Set it on your step that runs the plan.");
        }

        var taskType = FindTaskType(request, plan, step, worker: null);
        var isShared = taskType is not null && SharesLessons(request, step, taskType);
        if (isShared && !request.Scope.ForTenant(request.Tenant).Allows(taskType!))
        {
            return Deny($"The token may not read the lessons of '{taskType}'. Omit 'shareLessons', or use a token with that task type.");
        }

        return null;

        static Refusal Deny(string problem) => new(ErrorCodes.OperationDenied, $"{problem} No step of that plan was sent or paid.");
    }
}
