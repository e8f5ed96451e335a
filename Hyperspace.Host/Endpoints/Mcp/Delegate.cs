using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client.Api;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The <c>delegate</c> MCP tool, which hands a whole task to another agent. A task that outlasts the client's timeout keeps running, and <c>status</c> returns
/// its result. Clients that support <see cref="TaskExtension"/> receive the task immediately.
/// </summary>
internal sealed class Delegate(AgentCaller caller) : AgentTool(Definition, caller)
{
    // Clients time out a call after one minute.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(45);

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
        TaskResult? begun = null;
        var said = await AnswerAsync(
            request,
            async (run, arguments, ended) =>
            {
                begun = await BeginAsync(run, arguments, ended);
                return new CallToolResult { Content = [] };
            },
            cancellationToken
        );
        return (begun, said);
    }

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var begun = await BeginAsync(run, arguments, cancellationToken);
        _taskId = begun.TaskId;
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        patience.CancelAfter(Patience);
        try
        {
            return AnswerOf(await run.Api.CallAsync(new RecursiveGet(begun.TaskId, Wait: true), patience.Token));
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return AnswerOf(await run.Api.CallAsync(new RecursiveGet(begun.TaskId), cancellationToken));
        }
    }

    /// <summary>Converts a task's status and output to a tool result.</summary>
    public static CallToolResult AnswerOf(TaskResult task) =>
        task.Status switch
        {
            "completed" => Said(AnswerText.Parts(TextOf(task.Output))[0]),
            "working" => Said($"Task {task.TaskId} is still running ({ProgressOf(task)}). To get the result, call status with \"task_id\": \"{task.TaskId}\"."),
            _ => Failed($"The task did not complete: {task.Error ?? "it was canceled."}"),
        };

    /// <inheritdoc/>
    protected override async Task<string> ProgressAsync(AgentRun run, CancellationToken cancellationToken) =>
        _taskId is null ? "Searching for an agent." : ProgressOf(await run.Api.CallAsync(new RecursiveGet(_taskId), cancellationToken));

    private static string ProgressOf(TaskResult task) => task.Steps.FirstOrDefault(s => s.Progress is not null)?.Progress ?? "no progress reported yet";

    private async Task<TaskResult> BeginAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var asked = Read<Arguments>(arguments);
        return await run.Api.CallAsync(
            new RecursiveRun(
                JsonSerializer.SerializeToElement(asked.Task),
                asked.Agent,
                SessionId: await run.SessionAsync(cancellationToken),
                Budget: asked.MaxCost,
                Wait: false,
                IdempotencyKey: Caller.CallId ?? Guid.CreateVersion7().ToString("N")
            ),
            cancellationToken
        );
    }

    private static string TextOf(JsonElement? output) =>
        output is not { } json ? "The task completed without output."
        : json.ValueKind == JsonValueKind.String ? json.GetString()!
        : json.GetRawText();

    private sealed record Arguments(string Task, [property: JsonPropertyName("max_cost")] decimal? MaxCost = null, string? Agent = null);
}
