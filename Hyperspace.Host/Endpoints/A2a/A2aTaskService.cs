using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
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
/// <param name="webhooks">The webhooks registered for tasks.</param>
/// <param name="files">The clients' files.</param>
internal sealed class A2aTaskService(PeerActors actors, WebhookNotifier webhooks, BridgeFiles files)
{
    private const int MaxListedTasks = 10_000;
    private const int DefaultPageSize = 50;
    private const int MaxPageSize = 100;

    // The reply arrives only after an initial search for workers.
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxWaitDuration = TimeSpan.FromDays(7);
    private readonly A2aAnswerHistory _answers = new();
    private TaskCompletionSource _nextTaskStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Starts a task for an A2A message. If the message names a task, answers that task's question instead.</summary>
    public async Task<TaskView> SendMessageAsync(JsonElement parameters, ToolId? agent, CancellationToken cancellationToken)
    {
        // Validate the whole request before starting anything that costs money.
        A2aParameters.ValidateSend(parameters);
        var configuration = parameters.FindMember("configuration") ?? default;
        var webhook = configuration.FindMember("taskPushNotificationConfig") ?? configuration.FindMember("pushNotificationConfig");
        if (webhook is { ValueKind: not JsonValueKind.Null } wanted)
        {
            Webhook.Parse("", wanted);
        }

        var task = await StartOrAnswerAsync(parameters, agent, cancellationToken);
        if (webhook is { ValueKind: not JsonValueKind.Null } given)
        {
            webhooks.Add(task.Id, given);
        }

        return task;
    }

    /// <summary>Starts the task for a parsed message.</summary>
    public async Task<TaskView> RunAsync(A2aTaskSubmission sent, CancellationToken cancellationToken)
    {
        var started = await AskTaskAsync(
            new TaskCommands.Run(sent.TaskId, await files.StoreAsync(sent) with { Traceparent = TraceContext.Current }),
            RequestTimeout,
            cancellationToken
        );
        Interlocked.Exchange(ref _nextTaskStarted, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).TrySetResult();
        return started;
    }

    /// <summary>Waits until this service starts another task for any A2A client.</summary>
    public Task WaitForNextTaskAsync() => Volatile.Read(ref _nextTaskStarted).Task;

    /// <summary>Lists this peer's tasks whose ID has a prefix, newest first.</summary>
    public async Task<IReadOnlyList<TaskEntry>> ListEntriesAsync(string idPrefix, CancellationToken cancellationToken) =>
        (await AskAsync<TaskList>(new TaskCommands.List(Limit: MaxListedTasks) { IdPrefix = idPrefix }, RequestTimeout, cancellationToken)).Tasks;

    /// <summary>Returns a task's current state.</summary>
    public Task<TaskView> GetAsync(string id, CancellationToken cancellationToken) =>
        AskTaskAsync(new TaskCommands.Get(new TaskId(id)), RequestTimeout, cancellationToken);

    /// <summary>Waits for a task to end or to require input, and returns its state.</summary>
    public Task<TaskView> WaitAsync(TaskId id, CancellationToken cancellationToken) =>
        AskTaskAsync(new TaskCommands.Wait(id), MaxWaitDuration, cancellationToken);

    /// <summary>Cancels a task. A task that has already ended is left unchanged.</summary>
    public Task<TaskView> CancelIfRunningAsync(TaskId id, CancellationToken cancellationToken) =>
        AskTaskAsync(new TaskCommands.Cancel(id), RequestTimeout, cancellationToken);

    /// <summary>Cancels a running task. Throws if the task has already ended.</summary>
    public async Task<TaskView> CancelAsync(string id, CancellationToken cancellationToken)
    {
        var task = await GetAsync(id, cancellationToken);
        if (task.EndedAt is null)
        {
            var ended = await CancelIfRunningAsync(new TaskId(id), cancellationToken);
            if (ended.Status == WorkStatus.Canceled)
            {
                return ended;
            }
        }

        throw new A2aException(A2aError.TaskNotCancelable, $"Task '{id}' cannot be canceled because it has already ended.");
    }

