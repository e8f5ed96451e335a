using System.Text.Json.Nodes;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.State;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>The outcome of one attempt at a step, derived from the worker's response.</summary>
/// <param name="End">How the attempt ended, or null if the outcome is unknown and the same call must be retried to obtain it.</param>
/// <param name="Output">The step's output as JSON text. A failed attempt has a partial output or null.</param>
/// <param name="Error">The error, or null if the attempt succeeded.</param>
/// <param name="Cost">The amount paid for the attempt.</param>
internal sealed record StepResult(StepOutcome? End, string? Output, Refusal? Error, Amount Cost)
{
    /// <inheritdoc cref="TaskStepView.Text"/>
    public string? Text { get; init; }

    /// <inheritdoc cref="TaskEvents.StepEnded.Workers"/>
    public string? Workers { get; init; }

    /// <inheritdoc cref="TaskStepView.Blocks"/>
    public IReadOnlyList<string> Blocks { get; init; } = [];

    /// <inheritdoc cref="TaskEvents.StepEnded.NestedFailures"/>
    public IReadOnlyList<StepFailure> NestedFailures { get; init; } = [];

    /// <inheritdoc cref="TaskEvents.StepEnded.Exposure"/>
    public LessonExposure? Exposure { get; init; }

    /// <inheritdoc cref="TaskEvents.StepEnded.WorkerRunId"/>
    public string? WorkerRunId { get; init; }

    /// <inheritdoc cref="InvocationResult.RelaysStranger"/>
    public bool RelaysStranger { get; init; }

    /// <inheritdoc cref="TaskEvents.StepEnded.IsFromBackup"/>
    public bool IsFromBackup { get; init; }

    /// <inheritdoc cref="TaskEvents.StepEnded.IsExcused"/>
    public bool IsExcused { get; init; }

    /// <summary>Whether the worker may have been paid for a result that it cannot deliver.</summary>
    public bool IsUndeliverable { get; init; }

    /// <summary>Converts the reply to a tool call into a step result.</summary>
    /// <param name="reply">The tool's result or the refusal.</param>
    /// <param name="step">The step that made the call.</param>
    /// <param name="zero">A zero amount in the task's currency.</param>
    public static StepResult From(Reply<InvocationResult> reply, PlanStep step, Amount zero)
    {
        if (reply.Value is not { } result)
        {
            var refusal = reply.Refusal!;
            var isOwnLimit = !refusal.IsFromProvider && StepRetryPolicy.ClassifyError(refusal.Code) == StepOutcome.Fatal;
            return From(refusal, zero) with { IsUndeliverable = refusal.Code is ErrorCodes.AlreadyServed, IsExcused = isOwnLimit };
        }

        var cost = NormalizeCost(zero, result.Cost);
        if (result.Ok)
        {
            return FromSuccess(result, step.OutputSchema, cost);
        }

        // A repeated call recovers the outcome of a wait as a result.
        if (TurnOutcomes.OfResult(result) is TurnOutcome.Limited or TurnOutcome.Absent)
        {
            return From(ErrorText.Parse(result.Error!) with { IsUnsent = true }, zero);
        }

        // Another worker would spend its time on an equally large output.
        if (result.Error is { } error && ErrorText.HasCode(error, ErrorCodes.TooLarge))
        {
            return new StepResult(StepOutcome.Fatal, Output: null, ErrorText.Parse(error), cost) { IsUndeliverable = !result.Cost.IsZero, IsExcused = true };
        }

        // A tool's rejection can be transient: an HTTP conflict and every MCP error result count as one. Another provider may then succeed.
        var failure = result.IsRejected && (step.Kind != StepKind.Tool || step.NamesWorker) ? StepOutcome.Rejected : StepOutcome.Failed;
        StepOutcome? end = result.IsLost ? null : failure;
        return new StepResult(end, Output: null, ErrorText.Parse(result.Error ?? ErrorCodes.ToolFailed), cost);
    }

