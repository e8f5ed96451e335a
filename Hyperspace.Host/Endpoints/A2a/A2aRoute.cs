using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>What a request to <c>/a2a</c> asks for by its path (specification of A2A 1.0, section 11.3). Pure.</summary>
/// <param name="Agent">Who is meant; null: whoever fits best.</param>
/// <param name="Method">As JSON-RPC names it; null: the body does, or there is no such path.</param>
/// <param name="IsJsonRpc">Whether the body names the method.</param>
/// <param name="Named">Parameters that stand in the path.</param>
internal sealed record A2aRoute(ToolId? Agent, string? Method, bool IsJsonRpc, IReadOnlyList<(string Name, string Value)> Named)
{
    /// <summary>Reads a path.</summary>
    /// <param name="verb">Of HTTP.</param>
    /// <param name="path">What follows <c>/a2a</c>.</param>
    public static A2aRoute Of(string verb, string path)
    {
        var parts = path.Split('/', StringSplitOptions.RemoveEmptyEntries);
        ToolId? agent = parts.Length >= 2 && PeerId.TryParse(parts[0], out _) ? new ToolId($"{parts[0]}/{parts[1]}") : null;
        var rest = agent is null ? parts : parts[2..];
        if (rest.Length == 0)
        {
            return new A2aRoute(agent, null, HttpMethods.IsPost(verb), []);
        }

        // A task's id may be followed by what is to be done with it.
        var (task, action) =
            rest is ["tasks", var second, ..] && second.Split(':', 2) is var split ? (split[0], split.Length > 1 ? split[1] : null) : ("", null);
        (string? Method, (string, string)[] Named) found = (verb.ToUpperInvariant(), rest, action) switch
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

    /// <summary>A body with what stands in the query and the path.</summary>
    public JsonElement Complete(JsonElement body, IQueryCollection query)
    {
        var json = body.ValueKind == JsonValueKind.Object ? JsonObject.Create(body)! : [];
        foreach (var (name, value) in query.Select(q => (q.Key, q.Value.ToString())).Concat(Named))
        {
            json[name] = value;
        }

        return JsonSerializer.SerializeToElement(json);
    }
}
