using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>
/// Converts webhook (push notification) calls between A2A 0.3 and 1.0. A webhook that is registered through 0.3 receives its notifications in the 0.3 format.
/// </summary>
internal static class A2aV03WebhookAdapter
{
    /// <summary>The JSON property that marks a webhook whose receiver expects A2A 0.3. This property is not part of the A2A specification.</summary>
    public const string V03Marker = "isOlder";

    private const string MethodPrefix = "tasks/pushNotificationConfig/";
    private const string Config = "pushNotificationConfig";

    /// <summary>Returns whether a method is an A2A 0.3 webhook method.</summary>
    public static bool IsWebhookMethod(string method) => method.StartsWith(MethodPrefix, StringComparison.Ordinal);

    /// <summary>Converts an A2A 0.3 webhook call to the equivalent 1.0 call.</summary>
    /// <exception cref="A2aException">The method has no A2A 1.0 equivalent.</exception>
    public static (string Method, JsonElement Parameters) ConvertRequest(string method, JsonElement parameters) =>
        method[MethodPrefix.Length..] switch
        {
            "set" => ("CreateTaskPushNotificationConfig", ConvertSetParameters(parameters)),
            "get" => ("GetTaskPushNotificationConfig", ConvertIdParameters(parameters)),
            "list" => ("ListTaskPushNotificationConfigs", ConvertIdParameters(parameters)),
            "delete" => ("DeleteTaskPushNotificationConfig", ConvertIdParameters(parameters)),
            _ => throw new A2aException(A2aError.MethodNotFound, $"Unknown method '{method}'. Use {MethodPrefix}set to register a webhook."),
        };

    /// <summary>Converts an A2A 0.3 webhook configuration to the 1.0 format.</summary>
    public static JsonObject ToV1Config(JsonObject config)
    {
        var v1 = (JsonObject)config.DeepClone();
        v1[V03Marker] = true;
        if (v1["authentication"] is JsonObject authentication)
        {
            authentication["scheme"] = (authentication["schemes"] as JsonArray)?.FirstOrDefault()?.DeepClone();
            authentication.Remove("schemes");
        }

        return v1;
    }

    /// <summary>
    /// Converts a response that contains a webhook or a list of webhooks to the A2A 0.3 format. Returns null for an empty response or any other kind of
    /// response.
    /// </summary>
    /// <param name="response">An A2A 1.0 response.</param>
    /// <param name="isWebhookResponse">Whether the response is a webhook, a list of webhooks, or empty.</param>
    public static JsonNode? ConvertResponse(JsonObject response, out bool isWebhookResponse)
    {
        isWebhookResponse = response.Count == 0 || response["configs"] is JsonArray || (response["url"] is not null && response["taskId"] is not null);
        if (!isWebhookResponse || response.Count == 0)
        {
            return null;
        }

        if (response["configs"] is JsonArray all)
        {
            return new JsonArray([.. all.OfType<JsonObject>().Select(ToV03Config)]);
        }

        return ToV03Config(response);
    }

    private static JsonElement ConvertSetParameters(JsonElement parameters)
    {
        var taskId = parameters.FindString("taskId");
        var v1 = ToV1Config(parameters.FindMember(Config) is { ValueKind: JsonValueKind.Object } config ? JsonObject.Create(config)! : []);
        v1["taskId"] = taskId;

        // A client with a single webhook can omit its id.
        v1["id"] ??= taskId;
        return JsonSerializer.SerializeToElement(v1);
    }

    private static JsonElement ConvertIdParameters(JsonElement parameters)
    {
        var taskId = parameters.FindString("id");
        return JsonSerializer.SerializeToElement(new JsonObject { ["taskId"] = taskId, ["id"] = parameters.FindString(Config + "Id") ?? taskId });
    }

    private static JsonObject ToV03Config(JsonObject hook)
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