    /// <summary>Converts the reply of a subtask into a step result.</summary>
    /// <param name="reply">The view of the ended subtask or the refusal.</param>
    /// <param name="schema">The JSON Schema that the output must match, or null to accept any output.</param>
    /// <param name="zero">A zero amount in the task's currency.</param>
    public static StepResult From(Reply<TaskView> reply, string? schema, Amount zero)
    {
        if (reply.Value is not { } task)
        {
            return From(reply.Refusal!, zero);
        }

        var workers = WorkerLists.Union(task.Steps.Select(step => step.Workers));
        if (task.Status == WorkStatus.Completed)
        {
            var done = new StepResult(StepOutcome.Done, task.Output ?? "null", Error: null, task.Spent) { Text = task.Text, Blocks = task.Blocks };
            return done.Validate(schema) with { Workers = workers, RelaysStranger = task.Steps.Any(step => step.RelaysStranger) };
        }

        var end = task.Steps.Any(step => step.IsDenied) ? StepOutcome.Denied : StepOutcome.Failed;
        var refusal = task.Error is { } error ? ErrorText.Parse(error) : new Refusal(ErrorCodes.ToolFailed, "The subtask was canceled.");
        return new StepResult(end, task.Output, refusal, task.Spent) { NestedFailures = task.Failures, Workers = workers };
    }

    private static StepResult From(Refusal refusal, Amount zero) =>
        new(
            refusal.IsUnsent && TurnOutcomes.OfDeferral(refusal.Code) is not null ? StepOutcome.Declined : StepRetryPolicy.ClassifyError(refusal.Code),
            null,
            refusal,
            zero
        );

    private static StepResult FromSuccess(InvocationResult result, string? schema, Amount cost)
    {
        var blocks = result.Blocks.Select(ContentBlocks.ToJson).ToList();
        var done = new StepResult(StepOutcome.Done, result.Structured ?? JsonValue.Create(result.Content).ToText(), null, cost)
        {
            Blocks = blocks.TrueForAll(block => (string?)block["type"] == "text") ? [] : [.. blocks.Select(block => block.ToText())],
            WorkerRunId = result.RunId,
            RelaysStranger = result.RelaysStranger,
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

        if (result.TruncationNote is { } omitted && !result.Content.Contains(omitted, StringComparison.Ordinal))
        {
            text = $"{text}\n[{omitted}]".TrimStart();
        }

        return (done with { Text = text }).Validate(schema);
    }

    // Many tools repeat their structured result as text.
    private static bool IsRedundant(string text, string structured)
    {
        if (text.Length == 0 || text == structured)
        {
            return true;
        }

        if (text.AsSpan().TrimStart() is not ['{' or '[', ..] || UntrustedJson.Sanitize(text) is not { } json)
        {
            return false;
        }

        return StrictJson.ParseNode(json).ToText() == StrictJson.ParseNode(structured).ToText();
    }

    private StepResult Validate(string? schema)
    {
        if (schema is null || !JsonSchema.TryCompile(schema, out var compiled, out _))
        {
            return this;
        }

        using var document = StrictJson.Parse(TaskMessage.Unwrap(Output!));
        var errors = compiled.Validate(document.RootElement);
        if (errors.Count == 0)
        {
            return this;
        }

        // Another attempt would return an equally large output.
        if (errors is [{ IsLimit: true } limit])
        {
            var exceeded = new Refusal(ErrorCodes.TooLarge, $"The worker's output {limit.Reason}.");
            return new StepResult(StepOutcome.Fatal, Output: null, exceeded, Cost) { IsExcused = true };
        }

        var details = string.Join("; ", errors).Replace("(the parameters)", "the output", StringComparison.Ordinal);
        var refusal = new Refusal(ErrorCodes.ToolFailed, $"The worker's output does not match the step's output schema: {details}.");
        return new StepResult(StepOutcome.Failed, Output: null, refusal, Cost);
    }

    private static Amount NormalizeCost(Amount zero, Amount cost) => cost.IsZero ? zero : cost;
}
