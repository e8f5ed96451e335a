using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client.Api;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The <c>delegate</c> MCP tool, which hands a whole task to another agent. If the task takes longer than the client's timeout, it keeps running, and the
/// <c>status</c> tool returns its result later. Clients that support MCP tasks (see <see cref="TaskExtension"/>) immediately receive a task that they can poll.
/// </summary>
internal sealed class DelegateTool(AgentCaller caller) : AgentTool(Definition, caller)
{
    // Clients time out a call after one minute.
    private static readonly TimeSpan ResultTimeout = TimeSpan.FromSeconds(45);

    private static readonly Tool Definition = Define(
        "delegate",
        "Hand off a whole task to another agent instead of doing it yourself. Returns the result, or after 45 s a task_id for status.",
        """
        {"type":"object","properties":{
        "task":{"type":"string","description":"Task in plain text. Required."},
        "max_cost":{"type":"number","description":"In USDC. Default: remaining budget."},
        "agent":{"type":"string","description":"Task type, e.g. research. Default: best match."}
        },"required":["task"]}
        """,
        isReadOnly: false
    );

    private string? _taskId;

    /// <summary>Starts the task without waiting for it to finish.</summary>
    /// <returns>The task and any additional message for the client. If the peer rejects the task, the task is null and the message is the error.</returns>
    public async Task<(TaskResult? Task, CallToolResult Result)> BeginAsync(RequestContext<CallToolRequestParams> request, CancellationToken cancellationToken)
    {
        TaskResult? started = null;
        var result = await ExecuteAsync(
            request,
            async (run, arguments, token) =>
            {
                started = await BeginAsync(run, arguments, token);
                return new CallToolResult { Content = [] };
            },
            cancellationToken
        );
        return (started, result);
    }

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var started = await BeginAsync(run, arguments, cancellationToken);
        _taskId = started.TaskId;
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ResultTimeout);
        try
        {
            return ToToolResult(await run.Api.CallAsync(new RecursiveGet(started.TaskId, Wait: true), timeout.Token));
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return ToToolResult(await run.Api.CallAsync(new RecursiveGet(started.TaskId), cancellationToken));
        }
    }

    /// <summary>Converts a task's status and output to a tool result.</summary>
    public static CallToolResult ToToolResult(TaskResult task) =>
        task.Status switch
        {
            "completed" => TextResult(McpResultSplitter.Split(FormatOutput(task.Output))[0]),
            "working" => TextResult(
                $"Task {task.TaskId} is still running ({GetProgress(task)}). To get the result, call status with \"task_id\": \"{task.TaskId}\"."
            ),
            _ => ErrorResult($"The task did not complete: {task.Error ?? "it was canceled."}"),
        };

    /// <inheritdoc/>
    protected override async Task<string> GetProgressMessageAsync(AgentRun run, CancellationToken cancellationToken) =>
        _taskId is null ? "Searching for an agent." : GetProgress(await run.Api.CallAsync(new RecursiveGet(_taskId), cancellationToken));

    private static string GetProgress(TaskResult task) => task.Steps.FirstOrDefault(s => s.Progress is not null)?.Progress ?? "no progress reported yet";

    private async Task<TaskResult> BeginAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var args = ReadArguments<Arguments>(arguments);
        return await run.Api.CallAsync(
            new RecursiveRun(
                JsonSerializer.SerializeToElement(args.Task),
                args.Agent,
                SessionId: await run.GetSessionIdAsync(cancellationToken),
                Budget: args.MaxCost,
                Wait: false,
                IdempotencyKey: Caller.CallId ?? Guid.CreateVersion7().ToString("N")
            ),
            cancellationToken
        );
    }

    private static string FormatOutput(JsonElement? output) =>
        output is not { } json ? "The task completed without output."
        : json.ValueKind == JsonValueKind.String ? json.GetString()!
        : json.GetRawText();

    private sealed record Arguments(string Task, [property: JsonPropertyName("max_cost")] decimal? MaxCost = null, string? Agent = null);
}
