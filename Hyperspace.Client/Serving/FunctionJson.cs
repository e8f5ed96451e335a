using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Serving;

/// <summary>Converts the parameters and results of offered functions and actors.</summary>
internal static class FunctionJson
{
    public static JsonSerializerOptions Options { get; } =
        new(ApiJson.Options)
        {
            NumberHandling = JsonNumberHandling.Strict,
            RespectRequiredConstructorParameters = true,
            TypeInfoResolver = new DefaultJsonTypeInfoResolver(),
            Converters = { new JsonStringEnumConverter() },
        };

    /// <summary>The options that describe a <see cref="StoredFile"/>, whose converter hides its members.</summary>
    public static AIJsonSchemaCreateOptions SchemaOptions { get; } =
        new() { TransformSchemaNode = (context, schema) => context.TypeInfo.Type == typeof(StoredFile) ? DescribeFile(context, schema) : schema };

    /// <summary>Returns whether a type is written as a JSON object of its properties.</summary>
    public static bool IsRecord(Type type) => Options.GetTypeInfo(type).Kind == JsonTypeInfoKind.Object;

    /// <summary>Reads a value. A string accepts any value, and data may arrive as JSON text, which is all that a model or a command line can send.</summary>
    /// <exception cref="JsonException">The value does not match the type.</exception>
    public static object? Read(JsonElement value, Type type)
    {
        if (type == typeof(string))
        {
            return value.ValueKind == JsonValueKind.String ? value.GetString() : value.GetRawText();
        }

        try
        {
            return value.Deserialize(type, Options);
        }
        catch (JsonException) when (value.ValueKind == JsonValueKind.String)
        {
            // The peer checks access only for references in data, so text could name any file that this client may read.
            var parsed = JsonSerializer.Deserialize<JsonElement>(value.GetString()!);
            return StoredFileConverter.HasFile(parsed)
                ? throw new JsonException("Text cannot name a file. Send it as data.")
                : parsed.Deserialize(type, Options);
        }
    }

    /// <summary>Reads a handler's input.</summary>
    /// <exception cref="HyperspaceException">The input does not match the type, which is the caller's fault.</exception>
    public static object ReadInput(JsonElement input, Type type)
    {
        try
        {
            return Read(input, type) ?? throw new JsonException("The input is null.");
        }
        catch (JsonException e)
        {
            throw new HyperspaceException($"Invalid input at {e.Path ?? "$"}. Send a value of this JSON Schema: {Describe(type)}", code: null, e);
        }
    }

    /// <summary>Returns the schema of a tool whose parameters are a type's properties.</summary>
    /// <exception cref="ArgumentException">The type is not written as a JSON object.</exception>
    public static JsonElement CreateSchema(Type message) =>
        Options.GetTypeInfo(message).Kind is JsonTypeInfoKind.Object or JsonTypeInfoKind.Dictionary
            ? Close(Describe(message))
            : throw new ArgumentException(
                $"{message.Name} is not written as a JSON object. Use a record whose properties are the parameters.",
                nameof(message)
            );

    /// <summary>Makes an object's schema reject a misspelled parameter.</summary>
    public static JsonElement Close(JsonElement open)
    {
        var schema = JsonObject.Create(open)!;

        // The variants of a polymorphic type list their own properties.
        if (!schema.ContainsKey("anyOf"))
        {
            schema.TryAdd("additionalProperties", false);
        }

        return JsonSerializer.SerializeToElement(schema);
    }

    private static JsonElement Describe(Type type) => AIJsonUtilities.CreateJsonSchema(type, serializerOptions: Options, inferenceOptions: SchemaOptions);

    private static JsonObject DescribeFile(AIJsonSchemaCreateContext context, JsonNode generated)
    {
        var schema = JsonNode.Parse(StoredFileConverter.Schema)!.AsObject();
        foreach (var (name, value) in generated as JsonObject ?? [])
        {
            schema.TryAdd(name, value?.DeepClone());
        }

        // The context does not tell whether a function's parameter is nullable.
        if (context.PropertyInfo is not { IsSetNullable: false })
        {
            schema["type"] = new JsonArray("object", "null");
        }

        return schema;
    }

    /// <summary>Returns a result that consists of embedded files as MCP content blocks, or null for any other result.</summary>
    public static JsonArray? ToBlocks(object? result) =>
        result switch
        {
            byte[] data => new JsonArray(new ResultFile(data).ToBlock()),
            ResultFile file => new JsonArray(file.ToBlock()),
            IEnumerable<ResultFile> files => new JsonArray([.. files.Select(file => file.ToBlock())]),
            _ => null,
        };
}
