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
                var started = await tasks.SendMessageAsync(parameters, agent, cancellationToken);
                var configuration = parameters.FindMember("configuration") ?? default;
                var task = configuration.IsTrue("returnImmediately") ? started : await tasks.WaitAsync(started.Id, cancellationToken);
                return new JsonObject { ["task"] = A2aTaskMapper.ToJson(task, A2aTaskService.ReadInteger(configuration, "historyLength")) };
            case "GetTask":
                return A2aTaskMapper.ToJson(
                    await tasks.GetAsync(GetRequiredId(parameters), cancellationToken),
                    A2aTaskService.ReadInteger(parameters, "historyLength")
                );
            case "ListTasks":
                return await tasks.ListAsync(parameters, cancellationToken);
            case "CancelTask":
                return A2aTaskMapper.ToJson(await tasks.CancelAsync(GetRequiredId(parameters), cancellationToken));
            case "CreateTaskPushNotificationConfig":
                return webhooks.Add((await GetActiveTaskAsync(GetRequiredId(parameters, "taskId"), cancellationToken)).Id, parameters);
            case "GetTaskPushNotificationConfig":
                var (taskId, id) = (GetRequiredId(parameters, "taskId"), GetRequiredId(parameters));
                return webhooks.ListForTask(taskId).FirstOrDefault(h => h.Id == id)?.ToJson()
                    ?? throw new A2aException(A2aError.TaskNotFound, $"Webhook '{id}' not found for task '{taskId}'.");
            case "ListTaskPushNotificationConfigs":
                return new JsonObject { ["configs"] = new JsonArray([.. webhooks.ListForTask(GetRequiredId(parameters, "taskId")).Select(h => h.ToJson())]) };
            case "DeleteTaskPushNotificationConfig":
                webhooks.Remove(GetRequiredId(parameters, "taskId"), GetRequiredId(parameters));
                return [];
            case "GetExtendedAgentCard":
                throw new A2aException(A2aError.UnsupportedOperation, "This peer has no extended agent card. Use the public agent card.");
            default:
                throw new A2aException(A2aError.MethodNotFound, $"Unknown method '{method}'. This peer implements A2A 1.0. Use SendMessage to send a message.");
        }
    }

    /// <summary>Handles a streaming A2A call. Yields the task first, then its updates.</summary>
    /// <exception cref="A2aException">The call is rejected.</exception>
    public async IAsyncEnumerable<JsonObject> StreamAsync(
        string method,
        JsonElement parameters,
        ToolId? agent,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var task =
            method == "SubscribeToTask"
                ? await GetActiveTaskAsync(GetRequiredId(parameters), cancellationToken)
                : await tasks.SendMessageAsync(parameters, agent, cancellationToken);

        // A fast task can end before the watch starts, and clients expect its result as updates.
        var before = task.EndedAt is null ? task : null;
        if (before is not null)
        {
            yield return new JsonObject { ["task"] = A2aTaskMapper.ToJson(before) };
        }

        await foreach (var view in watch.WatchAsync(task.Id, cancellationToken))
        {
            foreach (var update in before is null ? [new JsonObject { ["task"] = A2aTaskMapper.ToJson(view) }] : A2aTaskMapper.GetUpdates(before, view))
            {
                yield return update;
            }

            before = view;
        }
    }

    private static string GetRequiredId(JsonElement parameters, string name = "id") =>
        parameters.FindString(name) is { Length: > 0 } id ? id : throw new A2aException(A2aError.InvalidParams, $"Missing required parameter '{name}'.");

    private async Task<TaskView> GetActiveTaskAsync(string id, CancellationToken cancellationToken)
    {
        var task = await tasks.GetAsync(id, cancellationToken);
        return task.EndedAt is null
            ? task
            : throw new A2aException(A2aError.UnsupportedOperation, $"Task '{id}' has already ended and produces no further updates.");
    }
}
