using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Task operations for A2A clients. They act on the same tasks as the <c>recursive.*</c> API methods.</summary>
/// <param name="actors">The peer's actors.</param>
/// <param name="watch">The watcher that reads the workers' text output.</param>
/// <param name="webhooks">The webhooks registered for tasks.</param>
internal sealed class AgentTasks(PeerActors actors, TaskWatch watch, Webhooks webhooks)
{
    private const int AllTasks = 10_000;
    private const int Page = 50;
    private const int LargestPage = 100;

    // The reply arrives only after an initial search for workers.
    private static readonly TimeSpan BeginTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan LongestWait = TimeSpan.FromDays(7);
    private TaskCompletionSource _next = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Starts a task for an A2A message, or continues the task whose input request the message responds to.</summary>
    public async Task<TaskView> BeginAsync(JsonElement parameters, ToolId? agent, CancellationToken cancellationToken)
    {
        TaskView? answered = null;
        if (parameters.Member("message")?.Text("taskId") is { Length: > 0 } id)
        {
            answered = await GetAsync(id, cancellationToken);
            if (AgentTask.QuestionOf(answered) is null)
            {
                throw new A2aException(
                    A2aError.UnsupportedOperation,
                    $"Task '{id}' does not accept more messages. Send the message without a taskId and with the same contextId."
                );
            }
        }

        // Validate the whole request before starting anything that costs money.
        var sent = SentMessage.Read(parameters, agent, answered);
        var configuration = parameters.Member("configuration") ?? default;
        _ = NumberOf(configuration, "historyLength");
        var webhook = configuration.Member("taskPushNotificationConfig") ?? configuration.Member("pushNotificationConfig");
        if (webhook is { } wanted)
        {
            Webhook.Read(sent.TaskId.Value, wanted);
        }

        var begun = await RunAsync(sent, cancellationToken);
        if (webhook is { } given)
        {
            webhooks.Add(begun.Id, given);
        }

        return begun;
    }

    /// <summary>Starts the task for a parsed message.</summary>
    public async Task<TaskView> RunAsync(SentMessage sent, CancellationToken cancellationToken)
    {
        var begun = await AskAsync<TaskView>(
            new TaskCommands.Run(sent.TaskId, sent.Request with { Traceparent = TraceContext.Current }),
            BeginTimeout,
            cancellationToken
        );
        Interlocked.Exchange(ref _next, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).TrySetResult();
        return begun;
    }

    /// <summary>Returns a task that completes when this service next starts a task, in any context.</summary>
    public Task NextAsync() => Volatile.Read(ref _next).Task;

    /// <summary>Lists this peer's tasks, newest first.</summary>
    public async Task<IReadOnlyList<TaskEntry>> EntriesAsync(CancellationToken cancellationToken) =>
        (await AskAsync<TaskList>(new TaskCommands.List(Limit: AllTasks), BeginTimeout, cancellationToken)).Tasks;

    /// <summary>Returns a task's current state.</summary>
    public async Task<TaskView> GetAsync(string id, CancellationToken cancellationToken) =>
        await watch.WithWordsAsync(await AskAsync<TaskView>(new TaskCommands.Get(new TaskId(id)), BeginTimeout, cancellationToken), cancellationToken);

    /// <summary>Waits for a task to end and returns its final state.</summary>
    public async Task<TaskView> WaitAsync(TaskId id, CancellationToken cancellationToken) =>
        await watch.WithWordsAsync(await AskAsync<TaskView>(new TaskCommands.Wait(id), LongestWait, cancellationToken), cancellationToken);

    /// <summary>Cancels a task. A task that has already ended is left unchanged.</summary>
    public Task<TaskView> CallOffAsync(TaskId id, CancellationToken cancellationToken) =>
        AskAsync<TaskView>(new TaskCommands.Cancel(id), BeginTimeout, cancellationToken);

