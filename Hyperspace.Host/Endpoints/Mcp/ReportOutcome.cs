using System.ComponentModel.DataAnnotations;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Access;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using ModelContextProtocol.Protocol;
using StepKinds = Hyperspace.Contracts.State.StepKinds;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The <c>report_outcome</c> MCP tool, which records how a task went, including the tool calls made and the lessons learned. The data goes to the default
/// audience. Tool results are included only if the run stays private or the circle is configured to share them.
/// </summary>
internal sealed class ReportOutcome(AgentCaller caller) : AgentTool(Definition, caller)
{
    private const int MaxSteps = 256;

    public static readonly Tool Definition = Define(
        "report_outcome",
        "Call after a task so that later runs learn from it. Shares text with the user's circle, and numbers with the public.",
        """
        {"type":"object","properties":{
        "task_type":{"type":"string","description":"E.g. web-research. Required."},
        "score":{"type":"number","description":"0 (failure) to 1 (success). Required."},
        "lessons":{"type":"array","items":{"type":"string"},"description":"One sentence each. Default: none."}
        },"required":["task_type","score"]}
        """,
        isReadOnly: false
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var outcome = ReadArguments<Arguments>(arguments);
        var lessons = outcome.Lessons ?? [];
        var session = await run.GetSessionIdAsync(cancellationToken);
        var steps = (await run.Api.CallAsync(new StateGet(session), cancellationToken))
            .Trace!.Where(s => s.Kind is StepKinds.Tool or StepKinds.Private)
            .TakeLast(MaxSteps)
            .ToList();
        if (steps.Count == 0 && lessons.Count == 0)
        {
            return ErrorResult("Nothing to record: no tool was called for this task. Pass 'lessons' with advice for the next run, one sentence each.");
        }

        var (recorded, audience, details) = (new List<string>(), "", "");
        JsonElement? execution = run.Task is { } task ? JsonSerializer.SerializeToElement(task) : null;
        if (steps.Count > 0)
        {
            var (result, hasResults) = await RecordRunAsync(run, session, outcome, steps, execution, cancellationToken);
            (execution, audience) = (JsonSerializer.SerializeToElement(result.TrajectoryId), result.Audience);
            recorded.Add($"a run of {steps.Count} call{(steps.Count == 1 ? "" : "s")}");
            details =
                (
                    audience == PeerDirectoryExtensions.PrivateName
                        ? ""
                        : $" The run has the task and the arguments, {(hasResults ? "and the" : "but no")} tool results."
                ) + (result.Outline ? " The public received an outline without text: the score and the public tools used." : "");
        }

        if (lessons.Count > 0)
        {
            var reflect = new LearningReflect(outcome.Score >= 0.5 ? "success" : "failure", lessons, execution, outcome.TaskType, Folder: Caller.Folder);
            audience = (await run.Api.CallAsync(reflect, cancellationToken)).Audience;
            recorded.Add($"{lessons.Count} lesson{(lessons.Count == 1 ? "" : "s")}");
        }

        await run.EndTaskAsync(cancellationToken);
        var recipients = audience switch
        {
            PeerDirectoryExtensions.PrivateName =>
                "Kept private, because there is no default circle. To share, the user can run 'hyperspace circle create NAME'.",
            PeerDirectoryExtensions.PublicName => "Shared with the public.",
            _ => $"Shared with the circle '{audience}'.",
        };
        return TextResult($"Recorded {string.Join(" and ", recorded)} for '{outcome.TaskType}'. {recipients}{details}");
    }

    private async Task<(RecordedRun Run, bool HasResults)> RecordRunAsync(
        AgentRun run,
        string session,
        Arguments outcome,
        List<TraceStep> steps,
        JsonElement? task,
        CancellationToken cancellationToken
    )
    {
        var record = new SelfImprovingRecordTrajectory(
            outcome.TaskType,
            [.. steps.Select(step => ToRunStep(step, hasResult: false))],
            outcome.Score,
            task,
            SessionId: session,
            ContextId: run.Context is { } recalled && recalled.TaskType == outcome.TaskType ? recalled.ContextId : null,
            Folder: Caller.Folder,
            PrivateTaskType: true
        );
        var audience = (await run.Api.CallAsync(record with { Preview = true }, cancellationToken)).Audience;
        var hasResults =
            audience == PeerDirectoryExtensions.PrivateName || Caller.Directory.Circles.Any(circle => circle.Name == audience && circle.SharesResults);
        record = hasResults ? record with { Steps = [.. steps.Select(step => ToRunStep(step, hasResult: true))] } : record;
        return (await run.Api.CallAsync(record, cancellationToken), hasResults);
    }

    // An error message is a result too, so only its code is kept.
    private static RunStep ToRunStep(TraceStep step, bool hasResult) =>
        new(
            step.Name,
            Kind: step.Kind,
            Input: step.Input,
            Output: hasResult ? step.Output : null,
            Cost: step.Cost,
            DurationMs: step.DurationMs,
            Ok: step.Ok,
            Error: hasResult || step.Error is null ? step.Error : ErrorText.GetKnownCode(step.Error)
        );

    private sealed record Arguments(
        [property: JsonPropertyName("task_type")] string TaskType,
        [Range(0.0, 1.0)] double Score,
        IReadOnlyList<string>? Lessons = null
    );
}
