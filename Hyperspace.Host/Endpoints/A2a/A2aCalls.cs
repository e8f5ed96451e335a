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
internal sealed class A2aCalls(AgentTasks tasks, TaskWatch watch, Webhooks webhooks)
{
    /// <summary>Returns whether an A2A method responds with a stream.</summary>
    public static bool Streams(string method) => method is "SendStreamingMessage" or "SubscribeToTask";

    /// <summary>Handles an A2A call that has a single response.</summary>
    /// <exception cref="A2aException">The call is rejected.</exception>
    public async Task<JsonObject> CallAsync(string method, JsonElement parameters, ToolId? agent, CancellationToken cancellationToken)
    {
        switch (method)
        {
            case "SendMessage":
                var begun = await tasks.BeginAsync(parameters, agent, cancellationToken);
                var configuration = parameters.Member("configuration") ?? default;
                var task = configuration.IsTrue("returnImmediately") ? begun : await tasks.WaitAsync(begun.Id, cancellationToken);
                return new JsonObject { ["task"] = AgentTask.Of(task, AgentTasks.NumberOf(configuration, "historyLength")) };
            case "GetTask":
                return AgentTask.Of(await tasks.GetAsync(IdOf(parameters), cancellationToken), AgentTasks.NumberOf(parameters, "historyLength"));
            case "ListTasks":
                return await tasks.ListAsync(parameters, cancellationToken);
            case "CancelTask":
                return AgentTask.Of(await tasks.CancelAsync(IdOf(parameters), cancellationToken));
            case "CreateTaskPushNotificationConfig":
                return webhooks.Add(await OpenAsync(IdOf(parameters, "taskId"), cancellationToken), parameters);
            case "GetTaskPushNotificationConfig":
                var (taskId, id) = (IdOf(parameters, "taskId"), IdOf(parameters));
                return webhooks.Of(taskId).FirstOrDefault(h => h.Id == id)?.ToJson()
                    ?? throw new A2aException(A2aError.TaskNotFound, $"Webhook '{id}' not found for task '{taskId}'.");
            case "ListTaskPushNotificationConfigs":
                return new JsonObject { ["configs"] = new JsonArray([.. webhooks.Of(IdOf(parameters, "taskId")).Select(h => h.ToJson())]) };
            case "DeleteTaskPushNotificationConfig":
                webhooks.Remove(IdOf(parameters, "taskId"), IdOf(parameters));
                return [];
            case "GetExtendedAgentCard":
                throw new A2aException(A2aError.UnsupportedOperation, "This peer has no extended agent card. Use the public agent card.");
            default:
                throw new A2aException(A2aError.NoMethod, $"Unknown method '{method}'. This peer implements A2A 1.0. Use SendMessage to send a message.");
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
        var id =
            method == "SubscribeToTask"
                ? await OpenAsync(IdOf(parameters), cancellationToken)
                : (await tasks.BeginAsync(parameters, agent, cancellationToken)).Id;
        TaskView? before = null;
        await foreach (var view in watch.WatchAsync(id, cancellationToken))
        {
            foreach (var news in before is null ? [new JsonObject { ["task"] = AgentTask.Of(view) }] : AgentTask.News(before, view))
            {
                yield return news;
            }

            before = view;
        }
    }

    private static string IdOf(JsonElement parameters, string name = "id") =>
        parameters.Text(name) is { Length: > 0 } id ? id : throw new A2aException(A2aError.InvalidParams, $"Missing required parameter '{name}'.");

    private async Task<TaskId> OpenAsync(string id, CancellationToken cancellationToken)
    {
        var task = await tasks.GetAsync(id, cancellationToken);
        return task.EndedAt is null
            ? task.Id
            : throw new A2aException(A2aError.UnsupportedOperation, $"Task '{id}' has already ended and produces no further updates.");
    }
}