    /// <summary>Returns a page of tasks, most recently updated first.</summary>
    public async Task<JsonObject> ListAsync(JsonElement parameters, CancellationToken cancellationToken)
    {
        var size = ReadInteger(parameters, "pageSize") ?? DefaultPageSize;
        if (size is < 1 or > MaxPageSize)
        {
            throw new A2aException(A2aError.InvalidParams, $"'pageSize' must be between 1 and {MaxPageSize}, but was {size}.");
        }

        var contextId = parameters.FindString("contextId");
        var wanted = ParseState(parameters.FindString("status"));
        var after = A2aParameters.ReadTimestamp(parameters, "statusTimestampAfter");
        var all = (await ListEntriesAsync(idPrefix: "", cancellationToken))
            .Where(t => string.IsNullOrEmpty(contextId) || BelongsToContext(contextId, t))
            .Where(t => wanted is null || t.Status == wanted)
            .Where(t => after is null || (t.EndedAt ?? t.StartedAt) >= after)
            .OrderByDescending(t => t.EndedAt ?? t.StartedAt)
            .ToList();
        var token = parameters.FindString("pageToken") ?? "";
        var start = all.FindIndex(t => t.Id.Value == token) + 1;
        if (token.Length > 0 && start == 0)
        {
            throw new A2aException(A2aError.InvalidParams, "Invalid or outdated 'pageToken'. Omit it to list the first page again.");
        }

        var page = all.Skip(start).Take(size).ToList();
        var views = await Task.WhenAll(page.Select(t => GetAsync(t.Id.Value, cancellationToken)));
        var includeArtifacts = A2aParameters.ReadBoolean(parameters, "includeArtifacts");
        var historyLength = A2aParameters.ReadHistoryLength(parameters);
        return new JsonObject
        {
            ["tasks"] = new JsonArray([.. views.Select(v => A2aTaskMapper.ToJson(v, historyLength, includeArtifacts))]),
            ["nextPageToken"] = start + page.Count < all.Count ? page[^1].Id.Value : "",
            ["pageSize"] = size,
            ["totalSize"] = all.Count,
        };
    }

    /// <summary>Reads an optional integer parameter. Also accepts a string, because URL query values are strings.</summary>
    public static int? ReadInteger(JsonElement parameters, string name) =>
        parameters.FindMember(name) switch
        {
            null or { ValueKind: JsonValueKind.Null } => null,
            { ValueKind: JsonValueKind.Number } number when number.TryGetInt32(out var value) => value,
            { ValueKind: JsonValueKind.String } text
                when int.TryParse(text.GetString(), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var value) => value,
            _ => throw new A2aException(A2aError.InvalidParams, $"'{name}' must be an integer."),
        };

    private async Task<TaskView> StartOrAnswerAsync(JsonElement parameters, ToolId? agent, CancellationToken cancellationToken)
    {
        var message = parameters.FindMember("message");
        if (message?.FindString("taskId") is not { Length: > 0 } id)
        {
            return await RunAsync(A2aTaskSubmission.Parse(parameters, agent), cancellationToken);
        }

        var task = await GetAsync(id, cancellationToken);
        if (_answers.IsResent(message.Value, task))
        {
            return task;
        }

        var uploads = new Uploads();
        var answer = A2aTaskSubmission.ParseAnswer(parameters, task, uploads);
        await files.StoreAsync(uploads);
        return await AskTaskAsync(answer, RequestTimeout, cancellationToken);
    }

    private static bool BelongsToContext(string contextId, TaskEntry task) =>
        task.Id.Value.StartsWith(A2aTaskSubmission.GetTaskIdPrefix(contextId), StringComparison.Ordinal)
        || task.SessionId?.Value == contextId
        || task.Id.Value == contextId;

    // No task is ever in the last two states.
    private static WorkStatus? ParseState(string? state) =>
        state switch
        {
            null or "" or "TASK_STATE_UNSPECIFIED" => null,
            "TASK_STATE_WORKING" or "TASK_STATE_SUBMITTED" => WorkStatus.Working,
            "TASK_STATE_INPUT_REQUIRED" => WorkStatus.InputRequired,
            "TASK_STATE_COMPLETED" => WorkStatus.Completed,
            "TASK_STATE_FAILED" => WorkStatus.Failed,
            "TASK_STATE_CANCELED" => WorkStatus.Canceled,
            "TASK_STATE_REJECTED" or "TASK_STATE_AUTH_REQUIRED" => WorkStatus.Waiting,
            _ => throw new A2aException(A2aError.InvalidParams, $"Unknown task state '{state}'. Use an A2A state such as TASK_STATE_WORKING."),
        };

    private async Task<TaskView> AskTaskAsync(object message, TimeSpan timeout, CancellationToken cancellationToken) =>
        await files.LoadContextAsync(await AskAsync<TaskView>(message, timeout, cancellationToken));

    private async Task<TReply> AskAsync<TReply>(object message, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            return await actors.AskTasksAsync<TReply>(message, timeout, cancellationToken);
        }
        catch (JsonRpcException e)
        {
            throw A2aException.FromRefusal(new Refusal(e.StableCode ?? ErrorCodes.Internal, e.Message));
        }
    }
}
