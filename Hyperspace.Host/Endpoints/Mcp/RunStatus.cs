using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using ModelContextProtocol.Protocol;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The <c>status</c> MCP tool, which returns the run's remaining budget and the calls made for the current task. It can also return the status of a task that
/// was delegated to another agent, or of a call that outlasted its request.
/// </summary>
internal sealed class RunStatus(AgentCaller caller) : AgentTool(Definition, caller)
{
    private const int MaxCalls = 50;
    private const int MaxErrorLength = 200;

    public static readonly Tool Definition = Define(
        "status",
        "Returns the budget left and calls made, or the result of task_id.",
        """{"type":"object","properties":{"task_id":{"type":"string"},"part":{"type":"integer"}}}""",
        isReadOnly: true
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var args = ReadArguments<Arguments>(arguments);
        var taskId = NullIfBlank(args.TaskId);
        var isCall = taskId?.StartsWith(TrackedCall.IdPrefix, StringComparison.Ordinal) == true;
        if (taskId is not null && !isCall)
        {
            var task = await run.Api.CallAsync(new RecursiveGet(taskId), cancellationToken);
            return TaskReport.ToToolResult(task, Caller.Directory, args.Part);
        }

        if (args.Part > 1)
        {
            return ErrorResult("'part' requires a delegated task's 'task_id'. For a part of a tool's result, repeat the tool call with 'part'. That is free.");
        }

        if (taskId is not null)
        {
            return await Caller.Calls.ReadAsync(Caller, taskId, cancellationToken);
        }

        var sessionId = await run.GetSessionIdAsync(cancellationToken);
        var session = await run.Api.CallAsync(new StateGet(sessionId, From: -MaxCalls, TaskText: false), cancellationToken);
        var budget = session.Budget;
        var calls = session.Trace.Select(step => $"\n{step.Name}: {DescribeOutcome(step)}, {step.Cost} {budget.Currency}");
        var omitted = session.Steps > MaxCalls ? $"\nNot shown: {session.Steps - MaxCalls} earlier calls." : "";
        var remaining = await run.GetRemainingAsync(cancellationToken);
        var today = await run.Api.CallAsync(new LedgerToday(), cancellationToken);
        return TextResult(
            $"{remaining} {budget.Currency} left; {budget.Spent} spent for this task.{omitted}{string.Concat(calls)}\n"
                + $"Today: {today.Spent} USDC spent of this peer's daily limit of {today.DailyLimit}."
        );
    }

    private string DescribeOutcome(TraceStep step)
    {
        if (step.Ok)
        {
            return "ok";
        }

        if (step.Error is null || Caller.Directory.IsStrangerCall(step))
        {
            return "failed";
        }

        return Truncation.ToLength(ErrorText.WithoutApiAdvice(step.Error), MaxErrorLength);
    }

    private sealed record Arguments([property: JsonPropertyName("task_id")] string? TaskId = null, int Part = 1);
}
