using System.Text.Json.Nodes;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>Converts a task's state to a view for callers.</summary>
internal static class TaskProjections
{
    /// <summary>Returns the view of a task that is sent to callers.</summary>
    /// <param name="state">The state of the task.</param>
    /// <param name="findActive">Returns the progress of the step with an ID, or null.</param>
    public static TaskView ToView(TaskState state, Func<string, ActiveStep?> findActive)
    {
        var results = state.Ended is null ? [] : state.GetOutputSteps();
        var texts = results.Select(step => step.Text).OfType<string>().ToList();
        var runningStatus = state.Questions.IsEmpty ? WorkStatus.Working : WorkStatus.InputRequired;
        var shared = TaskRuns.FindShared(state);
        return new TaskView(
            state.Begun.Id,
            state.Ended?.Status ?? runningStatus,
            state.Begun.Request,
            state.Begun.Budget,
            state.Cost,
            state.Begun.At,
            state.Ended?.At,
            state.Ended is null ? null : state.GetOutput(),
            state.Ended?.Error?.ToErrorText(),
            [.. state.Steps.Select(step => ToView(state, step, findActive(step.Step.Id)))]
        )
        {
            Account = state.SessionId,
            IsRecorded = shared is not null,
            Redacted = shared is null ? null : GetRedactionReport(shared),
            Failures = [.. state.GetFailures()],
            Questions = [.. state.Questions],
            QuestionsVersion = state.QuestionsVersion,
            Text = texts.Count > 0 ? string.Join("\n\n", texts) : null,
            Blocks = results.Exists(step => step.Blocks.Count > 0) ? [.. results.SelectMany(ToBlocks)] : [],
        };
    }

    /// <summary>Returns the status under which the paying session counts a task.</summary>
    public static TaskActivity GetActivity(TaskState state, bool hasRunningPlan) =>
        state switch
        {
            { Ended.Status: WorkStatus.Completed } => TaskActivity.Completed,
            { Ended.Status: WorkStatus.Canceled } => TaskActivity.Canceled,
            { Ended: not null } => TaskActivity.Failed,
            { Questions.IsEmpty: false } => TaskActivity.Asking,
            _ => hasRunningPlan || state.HasRunningWorker ? TaskActivity.Running : TaskActivity.Waiting,
        };

    // The run is recorded after the caller has its result, so the report cannot come from the recording.
    private static string? GetRedactionReport(TrajectoryCommands.Record run)
    {
        var redactor = new Redactor(run.Audience ?? Audience.Private);
        var results = run.Steps.SelectMany(step => new[] { step.Input, step.Output, step.Error }).Append(run.Output);
        foreach (var text in (run.Task!.IncludesResults ? results : []).Append(run.Input).OfType<string>())
        {
            redactor.Redact("the recorded run", text);
        }

        return redactor.Report;
    }

    private static TaskStepView ToView(TaskState state, StepState step, ActiveStep? active)
    {
        var work = step.Step.Kind switch
        {
            StepKind.Plan => "plan",
            StepKind.Approval => "approval",
            _ => step.Step.Work,
        };
        var hasSubtask = step.Step.Kind == StepKind.Plan && step.Attempt > 0;
        return new TaskStepView(
            step.Step.Id,
            GetStepStatus(state, step),
            work,
            step.Worker ?? step.Inherited?.Worker,
            step.Attempt - step.AnswerCalls - step.DeclinedCalls,
            step.Inherited is { } earlier ? step.Cost + earlier.Cost : step.Cost,
            step.Output,
            step.Error?.ToErrorText(),
            active?.Progress
        )
        {
            Subtask = hasSubtask ? TaskValidation.GetSubtaskId(state.Begun.Id, step.Step.Id, step.Attempt) : null,
            Attempts = [.. step.History.Select(entry => entry.Attempt with { EndedAt = entry.Attempt.EndedAt ?? state.Ended?.At })],
            Text = step.Text,
            Workers = step.SubtaskQuestions is null ? step.Workers : null,
            RelaysStranger = step.RelaysStranger,
            Blocks = [.. step.Blocks],
            IsDenied = step.IsDenied,
            IsBlocked = active is { IsBlocked: true },
            Checkpoint = state.Ended is null ? null : TaskResumption.FindCheckpoint(step),
        };
    }

    private static WorkStatus GetStepStatus(TaskState state, StepState step)
    {
        if (step.Status is WorkStatus.Working or WorkStatus.InputRequired && state.Ended is not null)
        {
            return WorkStatus.Canceled;
        }

        return step.GetQuestions().Any() ? WorkStatus.InputRequired : step.Status;
    }

    private static IEnumerable<string> ToBlocks(StepState step)
    {
        if (step.Blocks.Count > 0)
        {
            return step.Blocks;
        }

        var output = step.Output is ['"', ..] ? (string?)StrictJson.ParseNode(step.Output) : step.Output;
        return new[] { step.Text, output }.OfType<string>().Select(text => new JsonObject { ["type"] = "text", ["text"] = text }.ToText());
    }
}
