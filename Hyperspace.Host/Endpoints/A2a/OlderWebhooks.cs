using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>
/// Converts webhook (push notification) calls between A2A 0.3 and 1.0. A webhook that is registered through 0.3 receives its notifications in the 0.3 format.
/// </summary>
internal static class OlderWebhooks
{
    /// <summary>The JSON property that marks a webhook whose receiver expects A2A 0.3. This property is not part of the A2A specification.</summary>
    public const string Mark = "isOlder";

    private const string Methods = "tasks/pushNotificationConfig/";
    private const string Config = "pushNotificationConfig";

    /// <summary>Returns whether a method is an A2A 0.3 webhook method.</summary>
    public static bool Has(string method) => method.StartsWith(Methods, StringComparison.Ordinal);

    /// <summary>Converts an A2A 0.3 webhook call to the equivalent 1.0 call.</summary>
    /// <exception cref="A2aException">The method has no A2A 1.0 equivalent.</exception>
    public static (string Method, JsonElement Parameters) Read(string method, JsonElement parameters) =>
        method[Methods.Length..] switch
        {
            "set" => ("CreateTaskPushNotificationConfig", Set(parameters)),
            "get" => ("GetTaskPushNotificationConfig", Named(parameters)),
            "list" => ("ListTaskPushNotificationConfigs", Named(parameters)),
            "delete" => ("DeleteTaskPushNotificationConfig", Named(parameters)),
            _ => throw new A2aException(A2aError.NoMethod, $"Unknown method '{method}'. Use {Methods}set to register a webhook."),
        };

    /// <summary>Converts an A2A 0.3 webhook configuration to the 1.0 format.</summary>
    public static JsonObject Newer(JsonObject config)
    {
        var newer = (JsonObject)config.DeepClone();
        newer[Mark] = true;
        if (newer["authentication"] is JsonObject authentication)
        {
            authentication["scheme"] = (authentication["schemes"] as JsonArray)?.FirstOrDefault()?.DeepClone();
            authentication.Remove("schemes");
        }

        return newer;
    }

    /// <summary>
    /// Converts a response that contains a webhook or a list of webhooks to the A2A 0.3 format. Returns null for an empty response or any other kind of
    /// response.
    /// </summary>
    /// <param name="answer">An A2A 1.0 response.</param>
    /// <param name="isOne">Whether the response is a webhook, a list of webhooks, or empty.</param>
    public static JsonNode? Write(JsonObject answer, out bool isOne)
    {
        isOne = answer.Count == 0 || answer["configs"] is JsonArray || (answer["url"] is not null && answer["taskId"] is not null);
        return !isOne || answer.Count == 0 ? null
            : answer["configs"] is JsonArray all ? new JsonArray([.. all.OfType<JsonObject>().Select(Older)])
            : Older(answer);
    }

    private static JsonElement Set(JsonElement parameters)
    {
        var taskId = parameters.Text("taskId");
        var newer = Newer(parameters.Member(Config) is { ValueKind: JsonValueKind.Object } config ? JsonObject.Create(config)! : []);
        newer["taskId"] = taskId;

        // A client with a single webhook can omit its id.
        newer["id"] ??= taskId;
        return JsonSerializer.SerializeToElement(newer);
    }

    private static JsonElement Named(JsonElement parameters)
    {
        var taskId = parameters.Text("id");
        return JsonSerializer.SerializeToElement(new JsonObject { ["taskId"] = taskId, ["id"] = parameters.Text(Config + "Id") ?? taskId });
    }

    private static JsonObject Older(JsonObject hook)
    {
        var config = (JsonObject)hook.DeepClone();
        config.Remove("taskId");
        if (config["authentication"] is JsonObject authentication)
        {
            authentication["schemes"] = new JsonArray(authentication["scheme"]?.DeepClone());
            authentication.Remove("scheme");
        }

        return new JsonObject { ["taskId"] = hook["taskId"]?.DeepClone(), [Config] = config };
    }
}
