using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>Validates and parses the answers to workers' questions and to approvals.</summary>
internal static class TaskAnswers
{
    public static Refusal CreateNoQuestionRefusal(TaskId id, TaskState state, bool isOverdue)
    {
        if (state.Ended is not null || isOverdue)
        {
            return new Refusal(ErrorCodes.Conflict, $"Task {id} has ended and accepts no answer. Call recursive.get for its outcome.");
        }

        if (state.Questions.IsEmpty)
        {
            return new Refusal(ErrorCodes.Conflict, $"Task {id} has no open question. Call recursive.get for its status.");
        }

        return new Refusal(
            ErrorCodes.InvalidParams,
            $"Name the step to answer. The steps with an open question are {string.Join(", ", state.Questions.Select(open => $"'{open.StepId}'"))}."
        );
    }

    public static Refusal? Validate(TaskQuestion question, string input)
    {
        if (Encoding.UTF8.GetByteCount(input) > TaskLimits.MaxInputBytes)
        {
            return new Refusal(ErrorCodes.TooLarge, $"The answer exceeds {TaskLimits.MaxInputBytes} bytes. Send a shorter answer.");
        }

        if (UntrustedJson.Sanitize(input) is null)
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid answer: expected JSON with unique property names and at most {UntrustedJson.MaxDepth} levels."
            );
        }

        if (question.IsApproval && ParseApproval(input) is null)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"Step '{question.StepId}' is an approval. Answer yes or no.");
        }

        return null;
    }

    /// <summary>Rejects an answer whose call the worker would reject, so that the question stays open.</summary>
    public static Refusal? ValidateCall(string parameters) =>
        parameters.Length > ToolLimits.MaxParametersLength
            ? new Refusal(
                ErrorCodes.TooLarge,
                $"The task with its questions and answers has {parameters.Length} characters; the maximum is {ToolLimits.MaxParametersLength}. "
                    + "Nothing was sent or paid. Send the answer as a file, or start a new task with its input in a file."
            )
            : null;

    /// <summary>Returns whether a step has already received this answer in the answer's round.</summary>
    public static bool IsStored(StepState step, TaskCommands.Answer answer)
    {
        if (UntrustedJson.Sanitize(answer.Input) is not { } input)
        {
            return false;
        }

        if (step.Step.Kind != StepKind.Approval)
        {
            return step.AnsweredRound == answer.Round && WorkerInput.CarriesAnswer(step.LastAnswer!.Value.Input, input);
        }

        var isDecided = step.IsDenied || step.Status == WorkStatus.Completed;
        return isDecided && answer is { CanApprove: true, Round: 0 } && ParseApproval(input) == !step.IsDenied;
    }

    public static bool? ParseApproval(string input)
    {
        using var answer = StrictJson.Parse(input);
        var text = answer.RootElement.ValueKind == JsonValueKind.String ? answer.RootElement.GetString()! : input;
        return text.Trim().ToUpperInvariant() switch
        {
            "YES" or "TRUE" => true,
            "NO" or "FALSE" => false,
            _ => null,
        };
    }
}
