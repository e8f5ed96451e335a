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

/// <summary>Converts a task's state to a view for callers, and to a recorded run from which peers learn.</summary>
internal static class TaskProjections
{
    private const int MaxRecordedSteps = 64;

    /// <summary>Returns the view of a task that is sent to callers.</summary>
    /// <param name="state">The state of the task.</param>
    /// <param name="getProgress">Returns the latest progress report for a step id.</param>
    public static TaskView ToView(TaskState state, Func<string, string?> getProgress)
    {
        var results = state.Ended is null ? [] : state.GetOutputSteps();
        var texts = results.Select(step => step.Text).OfType<string>().ToList();
        var runningStatus = state.Questions.IsEmpty ? WorkStatus.Working : WorkStatus.InputRequired;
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
            [.. state.Steps.Select(step => ToView(state, step, getProgress(step.Step.Id)))]
        )
        {
            Account = state.SessionId,
            IsRecorded = GetReward(state) is not null,
            Redacted = ToTrajectory(state) is { } run ? GetRedactionReport(run) : null,
            Failures = [.. state.GetFailures()],
            Questions = [.. state.Questions],
            QuestionsVersion = state.QuestionsVersion,
            Text = texts.Count > 0 ? string.Join("\n\n", texts) : null,
            Blocks = results.Exists(step => step.Blocks.Count > 0) ? [.. results.SelectMany(ToBlocks)] : [],
        };
    }

    /// <summary>Returns the command that records a finished task as a run that peers can learn from, or null if the task is not recorded.</summary>
    public static TrajectoryCommands.Record? ToTrajectory(TaskState state)
    {
        if (GetReward(state) is not { } reward)
        {
            return null;
        }

        var request = state.Begun.Request;
        var withResults = request.Sharing.IncludesResults;
        var duration = state.Ended!.At - state.Begun.At;
        var attempted = state.Steps.Where(step => step.Worker is not null && step.Attempt > 0);

        // A run cannot hold a large plan, and failures teach the most.
        var sample = attempted.OrderBy(step => step.Status != WorkStatus.Failed).Take(MaxRecordedSteps).OrderBy(step => state.Plan.Positions[step.Step.Id]);
        var steps = sample.Select(step => ToTrajectoryStep(step, duration, withResults));
        var output = withResults ? state.GetOutput() : null;
        return new TrajectoryCommands.Record(request.TaskType!, request.Input, [.. steps], output, reward, null)
        {
            Audience = request.Sharing.Audience,
            SkipsReflection = true,
            TaskId = state.Begun.Id,
            LacksArguments = !withResults && sample.Any(step => !step.Step.After.IsEmpty),
            Scope = request.Scope,
            IsTaskTypePublic = request.Audience is { IsPublic: true },
        };
    }

    private static TrajectoryStepView ToTrajectoryStep(StepState step, TimeSpan duration, bool withResults)
    {
        // The input of a later step can contain the results of earlier steps.
        var withInput = withResults || step.Step.After.IsEmpty;
        return new TrajectoryStepView(
            Kind: StepKinds.Tool,
            Name: step.Worker!.Value.Value,
            Thought: null,
            Input: withInput ? step.Input : null,
            Output: withResults ? step.Output : null,
            Cost: step.Cost,
            Duration: duration,
            Ok: step.Status == WorkStatus.Completed,
            Error: withResults ? step.Error?.ToErrorText() : step.Error?.Code
        );
    }

    // The run is recorded after the caller has its result, so the report cannot come from the recording.
    private static string? GetRedactionReport(TrajectoryCommands.Record run)
    {
        var redactor = new Redactor(run.Audience ?? Audience.Private);
        var steps = run.Steps.SelectMany(step => new[] { step.Input, step.Output, step.Error });
        foreach (var text in steps.Append(run.Input).Append(run.Output).OfType<string>())
        {
            redactor.Redact("the recorded run", text);
        }

        return redactor.Report;
    }

    private static TaskStepView ToView(TaskState state, StepState step, string? progress)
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
            step.Worker,
            step.Attempt - step.AnswerCalls - step.DeclinedCalls,
            step.Cost,
            step.Output,
            step.Error?.ToErrorText(),
            progress
        )
        {
            Subtask = hasSubtask ? TaskValidation.GetSubtaskId(state.Begun.Id, step.Step.Id, step.Attempt) : null,
            Attempts = [.. step.History.Select(entry => entry.Attempt with { EndedAt = entry.Attempt.EndedAt ?? state.Ended?.At })],
            Text = step.Text,
            Workers = step.SubtaskQuestions is null ? step.Workers : null,
            Blocks = [.. step.Blocks],
            IsDenied = step.IsDenied,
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

    // An answer is not proof of success, so a completed task is recorded only with the caller's reward.
    private static double? GetReward(TaskState state)
    {
        var isShared = state.Begun.Request is { TaskType: not null, IsShared: true };
        if (!isShared || state.Steps.TrueForAll(step => step.Outcomes.IsEmpty))
        {
            return null;
        }

        return state.Ended?.Status switch
        {
            WorkStatus.Completed => state.Begun.Request.Sharing.Reward,
            WorkStatus.Failed => 0,
            _ => null,
        };
    }
}
