using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tasks.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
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
    /// <inheritdoc cref="TaskStepView.Text"/>
    public string? Text { get; init; }

    /// <inheritdoc cref="TaskStepView.Blocks"/>
    public IReadOnlyList<string> Blocks { get; init; } = [];

    /// <summary>Whether the worker may have been paid for a result that it cannot deliver.</summary>
    public bool IsUndeliverable { get; init; }

    /// <summary>Converts the reply to a tool call into a step result.</summary>
    /// <param name="reply">The tool's result or the refusal.</param>
    /// <param name="schema">The JSON Schema that the output must match, or null to accept any output.</param>
    /// <param name="zero">A zero amount in the task's currency.</param>
    public static StepResult From(Reply<InvocationResult> reply, string? schema, Amount zero) =>
        reply.Value switch
        {
            null => From(reply.Refusal!, zero) with { IsUndeliverable = reply.Refusal!.Code is ErrorCodes.AlreadyServed },
            { Ok: true } result => FromSuccess(result, schema, NormalizeCost(zero, result.Cost)),

            // Another worker would spend its time on an equally large output.
            { Error: { } error } result when ErrorText.HasCode(error, ErrorCodes.TooLarge) => new StepResult(
                StepOutcome.Fatal,
                null,
                ErrorText.Parse(error),
                NormalizeCost(zero, result.Cost)
            )
            {
                IsUndeliverable = !result.Cost.IsZero,
            },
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
            { Status: WorkStatus.Completed } done => new StepResult(StepOutcome.Done, done.Output ?? "null", null, done.Spent)
            {
                Text = done.Text,
                Blocks = done.Blocks,
            }.Validate(schema),
            var task => new StepResult(
                task.Steps.Any(step => step.IsDenied) ? StepOutcome.Denied : StepOutcome.Failed,
                null,
                task.Error is { } error ? ErrorText.Parse(error) : new Refusal(ErrorCodes.ToolFailed, "The subtask was canceled."),
                task.Spent
            ),
        };

    private static StepResult From(Refusal refusal, Amount zero) => new(StepRetryPolicy.ClassifyError(refusal.Code), null, refusal, zero);

    private static StepResult FromSuccess(InvocationResult result, string? schema, Amount cost)
    {
        var blocks = result.Blocks.Select(ContentBlocks.ToJson).ToList();
        var done = new StepResult(StepOutcome.Done, result.Structured ?? JsonValue.Create(result.Content).ToText(), null, cost)
        {
            Blocks = blocks.TrueForAll(block => (string?)block["type"] == "text") ? [] : [.. blocks.Select(block => block.ToText())],
        };
        if (WorkerQuestion.Parse(result.Structured) is not null)
        {
            return done with { End = StepOutcome.Asked };
        }

        // Local tools and older providers return cut results. Later steps must not build on one, but the step keeps the part that arrived.
        var text = result.Structured is { } structured && !IsRedundant(result.Content, structured) ? result.Content : null;
        if (ToolRunResult.CheckComplete(result.Content, result.TruncationNote) is { } error)
        {
            return done with { End = StepOutcome.Fatal, Error = error, Text = text };
        }

        var note = result.TruncationNote is { } omitted && !result.Content.Contains(omitted, StringComparison.Ordinal) ? $"[{omitted}]" : null;
        return (done with { Text = note is null ? text : $"{text}\n{note}".TrimStart() }).Validate(schema);
    }

    // Many tools repeat their structured result as text.
    private static bool IsRedundant(string text, string structured)
    {
        return text.Length == 0
            || text == structured
            || (
                text.AsSpan().TrimStart() is ['{' or '[', ..]
                && UntrustedJson.Sanitize(text) is { } json
                && StrictJson.ParseNode(json).ToText() == StrictJson.ParseNode(structured).ToText()
            );
    }

    private StepResult Validate(string? schema)
    {
        if (schema is null || !JsonSchema.TryCompile(schema, out var compiled, out _))
        {
            return this;
        }

        using var document = StrictJson.Parse(Output!);
        var errors = compiled.Validate(document.RootElement);
        return errors.Count == 0
            ? this
            : new StepResult(
                StepOutcome.Failed,
                null,
                new Refusal(
                    ErrorCodes.ToolFailed,
                    "The worker's output does not match the step's output schema: "
                        + $"{string.Join("; ", errors).Replace("(the parameters)", "the output", StringComparison.Ordinal)}."
                ),
                Cost
            );
    }

    private static Amount NormalizeCost(Amount zero, Amount cost) => cost.IsZero ? zero : cost;
}
