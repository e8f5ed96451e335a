using Hyperspace.Actors.Tasks.Listing;
using Hyperspace.Actors.Tasks.Plans;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tasks.Execution;

/// <summary>
/// Converts a task's state to three other forms: a view for callers, a recorded run, and success counts for the task's workers. Peers use the recorded run for
/// learning.
/// </summary>
internal static class TaskProjections
{
    /// <summary>Returns the view of a task that is sent to callers.</summary>
    /// <param name="state">The state of the task.</param>
    /// <param name="getProgress">Returns the latest progress report for a step id.</param>
    public static TaskView ToView(TaskState state, Func<string, string?> getProgress) =>
        new(
            state.Begun.Id,
            state.Ended?.Status ?? WorkStatus.Working,
            state.Begun.Request,
            state.Begun.Budget,
            state.Cost,
            state.Begun.At,
            state.Ended?.At,
            state.Ended is null ? null : state.GetOutput(),
            state.Ended?.Error?.ToErrorText(),
            [
                .. state.Steps.Select(step => new TaskStepView(
                    step.Step.Id,
                    step.Status == WorkStatus.Working && state.Ended is not null ? WorkStatus.Canceled : step.Status,
                    step.Step.Kind == StepKind.Plan ? "plan" : step.Step.Work,
                    step.Worker,
                    step.Attempt,
                    step.Cost,
                    step.Output,
                    step.Error?.ToErrorText(),
                    getProgress(step.Step.Id)
                )
                {
                    Subtask =
                        step.Step.Kind == StepKind.Plan && step.Attempt > 0 ? TaskValidation.GetSubtaskId(state.Begun.Id, step.Step.Id, step.Attempt) : null,
                }),
            ]
        );

    /// <summary>
    /// Returns the command that records a finished task as a run that peers can learn from. Returns null if the task has no type, is private or was canceled.
    /// Also returns null if no worker ran any of the task's steps.
    /// </summary>
    public static TrajectoryCommands.Record? ToTrajectory(TaskState state) =>
        state is { Begun.Request: { TaskType: { } taskType, IsShared: true } request, Ended: { Status: not WorkStatus.Canceled } ended }
        && state.Steps.Exists(step => !step.Outcomes.IsEmpty)
            ? new TrajectoryCommands.Record(
                taskType,
                request.Input,
                [
                    .. state
                        .Steps.Where(step => step.Worker is not null && step.Attempt > 0)
                        .Select(step => new TrajectoryStepView(
                            StepKinds.Tool,
                            step.Worker!.Value.Value,
                            null,
                            step.Input,
                            step.Output,
                            step.Cost,
                            ended.At - state.Begun.At,
                            step.Status == WorkStatus.Completed,
                            step.Error?.ToErrorText()
                        )),
                ],
                state.GetOutput(),
                ended.Status == WorkStatus.Completed ? 1 : 0,
                null
            )
            : null;

    /// <summary>
    /// Returns the number of attempts and successes of each worker. Only steps that asked for a task type, rather than a specific tool, are counted.
    /// </summary>
    public static IReadOnlyList<WorkerOutcome> ToWorkerOutcomes(TaskState state) =>
        [
            .. state
                .Steps.Where(step => step.Step is { Kind: StepKind.TaskType, Work.Length: > 0 })
                .SelectMany(step => step.Outcomes.Select(o => (step.Step.Work, o.Worker, o.Ok)))
                .GroupBy(o => (o.Work, o.Worker))
                .Select(g => new WorkerOutcome(g.Key.Work, g.Key.Worker, new WorkerStats(g.Count(o => o.Ok), g.Count()))),
        ];
}
