using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Implements the A2A 1.0 methods for both the JSON-RPC and the HTTP+JSON binding.</summary>
/// <param name="tasks">The peer's tasks.</param>
/// <param name="watch">The watcher that reports task changes.</param>
/// <param name="webhooks">The webhooks registered for tasks.</param>
internal sealed class A2aMethodHandler(A2aTaskService tasks, TaskStateWatcher watch, WebhookNotifier webhooks)
{
    /// <summary>Returns whether an A2A method responds with a stream.</summary>
    public static bool IsStreaming(string method) => method is "SendStreamingMessage" or "SubscribeToTask";

    /// <summary>Handles an A2A call that has a single response.</summary>
    /// <exception cref="A2aException">The call is rejected.</exception>
    public async Task<JsonObject> CallAsync(string method, JsonElement parameters, ToolId? agent, CancellationToken cancellationToken)
    {
        switch (method)
        {
            case "SendMessage":
                return await SendMessageAsync(parameters, agent, cancellationToken);
            case "GetTask":
                return A2aTaskMapper.ToJson(await tasks.GetAsync(GetRequiredId(parameters), cancellationToken), A2aParameters.ReadHistoryLength(parameters));
            case "ListTasks":
                return await tasks.ListAsync(parameters, cancellationToken);
            case "CancelTask":
                return A2aTaskMapper.ToJson(await tasks.CancelAsync(GetRequiredId(parameters), cancellationToken));
            case "CreateTaskPushNotificationConfig":
                var active = await GetActiveTaskAsync(GetRequiredId(parameters, "taskId"), cancellationToken);
                return webhooks.Add(active.Id, parameters);
            case "GetTaskPushNotificationConfig":
                return await GetWebhookAsync(parameters, cancellationToken);
            case "ListTaskPushNotificationConfigs":
                var task = await tasks.GetAsync(GetRequiredId(parameters, "taskId"), cancellationToken);
                return ListWebhooks(task.Id, parameters);
            case "DeleteTaskPushNotificationConfig":
                var owned = await tasks.GetAsync(GetRequiredId(parameters, "taskId"), cancellationToken);
                webhooks.Remove(owned.Id.Value, GetRequiredId(parameters));
                return [];
            case "GetExtendedAgentCard":
                throw new A2aException(A2aError.UnsupportedOperation, "This peer has no extended agent card. Use the public agent card.");
            default:
                throw new A2aException(A2aError.MethodNotFound, $"Unknown method '{method}'. This peer implements A2A 1.0. Use SendMessage to send a message.");
        }
    }

    /// <summary>Handles a streaming A2A call. Yields the task first, then its updates.</summary>
    /// <remarks>
    /// A <c>SendStreamingMessage</c> stream ends when the task requires input. A <c>SubscribeToTask</c> stream continues until the task ends, except in A2A
    /// 0.3, where a new question also ends the stream.
    /// </remarks>
    /// <exception cref="A2aException">The call is rejected.</exception>
    public async IAsyncEnumerable<JsonObject> StreamAsync(
        string method,
        JsonElement parameters,
        ToolId? agent,
        bool isV03,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var isSubscription = method == "SubscribeToTask";
        var before = isSubscription
            ? await GetActiveTaskAsync(GetRequiredId(parameters), cancellationToken)
            : await tasks.SendMessageAsync(parameters, agent, cancellationToken);
        var historyLength = A2aParameters.ReadHistoryLength(parameters.FindMember("configuration") ?? default);
        yield return new JsonObject { ["task"] = A2aTaskMapper.ToJson(before, historyLength) };
        if (before.EndedAt is not null)
        {
            // A resent message can find its task ended.
            yield break;
        }

        await foreach (var view in watch.WatchAsync(before.Id, cancellationToken))
        {
            var updates = A2aTaskMapper.GetUpdates(before, view).ToList();
            foreach (var update in updates)
            {
                yield return update;
            }

            var endsAtQuestion = !isSubscription || (isV03 && updates.Count > 0);
            if (view.Status == WorkStatus.InputRequired && endsAtQuestion)
            {
                yield break;
            }

            before = view;
        }
    }

    private async Task<JsonObject> SendMessageAsync(JsonElement parameters, ToolId? agent, CancellationToken cancellationToken)
    {
        var started = await tasks.SendMessageAsync(parameters, agent, cancellationToken);
        var configuration = parameters.FindMember("configuration") ?? default;
        var task = A2aParameters.ReadBoolean(configuration, "returnImmediately") ? started : await tasks.WaitAsync(started.Id, cancellationToken);
        return new JsonObject { ["task"] = A2aTaskMapper.ToJson(task, A2aParameters.ReadHistoryLength(configuration)) };
    }

    private async Task<JsonObject> GetWebhookAsync(JsonElement parameters, CancellationToken cancellationToken)
    {
        var task = await tasks.GetAsync(GetRequiredId(parameters, "taskId"), cancellationToken);
        var taskId = task.Id.Value;
        var id = GetRequiredId(parameters);
        return webhooks.ListForTask(taskId).FirstOrDefault(h => h.Id == id)?.ToJson()
            ?? throw new A2aException(A2aError.TaskNotFound, $"Webhook '{id}' not found for task '{taskId}'.");
    }

    private JsonObject ListWebhooks(TaskId task, JsonElement parameters)
    {
        var after = parameters.FindString("pageToken") ?? "";
        var rest = webhooks.ListForTask(task.Value).Where(h => string.CompareOrdinal(h.Id, after) > 0).ToList();
        var page = A2aTaskService.ReadInteger(parameters, "pageSize") is { } size and > 0 ? [.. rest.Take(size)] : rest;
        return new JsonObject
        {
            ["configs"] = new JsonArray([.. page.Select(h => h.ToJson())]),
            ["nextPageToken"] = page.Count < rest.Count ? page[^1].Id : "",
        };
    }

    private static string GetRequiredId(JsonElement parameters, string name = "id")
    {
        if (parameters.FindString(name) is not { Length: > 0 } id)
        {
            throw new A2aException(A2aError.InvalidParams, $"Missing required parameter '{name}'.");
        }

        return id;
    }

    private async Task<TaskView> GetActiveTaskAsync(string id, CancellationToken cancellationToken)
    {
        var task = await tasks.GetAsync(id, cancellationToken);
        if (task.EndedAt is not null)
        {
            throw new A2aException(A2aError.UnsupportedOperation, $"Task '{id}' has already ended and produces no further updates.");
        }

        return task;
    }
}
