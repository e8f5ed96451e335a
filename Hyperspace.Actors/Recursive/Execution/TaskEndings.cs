using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>Decides how steps and tasks end: with a worker's result, an exceeded limit or a timeout.</summary>
internal static class TaskEndings
{
    /// <summary>Returns the effects that end an attempt at a step, and that end the task if the step decides its outcome.</summary>
    public static IReadOnlyList<ITaskEffect> EndStep(TaskState state, StepState step, StepResult result, bool isOverdue, DateTimeOffset now)
    {
        var ended = new TaskEvents.StepEnded(step.Step.Id, step.Attempt, result.End!.Value, result.Output, result.Error, result.Cost, now)
        {
            Text = result.Text,
            Workers = result.Workers,
            Blocks = result.Blocks,
            NestedFailures = result.NestedFailures,
            Exposure = result.End == StepOutcome.Done ? result.Exposure : null,
            WorkerRunId = result.WorkerRunId,
            RelaysStranger = result.RelaysStranger,
            IsFromBackup = result.IsFromBackup,
            IsExcused = result.IsExcused,
        };
        var exceeded = CheckLimits(state, step, ended, isOverdue);
        if (exceeded is not null)
        {
            var end = ended.End == StepOutcome.Denied ? StepOutcome.Denied : StepOutcome.Fatal;
            ended = ended with { End = end, Output = null, Error = exceeded, Text = null, Blocks = [] };
        }

        // A denied approval ends the task while other steps are running.
        var next = TaskState.Apply(state, ended);
        var write = next.DecideEnd(now) is { } taskEnded
            ? new TaskEffects.Persist([ended, taskEnded]) { StepsToCancel = [.. next.GetRunningSteps()] }
            : new TaskEffects.Persist([ended]);

        var after = next.GetStep(step.Step.Id);
        var other = after.Status is WorkStatus.Completed or WorkStatus.Failed ? StepBackups.EndOtherCall(after, TaskLimits.SlowerCallGracePeriod) : [];

        // The caller ends with either the result or the price.
        var call = result.IsFromBackup ? StepBackups.GetCall(step)! : step;
        if ((exceeded is not null || result.IsUndeliverable) && call.Worker is { } worker)
        {
            return [new TaskEffects.Abandon(step.Step.Id, call.Attempt, worker), .. other, write];
        }

        return [.. other, write];
    }

    /// <summary>Returns the error for a step's result that exceeds a limit of its task, or null.</summary>
    public static Refusal? CheckLimits(TaskState state, StepState step, TaskEvents.StepEnded ended, bool isOverdue)
    {
        if (state.OutputBytes - step.OutputBytes + TaskState.GetOutputBytes(ended) > TaskLimits.MaxTotalOutputBytes)
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"The outputs of the task's steps exceed {TaskLimits.MaxTotalOutputBytes} bytes in total. Split the plan, or have steps return links."
            );
        }

        if (ended.End == StepOutcome.Asked && step.QuestionCount >= TaskLimits.MaxQuestions)
        {
            return new Refusal(ErrorCodes.ToolFailed, $"The worker asked more than {TaskLimits.MaxQuestions} questions. Put the missing details in the task.");
        }

        if (ended.End == StepOutcome.Asked && (isOverdue || state.GetRemainingTime(ended.At) <= TimeSpan.Zero))
        {
            return new Refusal(ErrorCodes.Timeout, "The worker's question arrived after the task's deadline. Resume the task with a longer timeout.");
        }

        return null;
    }

    /// <summary>Returns the event that ends a task after its deadline.</summary>
    public static TaskEvents.Ended CreateTimeout(TaskState state, DateTimeOffset now, string? waitingFor = null)
    {
        var timeout = state.Begun.Request.Timeout.TotalMilliseconds;
        var reason = waitingFor is null ? "" : $" ({waitingFor})";
        var cause = state.Questions is [var question, ..]
            ? $"The task timed out while step '{question.StepId}' was waiting for an answer."
            : $"The task did not complete within {timeout:0} ms{reason}.";
        var message = $"{cause} Its output contains the results of the completed steps.";
        return new TaskEvents.Ended(WorkStatus.Failed, new Refusal(ErrorCodes.Timeout, message), now);
    }
}
