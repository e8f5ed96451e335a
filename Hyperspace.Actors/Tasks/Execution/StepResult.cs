using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tasks.Common;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tasks.Execution;

/// <summary>The outcome of one attempt at a step, derived from the worker's response.</summary>
/// <param name="End">How the attempt ended, or null if the outcome is unknown and the same call must be retried to obtain it.</param>
/// <param name="Output">The step's output as JSON text, or null if the attempt did not succeed.</param>
/// <param name="Error">The error, or null if the attempt succeeded.</param>
/// <param name="Cost">The amount paid for the attempt.</param>
internal sealed record StepResult(StepOutcome? End, string? Output, Refusal? Error, Amount Cost)
{
    /// <summary>Converts the reply to a tool call into a step result.</summary>
    /// <param name="reply">The tool's result or the refusal.</param>
    /// <param name="schema">The JSON Schema that the output must match, or null to accept any output.</param>
    /// <param name="zero">A zero amount in the task's currency.</param>
    public static StepResult From(Reply<InvocationResult> reply, string? schema, Amount zero) =>
        reply.Value switch
        {
            null => From(reply.Refusal!, zero),
            { Ok: true } result => ValidateOutput(result.Structured ?? JsonValue.Create(result.Content).ToText(), schema, NormalizeCost(zero, result.Cost)),
            var result => new StepResult(
                result.IsLost ? null : StepOutcome.Failed,
                null,
                ErrorText.Parse(result.Error ?? ErrorCodes.ToolFailed),
                NormalizeCost(zero, result.Cost)
            ),
        };

    /// <summary>Converts the reply of a subtask into a step result.</summary>
    /// <param name="reply">The view of the ended subtask or the refusal.</param>
    /// <param name="schema">The JSON Schema that the output must match, or null to accept any output.</param>
    /// <param name="zero">A zero amount in the task's currency.</param>
    public static StepResult From(Reply<TaskView> reply, string? schema, Amount zero) =>
        reply.Value switch
        {
            null => From(reply.Refusal!, zero),
            { Status: WorkStatus.Completed } done => ValidateOutput(done.Output ?? "null", schema, done.Spent),
            var task => new StepResult(
                StepOutcome.Failed,
                null,
                task.Error is { } error ? ErrorText.Parse(error) : new Refusal(ErrorCodes.ToolFailed, "The subtask was canceled."),
                task.Spent
            ),
        };

    private static StepResult From(Refusal refusal, Amount zero) => new(StepRetryPolicy.ClassifyError(refusal.Code), null, refusal, zero);

    private static StepResult ValidateOutput(string output, string? schema, Amount cost)
    {
        if (Encoding.UTF8.GetByteCount(output) is var bytes && bytes > TaskLimits.MaxOutputBytes)
        {
            var error = new Refusal(
                ErrorCodes.TooLarge,
                $"The step's output is {bytes} bytes; the maximum is {TaskLimits.MaxOutputBytes}. "
                    + $"Request less data, or have the step return a URL to the data."
            );

            // Do not retry. The call was paid for, and another worker would charge for an equally large output.
            return new StepResult(StepOutcome.Fatal, null, error, cost);
        }

        if (schema is null || !JsonSchema.TryCompile(schema, out var compiled, out _))
        {
            return new StepResult(StepOutcome.Done, output, null, cost);
        }

        using var document = StrictJson.Parse(output);
        var errors = compiled.Validate(document.RootElement);
        return errors.Count == 0
            ? new StepResult(StepOutcome.Done, output, null, cost)
            : new StepResult(
                StepOutcome.Failed,
                null,
                new Refusal(
                    ErrorCodes.ToolFailed,
                    "The worker's output does not match the step's output schema: "
                        + $"{string.Join("; ", errors).Replace("(the parameters)", "the output", StringComparison.Ordinal)}."
                ),
                cost
            );
    }

    private static Amount NormalizeCost(Amount zero, Amount cost) => cost.IsZero ? zero : cost;
}
