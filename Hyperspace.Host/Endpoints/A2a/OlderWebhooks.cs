using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Webhooks of A2A 0.3, as those of 1.0. Who asks for one is told in the words of 0.3. Pure.</summary>
internal static class OlderWebhooks
{
    /// <summary>Marks a webhook whose receiver reads 0.3; no member of A2A's.</summary>
    public const string Mark = "isOlder";

    private const string Methods = "tasks/pushNotificationConfig/";
    private const string Config = "pushNotificationConfig";

    /// <summary>Whether a method is about webhooks.</summary>
    public static bool Has(string method) => method.StartsWith(Methods, StringComparison.Ordinal);

    /// <summary>The call that a client of 1.0 would make.</summary>
    /// <exception cref="A2aException">There is none.</exception>
    public static (string Method, JsonElement Parameters) Read(string method, JsonElement parameters) =>
        method[Methods.Length..] switch
        {
            "set" => ("CreateTaskPushNotificationConfig", Set(parameters)),
            "get" => ("GetTaskPushNotificationConfig", Named(parameters)),
            "list" => ("ListTaskPushNotificationConfigs", Named(parameters)),
            "delete" => ("DeleteTaskPushNotificationConfig", Named(parameters)),
            _ => throw new A2aException(A2aError.NoMethod, $"There is no method '{method}'; {Methods}set asks for a webhook."),
        };

    /// <summary>What a message asks for, as 1.0 has it.</summary>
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

    /// <summary>A webhook, a list of them or nothing, as clients of 0.3 read it; null also when the answer is none of these.</summary>
    /// <param name="answer">An answer of 1.0.</param>
    /// <param name="isOne">Whether it is one of these.</param>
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

        // A client that has one webhook needs no name for it.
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
