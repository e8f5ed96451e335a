using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Access;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;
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
    private const decimal DefaultMaxCost = 0.25m;
    private const int MaxNameLength = 64;

    // Clients time out a call after one minute.
    private static readonly TimeSpan ResultTimeout = TimeSpan.FromSeconds(45);

    public static readonly Tool Definition = Define(
        "delegate",
        "Hand off a whole task to another agent. Returns the result, or after 45 s a task_id for status.",
        """
        {"type":"object","properties":{
        "task":{"type":"string","description":"Plain text."},
        "max_cost":{"type":"number","description":"In USDC. Default: 0.25."},
        "agent":{"type":"string","description":"Task type or full tool ID. Default: best match."}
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
            return ToToolResult(await run.Api.CallAsync(new RecursiveGet(started.TaskId, Wait: true), timeout.Token), Caller.Directory);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return ToToolResult(await run.Api.CallAsync(new RecursiveGet(started.TaskId), cancellationToken), Caller.Directory);
        }
    }

    /// <summary>Converts a task's status and output to a tool result. Text from a stranger is quoted and marked.</summary>
    public static CallToolResult ToToolResult(TaskResult task, IPeerDirectory directory)
    {
        if (task.Status == "working")
        {
            return TextResult(
                $"Task {task.TaskId} is still running ({GetProgress(task, directory)}). To get the result, call status with \"task_id\": \"{task.TaskId}\"."
            );
        }

        var text = McpResultSplitter.Split(task.Status == "completed" ? FormatOutput(task.Output) : task.Error ?? "it was canceled.")[0];
        if (HasStranger(task, directory))
        {
            text = $"{StrangerTools.OutputHeader}\n{UntrustedText.Quote(text)}";
        }

        var advice = task.Error?.StartsWith(ErrorCodes.BudgetExceeded, StringComparison.Ordinal) == true ? "\nTo allow a higher cost, pass max_cost." : "";
        var result = task.Status == "completed" ? TextResult(text) : ErrorResult($"The task did not complete: {text}{advice}");
        if (task.Steps.Any(step => step.Worker is not null))
        {
            result.Content.Add(new TextContentBlock { Text = DescribeSharing(task, directory) });
        }

        return result;
    }

    /// <summary>Returns the latest progress report of a task. A stranger's report is omitted.</summary>
    public static string GetProgress(TaskResult task, IPeerDirectory directory) =>
        HasStranger(task, directory)
            ? "a stranger is working on it"
            : task.Steps.FirstOrDefault(s => s.Progress is not null)?.Progress ?? "no progress reported yet";

    /// <inheritdoc/>
    protected override async Task<string> GetProgressMessageAsync(AgentRun run, CancellationToken cancellationToken) =>
        _taskId is null ? "Searching for an agent." : GetProgress(await run.Api.CallAsync(new RecursiveGet(_taskId), cancellationToken), Caller.Directory);

    private static IEnumerable<string> GetWorkerPeers(TaskResult task) => task.Steps.Select(step => step.Worker?.Split('/')[0]).OfType<string>().Distinct();

    // The workers of a nested plan are not listed, so they count as strangers.
    private static bool HasStranger(TaskResult task, IPeerDirectory directory) =>
        task.Steps.Any(step => step.TaskId is not null) || !GetWorkerPeers(task).All(directory.IsTrusted);

    private static string DescribeSharing(TaskResult task, IPeerDirectory directory)
    {
        var workers = GetWorkerPeers(task).Select(peer => UntrustedText.ToLine(directory.GetDisplayName(peer) ?? peer, MaxNameLength));
        var run = task.SharedWith is null or PeerDirectoryExtensions.PrivateName
            ? "Nothing else was shared."
            : $"Its text and outcome were shared with '{task.SharedWith}', {(task.SharedResults ? "with" : "without")} results.";
        return $"The task went to {string.Join(", ", workers)} and cost {task.Spent} USDC. {run}";
    }

    private async Task<TaskResult> BeginAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var args = ReadArguments<Arguments>(arguments);
        var session = await run.GetSessionIdAsync(cancellationToken);
        var isId = args.Agent?.Contains('/', StringComparison.Ordinal) == true;
        var request = new RecursiveRun(
            JsonSerializer.SerializeToElement(args.Task, JsonText.Plain),
            isId ? null : args.Agent,
            isId ? new TaskPlan([new TaskStep("task", Tool: args.Agent, Tries: 1)]) : null,
            session,
            args.MaxCost ?? Math.Min(DefaultMaxCost, (await run.Api.CallAsync(new StateGet(session), cancellationToken)).Budget.Remaining),
            Wait: false,
            IdempotencyKey: Caller.CallId ?? Guid.CreateVersion7().ToString("N"),
            Folder: Caller.Folder
        );
        try
        {
            return await run.Api.CallAsync(request, cancellationToken);
        }
        catch (HyperspaceException e) when (e.Code == ErrorCodes.Conflict && Caller.CallId is { } callId)
        {
            // The call is a repeat that arrived in another session. An error would make the model delegate, and pay, again.
            return await run.Api.CallAsync(new RecursiveGet(TaskMethods.DeriveTaskId(callId)), cancellationToken);
        }
    }

    private static string FormatOutput(JsonElement? output) => output is null ? "The task completed without output." : ReadableJson.Format(output);

    private sealed record Arguments(string Task, [property: JsonPropertyName("max_cost")] decimal? MaxCost = null, string? Agent = null);
}
