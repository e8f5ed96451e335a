using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tasks.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tasks.Execution;

/// <content>Handles answers to workers' questions and to approvals. A parent task stores a copy of each subtask's open questions.</content>
internal sealed partial record TaskExecution
{
    /// <summary>Handles the caller's answer. The answer is persisted, forwarded to the subtask that asked, or refused.</summary>
    /// <param name="stepId">The step that asked, or null if only one question is open.</param>
    /// <param name="input">The answer as JSON text.</param>
    /// <param name="now">The current time.</param>
    /// <param name="canApprove">Whether the answer may decide an approval.</param>
    public TaskExecution Answer(string? stepId, string input, DateTimeOffset now, bool canApprove = false)
    {
        if (State is null)
        {
            return Emit(new TaskEffects.ReplyToSender(null));
        }

        if (IsOverdue || State.Questions.FindAll(open => stepId is null || open.StepId == stepId) is not [var question])
        {
            return Emit(new TaskEffects.ReplyToSender(TaskAnswers.CreateNoQuestionRefusal(Id, State, IsOverdue)));
        }

        if (question.IsApproval && !canApprove)
        {
            var message = $"Only a person can decide this approval. Ask the user to run: hyperspace task answer {Id} yes|no --step {question.StepId}";
            return Emit(new TaskEffects.ReplyToSender(new Refusal(ErrorCodes.OperationDenied, message)));
        }

        if (TaskAnswers.Validate(question, input) is { } invalid)
        {
            return Emit(new TaskEffects.ReplyToSender(invalid));
        }

        input = UntrustedJson.Sanitize(input)!;
        var path = question.StepId.Split('.', 2);
        var step = State.GetStep(path[0]);
        if (path is [_, var inner])
        {
            var subtask = TaskValidation.GetSubtaskId(Id, step.Step.Id, step.Attempt);
            return Emit(new TaskEffects.ForwardAnswer(step, new(subtask, inner, input) { CanApprove = canApprove }));
        }

        if (step.Question is { } asked)
        {
            var parameters = WorkerInput.WithWorkId(
                WorkerInput.CreateAnswer(step.Input!, input, asked.TaskId, asked.ContextId),
                TaskValidation.GetSubtaskId(Id, step.Step.Id, step.Attempt + 1).Value
            );
            return Persist(new TaskEvents.StepStarted(step.Step.Id, step.Attempt + 1, step.Worker, parameters, now) { PriceMicro = step.PriceMicro });
        }

        if (TaskAnswers.ParseApproval(input) is true)
        {
            return EndStep(step, new StepResult(StepOutcome.Done, step.Input, null, Zero), now);
        }

        var denial = new Refusal(ErrorCodes.OperationDenied, "The approval was denied. The decision is final, so the steps that depend on it were not run.");
        return EndStep(step, new StepResult(StepOutcome.Denied, null, denial, Zero), now);
    }

    /// <summary>
    /// Handles a subtask's reply to a forwarded answer. This task removes the answered question from its own list before it replies to the caller.
    /// </summary>
    public TaskExecution OnSubtaskAnswered(TaskEffects.ForwardAnswer forward, Reply<TaskView> reply, DateTimeOffset now)
    {
        if (reply.Value is { } subtask && State is { Ended: null })
        {
            var step = State.GetStep(forward.Step.Step.Id);
            var isSameAttempt = step.Status == WorkStatus.Working && step.Attempt == forward.Step.Attempt;
            if (isSameAttempt && GetNewerQuestions(step, subtask, now) is { } asked)
            {
                return Persist(asked);
            }
        }

        return Emit(new TaskEffects.ReplyToSender(reply.Refusal));
    }

    private TaskExecution OnSubtaskAsked(StepState step, TaskView subtask, DateTimeOffset now) =>
        GetNewerQuestions(step, subtask, now) is { } asked
            ? Emit(new TaskEffects.RunSubtask(step with { SubtaskQuestions = asked })).Persist(asked)
            : Emit(new TaskEffects.RunSubtask(step));

    private static TaskEvents.SubtaskAsked? GetNewerQuestions(StepState step, TaskView subtask, DateTimeOffset now)
    {
        var knownVersion = step.SubtaskQuestions?.Version ?? 0;
        return subtask.QuestionsVersion > knownVersion ? new(step.Step.Id, subtask.QuestionsVersion, subtask.Questions, now) : null;
    }
}
