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

/// <summary>What A2A clients can do with tasks: the same tasks that <c>recursive.*</c> has.</summary>
/// <param name="actors">The peer.</param>
/// <param name="watch">Reads what workers said.</param>
/// <param name="webhooks">Who is told of tasks.</param>
internal sealed class AgentTasks(PeerActors actors, TaskWatch watch, Webhooks webhooks)
{
    private const int AllTasks = 10_000;
    private const int Page = 50;
    private const int LargestPage = 100;

    // A first search for workers comes before the answer.
    private static readonly TimeSpan BeginTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan LongestWait = TimeSpan.FromDays(7);
    private TaskCompletionSource _next = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Begins the task that a message asks for, or goes on with the one that it answers.</summary>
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
                    $"The task '{id}' takes no more messages; send this one without a taskId, with the same contextId."
                );
            }
        }

        // All is read before anything begins that costs money.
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

    /// <summary>Begins a task.</summary>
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

    /// <summary>Completes when the next task has begun here, in any conversation.</summary>
    public Task NextAsync() => Volatile.Read(ref _next).Task;

    /// <summary>All tasks of this peer, the newest first.</summary>
    public async Task<IReadOnlyList<TaskEntry>> EntriesAsync(CancellationToken cancellationToken) =>
        (await AskAsync<TaskList>(new TaskCommands.List(Limit: AllTasks), BeginTimeout, cancellationToken)).Tasks;

    /// <summary>The task as it is now.</summary>
    public async Task<TaskView> GetAsync(string id, CancellationToken cancellationToken) =>
        await watch.WithWordsAsync(await AskAsync<TaskView>(new TaskCommands.Get(new TaskId(id)), BeginTimeout, cancellationToken), cancellationToken);

    /// <summary>The task when it has ended.</summary>
    public async Task<TaskView> WaitAsync(TaskId id, CancellationToken cancellationToken) =>
        await watch.WithWordsAsync(await AskAsync<TaskView>(new TaskCommands.Wait(id), LongestWait, cancellationToken), cancellationToken);

    /// <summary>Calls a task off; one that has ended stays as it is.</summary>
    public Task<TaskView> CallOffAsync(TaskId id, CancellationToken cancellationToken) =>
        AskAsync<TaskView>(new TaskCommands.Cancel(id), BeginTimeout, cancellationToken);

    /// <summary>Calls a task off that has not ended.</summary>
    public async Task<TaskView> CancelAsync(string id, CancellationToken cancellationToken) =>
        (await GetAsync(id, cancellationToken)).EndedAt is null
        && await CallOffAsync(new TaskId(id), cancellationToken) is { Status: WorkStatus.Canceled } canceled
            ? canceled
            : throw new A2aException(A2aError.TaskNotCancelable, $"The task '{id}' has ended.");

    /// <summary>A page of tasks, the newest first.</summary>
    public async Task<JsonObject> ListAsync(JsonElement parameters, CancellationToken cancellationToken)
    {
        var size = NumberOf(parameters, "pageSize") ?? Page;
        if (size is < 1 or > LargestPage)
        {
            throw new A2aException(A2aError.InvalidParams, $"'pageSize' is 1 to {LargestPage}, not {size}.");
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

    /// <summary>A number, which stands as a text in the query of a URL.</summary>
    public static int? NumberOf(JsonElement parameters, string name) =>
        parameters.Member(name) switch
        {
            null or { ValueKind: JsonValueKind.Null } => null,
            { ValueKind: JsonValueKind.Number } number when number.TryGetInt32(out var value) => value,
            { ValueKind: JsonValueKind.String } text
                when int.TryParse(text.GetString(), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var value) => value,
            _ => throw new A2aException(A2aError.InvalidParams, $"'{name}' must be a whole number."),
        };

    private static bool IsOf(string contextId, TaskEntry task) =>
        task.Id.Value.StartsWith(SentMessage.PrefixOf(contextId), StringComparison.Ordinal) || task.SessionId?.Value == contextId || task.Id.Value == contextId;

    // A task whose agent asks something is completed to this peer, and none is ever in the last two states.
    private static WorkStatus? StatusOf(string? state) =>
        state switch
        {
            null or "" or "TASK_STATE_UNSPECIFIED" => null,
            "TASK_STATE_WORKING" or "TASK_STATE_SUBMITTED" => WorkStatus.Working,
            "TASK_STATE_COMPLETED" or "TASK_STATE_INPUT_REQUIRED" => WorkStatus.Completed,
            "TASK_STATE_FAILED" => WorkStatus.Failed,
            "TASK_STATE_CANCELED" => WorkStatus.Canceled,
            "TASK_STATE_REJECTED" or "TASK_STATE_AUTH_REQUIRED" => WorkStatus.Waiting,
            _ => throw new A2aException(A2aError.InvalidParams, $"There is no state '{state}'; TASK_STATE_WORKING is one."),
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
