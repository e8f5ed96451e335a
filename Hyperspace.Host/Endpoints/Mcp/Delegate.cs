using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client.Api;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// <c>delegate</c>: gives a whole task to another agent. What takes longer than clients wait goes on, and <c>status</c> has its answer; clients of
/// <see cref="TaskExtension"/> get the task at once.
/// </summary>
internal sealed class Delegate(AgentCaller caller) : AgentTool(Definition, caller)
{
    // Clients give a call up after a minute.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(45);

    private static readonly Tool Definition = Define(
        "delegate",
        "Gives a whole task to another agent; returns its answer, or a task id for status.",
        """
        {"type":"object","properties":{
        "task":{"type":"string"},
        "max_cost":{"type":"number"},
        "agent":{"type":"string","description":"A task type, as research; whoever fits best unless given."}
        },"required":["task"]}
        """,
        isReadOnly: false
    );

    private string? _taskId;

    /// <summary>Begins the task, and does not wait for it.</summary>
    /// <returns>The task, with what its client should know besides; no task, and why, when the peer refuses it.</returns>
    public async Task<(TaskResult? Task, CallToolResult Said)> BeginAsync(RequestContext<CallToolRequestParams> request, CancellationToken cancellationToken)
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

    /// <summary>A task in words.</summary>
    public static CallToolResult AnswerOf(TaskResult task) =>
        task.Status switch
        {
            "completed" => Said(AnswerText.Parts(TextOf(task.Output))[0]),
            "working" => Said($"The task {task.TaskId} goes on ({ProgressOf(task)}). Call status with \"task_id\": \"{task.TaskId}\" for its answer."),
            _ => Failed($"The task was not done: {task.Error ?? "it was called off."}"),
        };

    /// <inheritdoc/>
    protected override async Task<string> ProgressAsync(AgentRun run, CancellationToken cancellationToken) =>
        _taskId is null ? "It looks for an agent." : ProgressOf(await run.Api.CallAsync(new RecursiveGet(_taskId), cancellationToken));

    private static string ProgressOf(TaskResult task) => task.Steps.FirstOrDefault(s => s.Progress is not null)?.Progress ?? "no word yet";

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
        output is not { } json ? "It is done."
        : json.ValueKind == JsonValueKind.String ? json.GetString()!
        : json.GetRawText();

    private sealed record Arguments(string Task, [property: JsonPropertyName("max_cost")] decimal? MaxCost = null, string? Agent = null);
}
