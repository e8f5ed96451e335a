using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>Converts a task, or one of its steps, to a run with the text that its caller wrote and received.</summary>
internal static class TaskRuns
{
    private const int MaxRecordedSteps = 64;

    /// <summary>Returns the run of an ended task or step, or the reason that it has none.</summary>
    /// <param name="task">The state of the task.</param>
    /// <param name="stepId">The step, or null for the whole task.</param>
    /// <param name="mayShare">Whether the task is known to have read no private file.</param>
    public static TaskRun Get(TaskState task, string? stepId, bool mayShare)
    {
        var request = task.Begun.Request;
        var none = new TaskRun(request.Owner, request.Tenant, task.Ended?.At);
        if (task.ValidateRating(stepId) is not null)
        {
            return none;
        }

        none = none with { Steps = stepId is null ? ListReviewedSteps(task) : null };

        // The only step of a task has the task's answer, which must count once.
        var isWholeTask = task.Steps is [var only] && FindTaskType(task, only) == FindTaskType(task);
        var step = stepId is null || isWholeTask ? null : task.GetStep(stepId);
        var taskType = step is null ? FindTaskType(task) : FindTaskType(task, step);
        var hasAnswer = (step?.Status ?? task.Ended!.Status) == WorkStatus.Completed;
        var obstacle = taskType switch
        {
            _ when !hasAnswer => "the work has no answer. Correct a completed task or step.",
            null => "the work has no task type. Pass the 'stepId' of a worker's step, or run the task with a 'taskType'.",
            _ when !request.Scope.ForTenant(request.Tenant).Allows(taskType) => $"the task's token may not change the lessons of '{taskType}'.",
            _ => null,
        };
        if (obstacle is not null)
        {
            return none with { Notice = $"The reward was saved, but not the correction, because {obstacle}" };
        }

        var run = step is null ? FromTask(task, taskType!, mayShare) : FromStep(task, step, taskType!);
        var notice = $"No step of this plan receives the lessons of '{taskType}'. To teach a worker, pass the 'stepId' of its step.";
        var reachesWorker = step is not null || task.Steps.Exists(other => FindTaskType(task, other) == taskType);
        return none with { Run = run, Notice = reachesWorker ? null : notice };
    }

    /// <summary>Returns the run that a task shares without a rating, or null. An answer is not proof of success, so it needs the caller's reward.</summary>
    public static TrajectoryCommands.Record? FindShared(TaskState task) => IsShared(task) ? FromTask(task, task.Begun.Request.TaskType!, mayShare: true) : null;

    /// <summary>Returns whether the Review page offers a task, or its steps, in place of its workers' runs.</summary>
    public static bool IsReviewable(TaskState task) =>
        task is { Steps.Count: > 1 } or { Begun.Request.TaskType: not null } && TeachesItsScope(task.Begun.Request);

    /// <summary>Returns the task type of a step's playbook, or null.</summary>
    public static string? FindTaskType(TaskState task, StepState step) => LessonRules.FindTaskType(task.Begun.Request, task.Plan, step.Step, step.Worker);

    /// <summary>Returns a step's input as its caller wrote it, with the earlier steps' outputs inserted.</summary>
    public static string GetInput(TaskState task, StepState step)
    {
        var request = task.Begun.Request;
        var input = request.Plan is null ? request.Input : StepInput.Resolve(step.Step.Input, task.GetStepOutput).Json;
        return ToText(input) ?? "";
    }

    /// <summary>Returns the IDs of the peers that wrote a step's output. An empty string stands for unknown ones.</summary>
    public static IEnumerable<string> ListWorkerPeers(StepState step)
    {
        // A nested plan and a reused step got their text from another task's workers.
        var workers = step.Worker is { } worker ? [worker.Value] : step.Workers?.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return workers is null || step.RelaysStranger ? [.. (workers ?? []).Select(GetPeer), ""] : workers.Select(GetPeer);

        static string GetPeer(string toolId) => toolId.Split('/')[0];
    }

    // A correction teaches a step's worker. A plan of tools has none, so its one answer is reviewed instead.
    private static List<AnsweredStep>? ListReviewedSteps(TaskState task)
    {
        var typed = task.Steps.Select((step, position) => (step, position, TaskType: FindTaskType(task, step))).Where(one => one.TaskType is not null).ToList();
        if (task.Steps.Count == 1 || (typed.Count == 0 && FindAnsweringStep(task) is not null))
        {
            return null;
        }

        var answered = typed.Where(one => one.step.Status == WorkStatus.Completed && ToText(one.step.Output) is { Length: > 0 });
        return [.. answered.Select(one => new AnsweredStep(one.step.Step.Id, one.position, one.TaskType!))];
    }

    private static string? FindTaskType(TaskState task) =>
        task.Begun.Request.TaskType ?? (FindAnsweringStep(task) is { } last ? FindTaskType(task, last) : null);

    private static StepState? FindAnsweringStep(TaskState task) => task.Plan.FinalSteps.ToList() is [var only] ? task.GetStep(only.Id) : null;

    private static double? GetReward(TaskState task) =>
        task.Ended?.Status switch
        {
            WorkStatus.Completed => task.Begun.Request.Sharing.Reward,
            WorkStatus.Failed => 0,
            _ => null,
        };