    /// <summary>Cancels a running task. Throws if the task has already ended.</summary>
    public async Task<TaskView> CancelAsync(string id, CancellationToken cancellationToken) =>
        (await GetAsync(id, cancellationToken)).EndedAt is null
        && await CallOffAsync(new TaskId(id), cancellationToken) is { Status: WorkStatus.Canceled } canceled
            ? canceled
            : throw new A2aException(A2aError.TaskNotCancelable, $"Task '{id}' cannot be canceled because it has already ended.");

    /// <summary>Returns a page of tasks, newest first.</summary>
    public async Task<JsonObject> ListAsync(JsonElement parameters, CancellationToken cancellationToken)
    {
        var size = NumberOf(parameters, "pageSize") ?? Page;
        if (size is < 1 or > LargestPage)
        {
            throw new A2aException(A2aError.InvalidParams, $"'pageSize' must be between 1 and {LargestPage}, but was {size}.");
        }

        var (contextId, wanted, after) = (parameters.Text("contextId"), StatusOf(parameters.Text("status")), parameters.Time("statusTimestampAfter"));
        var all = (await EntriesAsync(cancellationToken))
            .Where(t => string.IsNullOrEmpty(contextId) || IsOf(contextId, t))
            .Where(t => wanted is null || t.Status == wanted)
            .Where(t => after is null || (t.EndedAt ?? t.StartedAt) >= after)
            .ToList();
        var start = parameters.Text("pageToken") is { Length: > 0 } token ? all.FindIndex(t => t.Id.Value == token) + 1 : 0;
        var page = all.Skip(start).Take(size).ToList();
        var views = await Task.WhenAll(page.Select(t => GetAsync(t.Id.Value, cancellationToken)));
        var isWhole = parameters.IsTrue("includeArtifacts") || parameters.Text("includeArtifacts") == "true";
        return new JsonObject
        {
            ["tasks"] = new JsonArray([.. views.Select(v => AgentTask.Of(v, NumberOf(parameters, "historyLength"), isWhole))]),
            ["nextPageToken"] = start + page.Count < all.Count ? page[^1].Id.Value : "",
            ["pageSize"] = size,
            ["totalSize"] = all.Count,
        };
    }

    /// <summary>Reads an optional integer parameter. Also accepts a string, because URL query values are strings.</summary>
    public static int? NumberOf(JsonElement parameters, string name) =>
        parameters.Member(name) switch
        {
            null or { ValueKind: JsonValueKind.Null } => null,
            { ValueKind: JsonValueKind.Number } number when number.TryGetInt32(out var value) => value,
            { ValueKind: JsonValueKind.String } text
                when int.TryParse(text.GetString(), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var value) => value,
            _ => throw new A2aException(A2aError.InvalidParams, $"'{name}' must be an integer."),
        };

    private static bool IsOf(string contextId, TaskEntry task) =>
        task.Id.Value.StartsWith(SentMessage.PrefixOf(contextId), StringComparison.Ordinal) || task.SessionId?.Value == contextId || task.Id.Value == contextId;

    // This peer treats a task that requires input as completed. No task is ever in the last two states.
    private static WorkStatus? StatusOf(string? state) =>
        state switch
        {
            null or "" or "TASK_STATE_UNSPECIFIED" => null,
            "TASK_STATE_WORKING" or "TASK_STATE_SUBMITTED" => WorkStatus.Working,
            "TASK_STATE_COMPLETED" or "TASK_STATE_INPUT_REQUIRED" => WorkStatus.Completed,
            "TASK_STATE_FAILED" => WorkStatus.Failed,
            "TASK_STATE_CANCELED" => WorkStatus.Canceled,
            "TASK_STATE_REJECTED" or "TASK_STATE_AUTH_REQUIRED" => WorkStatus.Waiting,
            _ => throw new A2aException(A2aError.InvalidParams, $"Unknown task state '{state}'. Use an A2A state such as TASK_STATE_WORKING."),
        };

    private async Task<TReply> AskAsync<TReply>(object message, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            return await actors.AskAsync<ActorKeys.Tasks, TReply>(message, timeout, cancellationToken);
        }
        catch (JsonRpcException e)
        {
            throw A2aException.Of(new Refusal(e.StableCode ?? ErrorCodes.Internal, e.Message));
        }
    }
}
