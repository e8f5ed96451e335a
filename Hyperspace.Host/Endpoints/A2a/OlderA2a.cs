using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>
/// Converts A2A 0.3 JSON-RPC requests to A2A 1.0, and 1.0 responses back to 0.3. Only 0.3 method names contain a slash, so the name alone identifies the
/// version.
/// </summary>
internal static class OlderA2a
{
    private const string StatePrefix = "TASK_STATE_";

    /// <summary>Returns whether a method name belongs to A2A 0.3.</summary>
    public static bool Has(string method) => method.Contains('/', StringComparison.Ordinal);

    /// <summary>Converts an A2A 0.3 call to the equivalent 1.0 call.</summary>
    /// <exception cref="A2aException">The method has no A2A 1.0 equivalent.</exception>
    public static (string Method, JsonElement Parameters) Read(string method, JsonElement parameters) =>
        method switch
        {
            "message/send" => ("SendMessage", Sent(parameters)),
            "message/stream" => ("SendStreamingMessage", Sent(parameters)),
            "tasks/get" => ("GetTask", parameters),
            "tasks/cancel" => ("CancelTask", parameters),
            "tasks/resubscribe" => ("SubscribeToTask", parameters),
            "agent/getAuthenticatedExtendedCard" => ("GetExtendedAgentCard", parameters),
            _ when OlderWebhooks.Has(method) => OlderWebhooks.Read(method, parameters),
            _ => throw new A2aException(A2aError.NoMethod, $"Unknown method '{method}'. Use message/send to send a message."),
        };

    /// <summary>Converts an A2A 1.0 response or stream event to the 0.3 format.</summary>
    public static JsonNode? Write(JsonObject answer) =>
        OlderWebhooks.Write(answer, out var isWebhook) is var webhook && isWebhook ? webhook
        : answer["task"] is JsonObject task ? Task(task)
        : answer["statusUpdate"] is JsonObject status ? Update("status-update", status)
        : answer["artifactUpdate"] is JsonObject artifact ? Update("artifact-update", artifact)
        : Task(answer);

    private static JsonElement Sent(JsonElement parameters)
    {
        if (parameters.Member("message") is not { ValueKind: JsonValueKind.Object })
        {
            return parameters;
        }

        var json = JsonObject.Create(parameters)!;
        var message = json["message"]!.AsObject();
        message.Remove("kind");
        message["role"] = "ROLE_USER";
        if (message["parts"] is JsonArray parts)
        {
            message["parts"] = new JsonArray([.. parts.Select(part => part is JsonObject given ? Newer(given) : part?.DeepClone())]);
        }

        if (json["configuration"] is JsonObject configuration)
        {
            if (configuration["pushNotificationConfig"] is JsonObject webhook)
            {
                configuration["pushNotificationConfig"] = OlderWebhooks.Newer(webhook);
            }

            configuration["returnImmediately"] = configuration["blocking"] is JsonValue blocking && blocking.GetValueKind() == JsonValueKind.False;
        }

        return JsonSerializer.SerializeToElement(json);
    }

    private static JsonObject Newer(JsonObject part)
    {
        var newer = (JsonObject)part.DeepClone();
        newer.Remove("kind");
        if (newer["file"] is JsonObject file)
        {
            newer.Remove("file");
            foreach (var (name, older) in new[] { ("raw", "bytes"), ("url", "uri"), ("mediaType", "mimeType"), ("filename", "name") })
            {
                if (file[older] is { } value)
                {
                    newer[name] = value.DeepClone();
                }
            }
        }

        return newer;
    }

    private static JsonObject Task(JsonObject task)
    {
        var older = (JsonObject)task.DeepClone();
        older["kind"] = "task";
        older["status"] = Status((JsonObject)older["status"]!);
        if (older["artifacts"] is JsonArray artifacts)
        {
            older["artifacts"] = new JsonArray([.. artifacts.Select(a => WithParts((JsonObject)a!))]);
        }

        if (older["history"] is JsonArray history)
        {
            older["history"] = new JsonArray([.. history.Select(m => Message((JsonObject)m!))]);
        }

        return older;
    }

    private static JsonObject Update(string kind, JsonObject update)
    {
        var older = (JsonObject)update.DeepClone();
        older["kind"] = kind;
        if (older["status"] is JsonObject status)
        {
            older["status"] = Status(status);
            older["final"] = older["status"]!["state"]!.ToString() is not ("working" or "submitted");
        }

        if (older["artifact"] is JsonObject artifact)
        {
            older["artifact"] = WithParts(artifact);
        }

        return older;
    }

    private static JsonObject Status(JsonObject status)
    {
        var older = (JsonObject)status.DeepClone();
        older["state"] = older["state"]!.ToString()[StatePrefix.Length..].ToLowerInvariant().Replace('_', '-');
        if (older["message"] is JsonObject message)
        {
            older["message"] = Message(message);
        }

        return older;
    }

    private static JsonObject Message(JsonObject message)
    {
        var older = WithParts(message);
        older["kind"] = "message";
        older["role"] = older["role"]?.ToString() == "ROLE_AGENT" ? "agent" : "user";
        return older;
    }

    private static JsonObject WithParts(JsonObject given)
    {
        var older = (JsonObject)given.DeepClone();
        older["parts"] = new JsonArray([.. (given["parts"] as JsonArray ?? []).OfType<JsonObject>().Select(Older)]);
        return older;
    }

    private static JsonObject Older(JsonObject part)
    {
        var older = new JsonObject
        {
            ["kind"] =
                part["text"] is not null ? "text"
                : part.ContainsKey("data") ? "data"
                : "file",
        };
        if (part["metadata"] is { } metadata)
        {
            older["metadata"] = metadata.DeepClone();
        }

        if (older["kind"]!.ToString() is not "file" and var content)
        {
            older[content] = part[content]?.DeepClone();
            return older;
        }

        var file = new JsonObject();
        foreach (var (name, newer) in new[] { ("bytes", "raw"), ("uri", "url"), ("mimeType", "mediaType"), ("name", "filename") })
        {
            if (part[newer] is { } value)
            {
                file[name] = value.DeepClone();
            }
        }

        older["file"] = file;
        return older;
    }
}
