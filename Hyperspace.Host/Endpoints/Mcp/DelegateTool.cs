using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The <c>delegate</c> MCP tool, which hands a whole task to another agent or answers that agent's question. If the task takes longer than the client's
/// timeout, it keeps running, and the <c>status</c> tool returns its result later. Clients that support MCP tasks (see <see cref="TaskExtension"/>) immediately
/// receive a task that they can poll.
/// </summary>
internal sealed class DelegateTool(AgentCaller caller) : AgentTool(Definition, caller)
{
    private const decimal DefaultMaxCost = 0.25m;

    public static readonly Tool Definition = Define(
        "delegate",
        "Hand a task to another agent. If slow, poll status.",
        """
        {"type":"object","properties":{
        "task":{"type":"string"},
        "data":{"type":"object"},
        "conversation":{"type":"string"},
        "max_cost":{"type":"number","description":"USDC. Default: 0.25"},
        "agent":{"type":"string","description":"Optional task type or full tool ID."},
        "task_id":{"type":"string","description":"Only to answer."}
        },"required":["task"]}
        """,
        isReadOnly: false
    );

    private static readonly TimeSpan CommandTimeout = TimeSpan.FromSeconds(30);

    // The task that the call has begun, or null. An answer continues a step that has started, so it interrupts nothing.
    private readonly TaskCompletionSource<TaskId?> _begun = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private string? _taskId;
    private volatile bool _isInterrupted;

    /// <inheritdoc/>
    public override bool IsInterrupted => _isInterrupted;

    /// <summary>The time after which a request returns the task's ID. Most clients time out a call after one minute.</summary>
    public override TimeSpan MaxWait => TimeSpan.FromSeconds(45);

    /// <summary>Returns whether a call answers a question instead of starting a task.</summary>
    public static bool IsAnswer(CallToolRequestParams? call) =>
        call?.Arguments?.TryGetValue("task_id", out var id) == true && id.ValueKind == JsonValueKind.String && NullIfBlank(id.GetString()) is not null;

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
    public override async Task InterruptAsync(bool isInterrupted)
    {
        if (await _begun.Task is { } id)
        {
            _isInterrupted |= isInterrupted;
            var task = (TaskView)ApiResults.Require(await AskAsync(new TaskCommands.Interrupt(id, isInterrupted)));
            _isInterrupted &= isInterrupted || task.Status == WorkStatus.Canceled;
        }
    }

    /// <inheritdoc/>
    public override Task<CallToolResult> DescribeRunningAsync(TrackedCall call, CancellationToken cancellationToken) =>
        _taskId is null ? base.DescribeRunningAsync(call, cancellationToken) : DescribeTaskAsync(call.Run, _taskId, cancellationToken);

    /// <inheritdoc/>
    public override Task<CallToolResult> DescribeWithoutCostAsync(TrackedCall call, CancellationToken cancellationToken) =>
        _taskId is null ? base.DescribeWithoutCostAsync(call, cancellationToken) : DescribeTaskAsync(call.Run, _taskId, cancellationToken);

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        string? earlierId;
        try
        {
            earlierId = await ReclaimAsync(run.Time);
            _taskId = earlierId ?? (await BeginAsync(run, arguments, cancellationToken)).TaskId;
        }
        finally
        {
            var isAnswer = NullIfBlank(arguments.FindString("task_id")) is not null;
            _begun.SetResult(_taskId is null || isAnswer ? null : new TaskId(_taskId));
        }

        var task = await run.Api.CallAsync(new RecursiveGet(_taskId, Wait: true), cancellationToken);
        var result = TaskReport.ToToolResult(task, Caller.Directory, statesCost: earlierId is null);
        if (earlierId is not null)
        {
            result.Content.Add(new TextContentBlock { Text = RecentCalls.JoinedNote });
        }