    // A failure shares nothing that a success would not, so both need the caller's reward.
    private static bool IsShared(TaskState task) =>
        task.Begun.Request is { TaskType: not null, IsShared: true, Sharing.Reward: not null }
        && GetReward(task) is not null
        && task.Steps.Exists(step => !step.Outcomes.IsEmpty);

    // A worker's middleware teaches its scope, which a private task's correction must not reach.
    private static bool TeachesItsScope(TaskRequest request) => request.RunAudience is not { IsPublic: false } audience || audience == request.Scope.Audience;

    private static TrajectoryCommands.Record FromTask(TaskState task, string taskType, bool mayShare)
    {
        var request = task.Begun.Request;
        var isCompleted = task.Ended!.Status == WorkStatus.Completed;
        var answering = FindAnsweringStep(task) is { } last && FindTaskType(task, last) == taskType ? last : null;
        var recorded = Describe(task, stepId: null, task.Steps, answering) with
        {
            HasReward = GetReward(task) is not null,
            IsShared = mayShare && IsShared(task),
            IncludesResults = request.Sharing.IncludesResults,
        };
        var run = CreateRun(task, taskType, task.Steps, recorded);
        return run with
        {
            Input = ToText(request.Input),
            Output = isCompleted ? ToText(task.GetOutput()) : null,
            Reward = GetReward(task) ?? run.Reward,
            SkipsReflection = !isCompleted,
        };
    }

    private static TrajectoryCommands.Record FromStep(TaskState task, StepState step, string taskType)
    {
        List<StepState> sources = [step];
        HashSet<string> seen = [];
        for (var i = 0; i < sources.Count; i++)
        {
            sources.AddRange(sources[i].Step.After.Where(seen.Add).Select(task.GetStep));
        }

        var run = CreateRun(task, taskType, [step], Describe(task, step.Step.Id, sources, answering: step));
        return run with { Input = GetInput(task, step), Output = ToText(step.Output) };
    }

    private static RecordedTask Describe(TaskState task, string? stepId, IEnumerable<StepState> sources, StepState? answering)
    {
        var request = task.Begun.Request;
        var workerRun = answering is { Worker: { } worker, WorkerRunId: { } runId } ? new AnsweringRun(worker.GetProvider(), runId) : null;
        return new RecordedTask(task.Begun.Id, stepId)
        {
            WorkerPeers = [.. sources.SelectMany(ListWorkerPeers).Distinct()],
            WorkerRun = TeachesItsScope(request) ? workerRun : null,
            ConversationId = request.ConversationId,
        };
    }

    private static TrajectoryCommands.Record CreateRun(TaskState task, string taskType, IReadOnlyList<StepState> steps, RecordedTask recorded)
    {
        const double NeutralReward = 0.5;
        var request = task.Begun.Request;
        return new TrajectoryCommands.Record(taskType, Input: null, ToSteps(task, steps), Output: null, NeutralReward, SessionId: null)
        {
            Task = recorded,
            Audience = request.RunAudience,
            Scope = request.Scope.ForTenant(request.Tenant) with { TokenId = request.TokenId },
            Exposure = Combine([.. steps.Where(step => FindTaskType(task, step) == taskType).Select(step => step.Exposure)]),
        };
    }

    // A task whose steps fell into both groups of the holdout counts for neither.
    private static LessonExposure? Combine(List<LessonExposure?> exposures)
    {
        var groups = exposures.Select(seen => (IsHeldOut: seen?.IsHeldOut ?? false, Share: seen?.Share ?? 0)).Distinct().ToList();
        var (isHeldOut, share) = groups is [var only] ? only : default;
        return new LessonExposure([.. exposures.SelectMany(seen => seen?.Lessons ?? []).Distinct()], isHeldOut, share);
    }

    private static List<TrajectoryStepView> ToSteps(TaskState task, IEnumerable<StepState> steps)
    {
        var duration = task.Ended!.At - task.Begun.At;
        var attempted = steps.Where(step => step.Worker is not null && step.Attempt > 0);

        // A run cannot hold a large plan, and failures teach the most.
        var sample = attempted.OrderBy(step => step.Status != WorkStatus.Failed).Take(MaxRecordedSteps).OrderBy(step => task.Plan.Positions[step.Step.Id]);
        var calls = sample.Select(step => new TrajectoryStepView(
            Kind: StepKinds.Tool,
            Name: step.Worker!.Value.Value,
            Thought: null,
            Input: GetInput(task, step),
            Output: ToText(step.Output),
            Cost: step.Cost,
            Duration: duration,
            Ok: step.Status == WorkStatus.Completed,
            Error: step.Error?.ToErrorText()
        ));
        return [.. calls.DefaultIfEmpty(new(StepKinds.Task, "plan", Thought: null, Input: null, Output: null, task.Cost, duration, Ok: true, Error: null))];
    }

    private static string? ToText(string? json) =>
        json switch
        {
            null or "null" => null,
            _ when TaskMessage.FromValue(json) is { Data: null } message => message.Text,
            _ => json,
        };
}
