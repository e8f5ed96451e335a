using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Common;
using Hyperspace.Client.Api;
using ModelContextProtocol.Protocol;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary><c>status</c>: what the run may still spend, and what was called for the task; or how a delegated task goes.</summary>
internal sealed class RunStatus(AgentCaller caller) : AgentTool(Definition, caller)
{
    private static readonly Tool Definition = Define(
        "status",
        "Budget left, and what was called and spent for this task; or the answer of a delegated one.",
        """{"type":"object","properties":{"task_id":{"type":"string"}}}""",
        isReadOnly: true
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        if (Read<Arguments>(arguments).TaskId is { } taskId)
        {
            return Delegate.AnswerOf(await run.Api.CallAsync(new RecursiveGet(taskId), cancellationToken));
        }

        var session = await run.Api.CallAsync(new StateGet(await run.SessionAsync(cancellationToken)), cancellationToken);
        var budget = session.Budget;
        var calls = session.Trace!.Select(s => $"\n{s.Name}: {(s.Ok ? "ok" : CutText.ToLength(s.Error ?? "failed", 200))}, {s.Cost} {budget.Currency}");
        return Said($"{budget.Remaining} {budget.Currency} left; {budget.Spent} spent for this task.{string.Concat(calls.TakeLast(50))}");
    }

    private sealed record Arguments([property: JsonPropertyName("task_id")] string? TaskId = null);
}
