using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Schema;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Hyperspace.Client;

/// <summary>Converts the parameters and results of offered functions and actors.</summary>
internal static class FunctionJson
{
    /// <summary>The caller's text for an exception that is not a <see cref="HyperspaceException"/>, whose own message can contain secrets.</summary>
    private const string UnexpectedError = "The function failed with an unexpected error.";
    private const int MaxErrorLength = 2_048;

    public static JsonSerializerOptions Options { get; } =
        new(ApiJson.Options) { NumberHandling = JsonNumberHandling.Strict, TypeInfoResolver = new DefaultJsonTypeInfoResolver() };

    /// <summary>Returns the JSON Schema of one value.</summary>
    public static JsonNode Describe(Type type) => Options.GetJsonSchemaAsNode(type, new() { TreatNullObliviousAsNonNullable = true });

    /// <summary>Returns the schema of a tool whose parameters are a type's properties.</summary>
    /// <exception cref="ArgumentException">The type is not written as a JSON object.</exception>
    public static JsonElement CreateSchema(Type message)
    {
        if (Describe(message) is not JsonObject schema || schema["type"]?.ToString() != "object")
        {
            throw new ArgumentException($"{message.Name} is not written as a JSON object. Use a record whose properties are the parameters.", nameof(message));
        }

        // The variants of a polymorphic type list their own properties.
        if (!schema.ContainsKey("anyOf"))
        {
            schema.TryAdd("additionalProperties", false);
        }

        return JsonSerializer.SerializeToElement(schema);
    }

    /// <summary>Returns the response for a call's result.</summary>
    public static Api.ToolRespond ToResponse(string callId, object? result)
    {
        var blocks = ToBlocks(result)?.Deserialize<JsonElement[]>();
        return new(callId, JsonSerializer.SerializeToElement(blocks is null ? result ?? "" : "", Options), Blocks: blocks);
    }

    /// <summary>Returns the response for a failed call.</summary>
    public static Api.ToolRespond ToFailure(string callId, Exception? error) =>
        error is HyperspaceException
            ? new(callId, Error: error.Message[..Math.Min(error.Message.Length, MaxErrorLength)], Rejected: true)
            : new(callId, Error: UnexpectedError, Exception: error is null ? null : Api.HandlerFault.From(error));

    /// <summary>Returns a result that consists of files as MCP content blocks, or null for any other result.</summary>
    private static JsonArray? ToBlocks(object? result) =>
        result switch
        {
            byte[] data => new JsonArray(new ResultFile(data).ToBlock()),
            ResultFile file => new JsonArray(file.ToBlock()),
            IEnumerable<ResultFile> files => new JsonArray([.. files.Select(file => file.ToBlock())]),
            _ => null,
        };
}