        return result;
    }

    /// <inheritdoc/>
    protected override async Task<string> GetProgressMessageAsync(AgentRun run, CancellationToken cancellationToken) =>
        _taskId is null
            ? "Searching for an agent."
            : TaskReport.GetProgress(await run.Api.CallAsync(new RecursiveGet(_taskId), cancellationToken), Caller.Directory);

    private Task<Reply<object>> AskAsync(object command) => Caller.Tasks.AskAsync(command, CommandTimeout, CancellationToken.None);

    /// <summary>Returns the ID of the task that an identical call was awaiting when the peer stopped, or null.</summary>
    private async Task<string?> ReclaimAsync(TimeProvider time)
    {
        if (ApiResults.Require(await AskAsync(new TaskCommands.Reclaim(Signature!.ToRepeatKey()))) is not TaskList { Tasks: [var earlier] })
        {
            return null;
        }

        var reply = await AskAsync(new TaskCommands.Interrupt(earlier.Id, IsInterrupted: false));
        if (reply.Refusal?.Code == ErrorCodes.NotFound)
        {
            return null;
        }

        var task = (TaskView)ApiResults.Require(reply);
        return task.Status == WorkStatus.Canceled || time.GetUtcNow() - task.EndedAt > ApiLimits.InterruptedCallRetention ? null : task.Id.Value;
    }

    // The task is read again, because its question may have been answered since.
    private async Task<CallToolResult> DescribeTaskAsync(AgentRun run, string taskId, CancellationToken cancellationToken) =>
        TaskReport.ToToolResult(await run.Api.CallAsync(new RecursiveGet(taskId), cancellationToken), Caller.Directory, statesCost: false);

    // The step is always named, so that an answer can never reach an approval.
    private static async Task<TaskResult> AnswerAsync(AgentRun run, string taskId, Arguments args, CancellationToken cancellationToken)
    {
        var task = await run.Api.CallAsync(new RecursiveGet(taskId), cancellationToken);
        if (args.MaxCost > task.Budget)
        {
            throw new HyperspaceException($"An answer cannot raise the task's budget of {task.Budget} USDC. Nothing was sent. Omit max_cost.");
        }

        if (task.Questions.FirstOrDefault(question => !question.Approval) is { } open)
        {
            return await run.Api.CallAsync(new RecursiveAnswer(taskId, args.ToInput(), open.StepId, Wait: false), cancellationToken);
        }

        throw new HyperspaceException(
            task.Questions.Count > 0
                ? TaskReport.DescribeApproval(task, task.Questions[0])
                : $"Task {taskId} has no open question. Call status for its result, or omit task_id to start a new task."
        );
    }

    private async Task<TaskResult> BeginAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var args = ReadArguments<Arguments>(arguments);
        if (NullIfBlank(args.TaskId) is { } taskId)
        {
            return await AnswerAsync(run, taskId, args, cancellationToken);
        }

        var session = await run.GetSessionIdAsync(cancellationToken);
        RequestScope.Begin(RequestScope.Caller with { RepeatKey = Signature?.ToRepeatKey() }, Caller.Scope);
        var isId = args.Agent?.Contains('/', StringComparison.Ordinal) == true;
        var request = new RecursiveRun(
            args.ToInput(),
            isId ? null : args.Agent,
            isId ? new TaskPlan([new TaskStep("task", Tool: args.Agent)]) : null,
            session,
            args.MaxCost ?? DefaultMaxCost,
            Wait: false,
            IdempotencyKey: Caller.CallId ?? Guid.CreateVersion7().ToString("N"),
            Reserve: args.MaxCost is not null,
            ConversationId: NullIfBlank(args.Conversation)
        );
        try
        {
            return await run.Api.CallAsync(request, cancellationToken);
        }
        catch (HyperspaceException e) when (e.Code == ErrorCodes.Conflict && Caller.CallId is { } callId)
        {
            // The call is a repeat that arrived in another session. An error would make the model delegate, and pay, again.
            return await run.Api.CallAsync(new RecursiveGet(TaskMethods.DeriveTaskId(callId, Caller.Scope)), cancellationToken);
        }
    }

    private sealed record Arguments(
        string Task,
        [property: JsonPropertyName("max_cost")] decimal? MaxCost = null,
        string? Agent = null,
        [property: JsonPropertyName("task_id")] string? TaskId = null,
        JsonElement? Data = null,
        string? Conversation = null
    )
    {
        public JsonElement ToInput()
        {
            // Models fill optional arguments with empty values.
            var data = Data?.GetRawText() is { } json and not "{}" ? TaskMessage.FromValue(json) : new([]);
            var message = Task.Length == 0 && data.Parts.Count > 0 ? data : data with { Parts = [MessagePart.FromText(Task), .. data.Parts] };
            return ApiResults.ToJsonElement(message.ToValue())!.Value;
        }
    }
}
