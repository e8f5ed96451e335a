using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Common;
using Hyperspace.Client.Api;
using ModelContextProtocol.Protocol;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The <c>status</c> MCP tool, which returns the run's remaining budget and the calls made for the current task. It can also return the status of a task that
/// was delegated to another agent.
/// </summary>
internal sealed class RunStatus(AgentCaller caller) : AgentTool(Definition, caller)
{
    public static readonly Tool Definition = Define(
        "status",
        "Returns the remaining budget and this task's calls, or with task_id a delegated task's progress or result.",
        """{"type":"object","properties":{"task_id":{"type":"string","description":"ID from delegate."}}}""",
        isReadOnly: true
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        if (ReadArguments<Arguments>(arguments).TaskId is { } taskId)
        {
            return DelegateTool.ToToolResult(await run.Api.CallAsync(new RecursiveGet(taskId), cancellationToken), Caller.Directory);
        }

        var session = await run.Api.CallAsync(new StateGet(await run.GetSessionIdAsync(cancellationToken)), cancellationToken);
        var budget = session.Budget;
        var calls = session.Trace!.Select(s => $"\n{s.Name}: {(s.Ok ? "ok" : DescribeFailure(s))}, {s.Cost} {budget.Currency}");
        var today = await run.Api.CallAsync(new LedgerToday(), cancellationToken);
        return TextResult(
            $"{budget.Remaining} {budget.Currency} left; {budget.Spent} spent for this task.{string.Concat(calls.TakeLast(50))}\n"
                + $"Today: {today.Spent} USDC spent of this peer's daily limit of {today.DailyLimit}."
        );
    }

    private string DescribeFailure(TraceStep step) =>
        step.Error is null || Caller.Directory.IsStrangerCall(step) ? "failed" : Truncation.ToLength(step.Error, 200);

    private sealed record Arguments([property: JsonPropertyName("task_id")] string? TaskId = null);
}
