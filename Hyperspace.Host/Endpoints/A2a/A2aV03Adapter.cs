using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>
/// Converts A2A 0.3 JSON-RPC requests to A2A 1.0, and 1.0 responses back to 0.3. The version is detected from the method name, because only 0.3 method names
/// contain a slash.
/// </summary>
internal static class A2aV03Adapter
{
    private const string StatePrefix = "TASK_STATE_";

    private static readonly (string V1, string V03)[] FileFields = [("raw", "bytes"), ("url", "uri"), ("mediaType", "mimeType"), ("filename", "name")];

    /// <summary>Returns whether a method name belongs to A2A 0.3.</summary>
    public static bool IsV03Method(string method) => method.Contains('/', StringComparison.Ordinal);

    /// <summary>Converts an A2A 0.3 call to the equivalent 1.0 call.</summary>
    /// <exception cref="A2aException">The method has no A2A 1.0 equivalent.</exception>
    public static (string Method, JsonElement Parameters) ConvertRequest(string method, JsonElement parameters) =>
        method switch
        {
            "message/send" => ("SendMessage", ConvertSendParameters(parameters)),
            "message/stream" => ("SendStreamingMessage", ConvertSendParameters(parameters)),
            "tasks/get" => ("GetTask", parameters),
            "tasks/cancel" => ("CancelTask", parameters),
            "tasks/resubscribe" => ("SubscribeToTask", parameters),
            "agent/getAuthenticatedExtendedCard" => ("GetExtendedAgentCard", parameters),
            _ when A2aV03WebhookAdapter.IsWebhookMethod(method) => A2aV03WebhookAdapter.ConvertRequest(method, parameters),
            _ => throw new A2aException(A2aError.MethodNotFound, $"Unknown method '{method}'. Use message/send to send a message."),
        };

    /// <summary>Converts an A2A 1.0 response or stream event to the 0.3 format.</summary>
    public static JsonNode? ConvertResponse(JsonObject response)
    {
        var webhook = A2aV03WebhookAdapter.ConvertResponse(response, out var isWebhook);
        if (isWebhook)
        {
            return webhook;
        }

        if (response["task"] is JsonObject task)
        {
            return ToV03Task(task);
        }

        if (response["statusUpdate"] is JsonObject status)
        {
            return ToV03Update("status-update", status);
        }

        if (response["artifactUpdate"] is JsonObject artifact)
        {
            return ToV03Update("artifact-update", artifact);
        }

        return ToV03Task(response);
    }

    private static JsonElement ConvertSendParameters(JsonElement parameters)
    {
        if (parameters.FindMember("message") is not { ValueKind: JsonValueKind.Object })
        {
            return parameters;
        }

        var json = JsonObject.Create(parameters)!;
        var message = json["message"]!.AsObject();
        message.Remove("kind");
        message["role"] = message["role"]?.ToString() == "agent" ? "ROLE_AGENT" : "ROLE_USER";
        if (message["parts"] is JsonArray parts)
        {
            message["parts"] = new JsonArray([.. parts.Select(part => part is JsonObject given ? ToV1Part(given) : part?.DeepClone())]);
        }

        if (json["configuration"] is JsonObject configuration)
        {
            if (configuration["pushNotificationConfig"] is JsonObject webhook)
            {
                configuration["pushNotificationConfig"] = A2aV03WebhookAdapter.ToV1Config(webhook);
            }

            configuration["returnImmediately"] = configuration["blocking"] is JsonValue blocking && blocking.GetValueKind() == JsonValueKind.False;
            configuration.Remove("blocking");
        }

        return JsonSerializer.SerializeToElement(json);
    }

    private static JsonObject ToV1Part(JsonObject part)
    {
        var v1 = (JsonObject)part.DeepClone();
        v1.Remove("kind");
        if (v1["file"] is JsonObject file)
        {
            v1.Remove("file");
            foreach (var (name, v03) in FileFields)
            {
                if (file[v03] is { } value)
                {
                    v1[name] = value.DeepClone();
                }
            }
        }

        return v1;
    }

    private static JsonObject ToV03Task(JsonObject task)
    {
        var v03 = (JsonObject)task.DeepClone();
        v03["kind"] = "task";
        v03["status"] = ToV03Status((JsonObject)v03["status"]!);
        if (v03["artifacts"] is JsonArray artifacts)
        {
            v03["artifacts"] = new JsonArray([.. artifacts.Select(a => WithV03Parts((JsonObject)a!))]);
        }

        if (v03["history"] is JsonArray history)
        {
            v03["history"] = new JsonArray([.. history.Select(m => ToV03Message((JsonObject)m!))]);
        }

        return v03;
    }

    private static JsonObject ToV03Update(string kind, JsonObject update)
    {
        var v03 = (JsonObject)update.DeepClone();
        v03["kind"] = kind;
        if (v03["status"] is JsonObject status)
        {
            v03["status"] = ToV03Status(status);
            v03["final"] = v03["status"]!["state"]!.ToString() is not ("working" or "submitted");
        }

        if (v03["artifact"] is JsonObject artifact)
        {
            v03["artifact"] = WithV03Parts(artifact);
        }

        return v03;
    }

    private static JsonObject ToV03Status(JsonObject status)
    {
        var v03 = (JsonObject)status.DeepClone();
        v03["state"] = v03["state"]!.ToString()[StatePrefix.Length..].ToLowerInvariant().Replace('_', '-');
        if (v03["message"] is JsonObject message)
        {
            v03["message"] = ToV03Message(message);
        }

        return v03;
    }

    private static JsonObject ToV03Message(JsonObject message)
    {
        var v03 = WithV03Parts(message);
        v03["kind"] = "message";
        v03["role"] = v03["role"]?.ToString() == "ROLE_AGENT" ? "agent" : "user";
        return v03;
    }

    private static JsonObject WithV03Parts(JsonObject given)
    {
        var v03 = (JsonObject)given.DeepClone();
        v03["parts"] = new JsonArray([.. (given["parts"] as JsonArray ?? []).OfType<JsonObject>().Select(ToV03Part)]);
        return v03;
    }

    private static JsonObject ToV03Part(JsonObject part)
    {
        var kind = "file";
        if (part["text"] is not null)
        {
            kind = "text";
        }
        else if (part.ContainsKey("data"))
        {
            kind = "data";
        }

        var v03 = new JsonObject { ["kind"] = kind };
        if (part["metadata"] is { } metadata)
        {
            v03["metadata"] = metadata.DeepClone();
        }

        v03[kind] = kind switch
        {
            "file" => ToV03File(part),
            // A2A 0.3 accepts only objects as data.
            "data" when part["data"] is not JsonObject => new JsonObject { ["data"] = part["data"]?.DeepClone() },
            _ => part[kind]?.DeepClone(),
        };
        return v03;
    }

    private static JsonObject ToV03File(JsonObject part)
    {
        var file = new JsonObject();
        foreach (var (v1, name) in FileFields)
        {
            if (part[v1] is { } value)
            {
                file[name] = value.DeepClone();
            }
        }

        return file;
    }
}
