using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>The methods of A2A 1.0, as both bindings call them.</summary>
/// <param name="tasks">The peer's tasks.</param>
/// <param name="watch">Follows them.</param>
/// <param name="webhooks">Who is told of them.</param>
internal sealed class A2aCalls(AgentTasks tasks, TaskWatch watch, Webhooks webhooks)
{
    /// <summary>Whether a method is answered with a stream.</summary>
    public static bool Streams(string method) => method is "SendStreamingMessage" or "SubscribeToTask";

    /// <summary>Serves a call that has one answer.</summary>
    /// <exception cref="A2aException">It is refused.</exception>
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
                    ?? throw new A2aException(A2aError.TaskNotFound, $"The task '{taskId}' has no webhook '{id}'.");
            case "ListTaskPushNotificationConfigs":
                return new JsonObject { ["configs"] = new JsonArray([.. webhooks.Of(IdOf(parameters, "taskId")).Select(h => h.ToJson())]) };
            case "DeleteTaskPushNotificationConfig":
                webhooks.Remove(IdOf(parameters, "taskId"), IdOf(parameters));
                return [];
            case "GetExtendedAgentCard":
                throw new A2aException(A2aError.UnsupportedOperation, "There is no other card than the one that everybody reads.");
            default:
                throw new A2aException(A2aError.NoMethod, $"There is no method '{method}'; this peer speaks A2A 1.0, where SendMessage sends a message.");
        }
    }

    /// <summary>Serves a call whose answer is a stream: the task, then its news.</summary>
    /// <exception cref="A2aException">It is refused.</exception>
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
        parameters.Text(name) is { Length: > 0 } id ? id : throw new A2aException(A2aError.InvalidParams, $"'{name}' is missing.");

    private async Task<TaskId> OpenAsync(string id, CancellationToken cancellationToken)
    {
        var task = await tasks.GetAsync(id, cancellationToken);
        return task.EndedAt is null
            ? task.Id
            : throw new A2aException(A2aError.UnsupportedOperation, $"The task '{id}' has ended; there are no more news of it.");
    }
}
