using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>Decides the effects of workers' questions, of approvals and of their answers. A task stores a copy of each subtask's open questions.</summary>
internal static class TaskQuestions
{
    /// <summary>Returns the effects that persist an answer, forward it to the subtask that asked, or refuse it.</summary>
    public static IReadOnlyList<ITaskEffect> Answer(TaskState state, TaskCommands.Answer answer, bool isOverdue, DateTimeOffset now)
    {
        var (id, stepId, input) = answer;
        if (answer.Round is { } round)
        {
            stepId ??= state.Steps is [{ Step.Kind: not StepKind.Plan } only] ? only.Step.Id : null;
            if (stepId is null)
            {
                return [new TaskEffects.ReplyToSender(new Refusal(ErrorCodes.InvalidParams, "A round belongs to a step. Also pass the question's stepId."))];
            }

            if (!state.Questions.Exists(open => open.StepId == stepId && open.Round == round))
            {
                return [AnswerClosedQuestion(state, answer with { StepId = stepId })];
            }
        }

        if (isOverdue || state.Questions.FindAll(open => stepId is null || open.StepId == stepId) is not [var question])
        {
            return [new TaskEffects.ReplyToSender(TaskAnswers.CreateNoQuestionRefusal(id, state, isOverdue))];
        }

        if (question.IsApproval && !answer.CanApprove)
        {
            var message = $"Only a person can decide this approval. Ask the user to run: hyperspace task answer {id} yes|no --step {question.StepId}";
            return [new TaskEffects.ReplyToSender(new Refusal(ErrorCodes.OperationDenied, message))];
        }

        if (TaskAnswers.Validate(question, input) is { } invalid)
        {
            return [new TaskEffects.ReplyToSender(invalid)];
        }

        input = UntrustedJson.Sanitize(input)!;
        var path = question.StepId.Split('.', 2);
        var step = state.GetStep(path[0]);
        if (path is [_, var inner])
        {
            return [Forward(step, answer with { StepId = inner, Input = input })];
        }

        if (step.Question is { } asked)
        {
            var parameters = WorkerInput.WithWorkId(
                WorkerInput.CreateAnswer(step.Input!, StepInput.Resolve(step.Step.Input, state.GetStepOutput).Json!, asked, input),
                TaskValidation.GetSubtaskId(id, step.Step.Id, step.Attempt + 1).Value
            );
            if (TaskAnswers.ValidateCall(parameters) is { } tooLarge)
            {
                return [new TaskEffects.ReplyToSender(tooLarge)];
            }

            var started = new TaskEvents.StepStarted(step.Step.Id, step.Attempt + 1, step.Worker, parameters, now) { PriceMicro = step.PriceMicro };
            return [new TaskEffects.Persist([started])];
        }

        var zero = Amount.Zero(state.Begun.Budget.Currency);
        if (TaskAnswers.ParseApproval(input) is true)
        {
            return TaskEndings.EndStep(state, step, new StepResult(StepOutcome.Done, step.Input, null, zero), isOverdue, now);
        }

        var denial = new Refusal(ErrorCodes.OperationDenied, ResumeRules.DenialMessage);
        return TaskEndings.EndStep(state, step, new StepResult(StepOutcome.Denied, null, denial, zero), isOverdue, now);
    }

    /// <summary>Returns the effect of a subtask's reply to a forwarded answer.</summary>
    public static ITaskEffect OnSubtaskAnswered(TaskState? state, TaskEffects.ForwardAnswer forward, Reply<TaskView> reply, DateTimeOffset now)
    {
        if (reply.Value is { } subtask && state is { Ended: null })
        {
            var step = state.GetStep(forward.Step.Step.Id);
            var isSameAttempt = step.Status == WorkStatus.Working && step.Attempt == forward.Step.Attempt;
            if (isSameAttempt && GetNewerQuestions(step, subtask, now) is { } asked)
            {
                return new TaskEffects.Persist([asked]);
            }
        }

        return new TaskEffects.ReplyToSender(reply.Refusal);
    }

    /// <summary>Returns the effects that wait for a subtask again, and persist its questions if they have changed.</summary>
    public static IReadOnlyList<ITaskEffect> OnSubtaskAsked(StepState step, TaskView subtask, DateTimeOffset now) =>
        GetNewerQuestions(step, subtask, now) is { } asked
            ? [new TaskEffects.RunSubtask(step with { SubtaskQuestions = asked }), new TaskEffects.Persist([asked])]
            : [new TaskEffects.RunSubtask(step)];

    // A repeat of the stored answer succeeds, and changes nothing.
    private static ITaskEffect AnswerClosedQuestion(TaskState state, TaskCommands.Answer answer)
    {
        var path = answer.StepId!.Split('.', 2);
        var step = state.Plan.Positions.ContainsKey(path[0]) ? state.GetStep(path[0]) : null;
        if (path is [_, var inner] && step is { Step.Kind: StepKind.Plan, Attempt: > 0 })
        {
            return Forward(step, answer with { StepId = inner });
        }

        if (path is [_] && step is not null && TaskAnswers.IsStored(step, answer))
        {
            return new TaskEffects.ReplyToSender(null);
        }

        var message = $"Step '{answer.StepId}' has no open question in that round, so this request changed nothing. Call recursive.get for the task's status.";
        return new TaskEffects.ReplyToSender(new Refusal(ErrorCodes.Conflict, message));
    }

    private static TaskEffects.ForwardAnswer Forward(StepState step, TaskCommands.Answer answer) =>
        new(step, answer with { TaskId = TaskValidation.GetSubtaskId(answer.TaskId, step.Step.Id, step.Attempt), Round = answer.Round - step.Rounds });

    private static TaskEvents.SubtaskAsked? GetNewerQuestions(StepState step, TaskView subtask, DateTimeOffset now)
    {
        var knownVersion = step.SubtaskQuestions?.Version ?? 0;
        return subtask.QuestionsVersion > knownVersion ? new(step.Step.Id, subtask.QuestionsVersion, subtask.Questions, now) : null;
    }
}
