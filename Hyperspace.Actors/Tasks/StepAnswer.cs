using System.Collections.Frozen;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tasks;

/// <summary>The outcome of one attempt at a step, derived from the worker's response.</summary>
/// <param name="End">How the attempt ended, or null if the outcome is unknown and the same call must be retried to obtain it.</param>
/// <param name="Output">The step's output as JSON text, or null if the attempt did not succeed.</param>
/// <param name="Error">The error, or null if the attempt succeeded.</param>
/// <param name="Cost">The amount paid for the attempt.</param>
internal sealed record StepAnswer(StepEnd? End, string? Output, string? Error, Amount Cost)
{
    /// <summary>Whether the worker cannot be reached, or cannot be queried for the status of the payment.</summary>
    public bool IsLost => End is null && Error?.StartsWith(ErrorCodes.Timeout, StringComparison.Ordinal) != true;

    // The worker did not start the step or is temporarily unavailable. These errors do not count as failures of the step.
    private static readonly FrozenSet<string> Declining = FrozenSet.ToFrozenSet(
        [
            ErrorCodes.RateLimited,
            ErrorCodes.PriceChanged,
            ErrorCodes.PaymentRequired,
            ErrorCodes.PaymentInsufficient,
            ErrorCodes.PaymentOverDeposit,
            ErrorCodes.ChannelRefused,
            ErrorCodes.ToolNotFound,
            ErrorCodes.BridgeStarting,
        ],
        StringComparer.Ordinal
    );

    // Any other worker would fail with the same error.
    private static readonly FrozenSet<string> Final = FrozenSet.ToFrozenSet(
        [ErrorCodes.BudgetExceeded, ErrorCodes.SessionEnded, ErrorCodes.SessionNotFound, ErrorCodes.OperationDenied, ErrorCodes.LoopDetected],
        StringComparer.Ordinal
    );

    // The outcome of the call is unknown, so calling another worker could pay twice.
    private static readonly FrozenSet<string> Open = FrozenSet.ToFrozenSet(
        [ErrorCodes.Timeout, ErrorCodes.PaymentPending, ErrorCodes.PeerUnreachable, ErrorCodes.JournalFailed],
        StringComparer.Ordinal
    );

    /// <summary>Converts the response to a tool call or subtask into a step result.</summary>
    /// <param name="answer">An <see cref="InvocationResult"/>, <see cref="TaskView"/> or <see cref="Refusal"/>.</param>
    /// <param name="schema">The JSON Schema that the output must match, or null to accept any output.</param>
    /// <param name="none">A zero amount in the task's currency.</param>
    public static StepAnswer Of(object answer, string? schema, Amount none) =>
        answer switch
        {
            InvocationResult { Ok: true } result => Checked(result.Structured ?? JsonValue.Create(result.Content).ToText(), schema, In(none, result.Cost)),
            InvocationResult result => new StepAnswer(
                result.IsLost ? null : StepEnd.Failed,
                null,
                result.Error ?? ErrorCodes.ToolFailed,
                In(none, result.Cost)
            ),
            TaskView { Status: WorkStatus.Completed } done => Checked(done.Output ?? "null", schema, done.Spent),
            TaskView task => new StepAnswer(StepEnd.Failed, null, task.Error ?? $"{ErrorCodes.ToolFailed}: The subtask was canceled.", task.Spent),
            Refusal refusal => new StepAnswer(EndOf(refusal.Code), null, $"{refusal.Code}: {refusal.Message}", none),
            _ => throw new InvalidOperationException($"Unexpected response type for a step: {answer.GetType().Name}."),
        };

    private static StepEnd? EndOf(string code) =>
        Open.Contains(code) ? null
        : Declining.Contains(code) ? StepEnd.Declined
        : Final.Contains(code) ? StepEnd.Final
        : StepEnd.Failed;

    private static StepAnswer Checked(string output, string? schema, Amount cost)
    {
        if (Encoding.UTF8.GetByteCount(output) is var bytes && bytes > TaskLimits.OutputBytes)
        {
            var error = $"{ErrorCodes.TooLarge}: The step's output is {bytes} bytes; the maximum is {TaskLimits.OutputBytes}. "
                + $"Request less data, or request a URL instead.";

            // Do not retry. The call was paid for, and another worker would charge for an equally large output.
            return new StepAnswer(StepEnd.Final, null, error, cost);
        }

        if (schema is null || !JsonSchema.TryCompile(schema, out var compiled, out _))
        {
            return new StepAnswer(StepEnd.Done, output, null, cost);
        }

        using var document = StrictJson.Parse(output);
        var errors = compiled.Validate(document.RootElement);
        return errors.Count == 0
            ? new StepAnswer(StepEnd.Done, output, null, cost)
            : new StepAnswer(
                StepEnd.Failed,
                null,
                $"{ErrorCodes.ToolFailed}: The worker's output does not match the step's output schema: "
                    + $"{string.Join("; ", errors).Replace("(the parameters)", "the output", StringComparison.Ordinal)}.",
                cost
            );
    }

    private static Amount In(Amount none, Amount cost) => cost.IsZero ? none : cost;
}
