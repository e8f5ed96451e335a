using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>
/// Normalizes and validates the parameters of A2A calls. Descriptive fields, such as <c>referenceTaskIds</c>, and unknown fields are
/// ignored, as the specification recommends (section 5.7). Unknown fields in <c>configuration</c> are rejected, because each of them requests a behavior.
/// </summary>
internal static class A2aParameters
{
    private static readonly string[] ConfigurationFields =
    [
        "acceptedOutputModes",
        "historyLength",
        "returnImmediately",
        "taskPushNotificationConfig",
        "pushNotificationConfig",
    ];

    /// <summary>Returns the parameters with camel-case names. ProtoJSON also permits the original field names, such as <c>context_id</c>.</summary>
    /// <exception cref="A2aException">The parameters name a tenant, or give a field under both of its names.</exception>
    public static JsonElement Normalize(JsonElement parameters)
    {
        if (parameters.FindString("tenant") is { Length: > 0 })
        {
            throw Unsupported("'tenant' is not supported. To select an agent, use its URL, /a2a/PEER/NAME.");
        }

        return parameters.ValueKind == JsonValueKind.Object ? JsonSerializer.SerializeToElement(ToCamelCase(parameters)) : parameters;
    }

    /// <summary>Validates the options of a SendMessage call.</summary>
    /// <param name="parameters">The call's parameters.</param>
    /// <exception cref="A2aException">An option is invalid or unsupported.</exception>
    public static void ValidateSend(JsonElement parameters)
    {
        var message = parameters.FindMember("message") ?? default;
        var configuration = parameters.FindMember("configuration") ?? default;
        if (message.FindString("role") is not (null or "ROLE_USER" or "user"))
        {
            throw new A2aException(A2aError.InvalidParams, "Invalid 'message.role': a client's message must have the role ROLE_USER.");
        }

        if (configuration.ValueKind == JsonValueKind.Object)
        {
            ValidateConfiguration(configuration);
        }
    }

    /// <summary>Reads the maximum number of history messages to return, or null if there is no limit.</summary>
    /// <exception cref="A2aException">The value is not a non-negative integer.</exception>
    public static int? ReadHistoryLength(JsonElement parameters)
    {
        var length = A2aTaskService.ReadInteger(parameters, "historyLength");
        if (length < 0)
        {
            throw new A2aException(A2aError.InvalidParams, "'historyLength' must not be negative.");
        }

        return length;
    }

    /// <summary>Reads an optional Boolean parameter. Also accepts a string, because URL query values are strings.</summary>
    /// <exception cref="A2aException">The value is not a Boolean.</exception>
    public static bool ReadBoolean(JsonElement parameters, string name)
    {
        var given = parameters.FindMember(name);
        if (given is null or { ValueKind: JsonValueKind.Null })
        {
            return false;
        }

        if (!bool.TryParse(given.Value.ToString(), out var value))
        {
            throw new A2aException(A2aError.InvalidParams, $"'{name}' must be true or false.");
        }

        return value;
    }

    /// <summary>Reads an optional timestamp.</summary>
    /// <exception cref="A2aException">The value is not a timestamp.</exception>
    public static DateTimeOffset? ReadTimestamp(JsonElement parameters, string name)
    {
        if (string.IsNullOrEmpty(parameters.FindMember(name)?.ToString()))
        {
            return null;
        }

        return parameters.FindTimestamp(name) ?? throw new A2aException(A2aError.InvalidParams, $"'{name}' must be a time such as 2026-01-31T12:00:00Z.");
    }

    private static void ValidateConfiguration(JsonElement configuration)
    {
        if (configuration.EnumerateObject().Select(p => p.Name).Except(ConfigurationFields).FirstOrDefault() is { } unknown)
        {
            throw Unsupported($"'configuration.{unknown}' is not supported. Supported fields: {string.Join(", ", ConfigurationFields[..^1])}.");
        }

        _ = ReadHistoryLength(configuration);
        _ = ReadBoolean(configuration, "returnImmediately");
        var modes = configuration.FindMember("acceptedOutputModes").EnumerateItems().ToList();
        if (modes.Count > 0 && !modes.Exists(IsTextOrJson))
        {
            throw new A2aException(
                A2aError.ContentTypeNotSupported,
                "'configuration.acceptedOutputModes' must include text/plain or application/json, because this peer does not convert results."
            );
        }
    }

    private static bool IsTextOrJson(JsonElement mode) =>
        mode.ToString().ToLower(CultureInfo.InvariantCulture).Split('/', ';') is ["text" or "*" or "json" or "data", ..] or [_, "json" or "*", ..];

    // The names inside data and metadata belong to the client.
    private static JsonNode? ToCamelCase(JsonElement value)
    {
        if (value.ValueKind != JsonValueKind.Object)
        {
            return value.ValueKind == JsonValueKind.Array
                ? new JsonArray([.. value.EnumerateArray().Select(ToCamelCase)])
                : JsonSerializer.SerializeToNode(value);
        }

        var json = new JsonObject();
        foreach (var field in value.EnumerateObject())
        {
            var words = field.Name.Split('_');
            var name = words[0] + string.Concat(words.Skip(1).Select(Capitalize));
            var converted = name is "data" or "metadata" ? JsonSerializer.SerializeToNode(field.Value) : ToCamelCase(field.Value);
            if (!json.TryAdd(name, converted))
            {
                throw new A2aException(A2aError.InvalidParams, $"The field '{name}' is given twice. Remove one of its spellings.");
            }
        }

        return json;
    }

    private static string Capitalize(string word) => word.Length == 0 ? word : char.ToUpperInvariant(word[0]) + word[1..];

    private static A2aException Unsupported(string message) => new(A2aError.UnsupportedOperation, message);
}
