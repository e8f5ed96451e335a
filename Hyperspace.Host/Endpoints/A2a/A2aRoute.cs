using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>The agent, method and parameters parsed from the path of an <c>/a2a</c> request (A2A 1.0 specification, section 11.3).</summary>
/// <param name="Agent">The target agent, or null to use the best-matching agent.</param>
/// <param name="Method">The JSON-RPC method name, or null if the request body specifies the method or the path is unknown.</param>
/// <param name="IsJsonRpc">Whether the request is a JSON-RPC call, whose body specifies the method.</param>
/// <param name="PathParameters">The parameters contained in the path.</param>
internal sealed record A2aRoute(ToolId? Agent, string? Method, bool IsJsonRpc, IReadOnlyList<(string Name, string Value)> PathParameters)
{
    /// <summary>Parses an A2A request path.</summary>
    /// <param name="httpMethod">The HTTP method.</param>
    /// <param name="path">The part of the path after <c>/a2a</c>.</param>
    public static A2aRoute Parse(string httpMethod, string path)
    {
        var parts = path.Split('/', StringSplitOptions.RemoveEmptyEntries);
        ToolId? agent = parts.Length >= 2 && PeerId.TryParse(parts[0], out _) ? new ToolId($"{parts[0]}/{parts[1]}") : null;
        var rest = agent is null ? parts : parts[2..];
        if (rest.Length == 0)
        {
            return new A2aRoute(agent, null, HttpMethods.IsPost(httpMethod), []);
        }

        // A task id can have an action suffix, such as ":cancel".
        var taskAndAction = rest is ["tasks", var second, ..] ? second.Split(':', 2) : [""];
        var task = taskAndAction[0];
        var action = taskAndAction.ElementAtOrDefault(1);
        (string? Method, (string, string)[] Named) found = (httpMethod.ToUpperInvariant(), rest, action) switch
        {
            ("POST", ["message:send"], _) => ("SendMessage", []),
            ("POST", ["message:stream"], _) => ("SendStreamingMessage", []),
            ("GET", ["tasks"], _) => ("ListTasks", []),
            ("GET", ["tasks", _], null) => ("GetTask", [("id", task)]),
            ("POST", ["tasks", _], "cancel") => ("CancelTask", [("id", task)]),
            ("POST" or "GET", ["tasks", _], "subscribe") => ("SubscribeToTask", [("id", task)]),
            ("POST", ["tasks", _, "pushNotificationConfigs"], null) => ("CreateTaskPushNotificationConfig", [("taskId", task)]),
            ("GET", ["tasks", _, "pushNotificationConfigs"], null) => ("ListTaskPushNotificationConfigs", [("taskId", task)]),
            ("GET", ["tasks", _, "pushNotificationConfigs", var id], null) => ("GetTaskPushNotificationConfig", [("taskId", task), ("id", id)]),
            ("DELETE", ["tasks", _, "pushNotificationConfigs", var id], null) => ("DeleteTaskPushNotificationConfig", [("taskId", task), ("id", id)]),
            ("GET", ["extendedAgentCard"], _) => ("GetExtendedAgentCard", []),
            _ => (null, []),
        };
        return new A2aRoute(agent, found.Method, false, found.Named);
    }

    /// <summary>Merges the query and path parameters into the request body.</summary>
    public JsonElement MergeParameters(JsonElement body, IQueryCollection query)
    {
        var json = body.ValueKind == JsonValueKind.Object ? JsonObject.Create(body)! : [];
        foreach (var (name, value) in query.Select(q => (q.Key, q.Value.ToString())).Concat(PathParameters))
        {
            json[name] = value;
        }

        return JsonSerializer.SerializeToElement(json);
    }
}
