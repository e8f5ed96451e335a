using System.Reflection;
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
        new(JsonSerializerDefaults.Web)
        {
            Encoder = ApiJson.Options.Encoder,
            NumberHandling = JsonNumberHandling.Strict,
            RespectRequiredConstructorParameters = true,
            TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { MakeNullableMembersOptional } },
            Converters = { new JsonStringEnumConverter(), new BigIntegerConverter() },
        };

    /// <summary>The options that describe optional members, and a <see cref="StoredFile"/>, whose converter hides its members.</summary>
    public static AIJsonSchemaCreateOptions SchemaOptions { get; } =
        new()
        {
            TransformSchemaNode = (context, schema) =>
                context.TypeInfo.Type == typeof(StoredFile) ? DescribeFile(context, schema) : MakeOptional(schema, ListOptionalMembers(context.TypeInfo.Type)),
        };

    // Only reading rejects a null, so that a handler's finished work is never discarded for one.
    private static JsonSerializerOptions ReadOptions { get; } = new(Options) { RespectNullableAnnotations = true };

    /// <summary>Returns whether a type is written as a JSON object of its properties.</summary>
    public static bool IsRecord(Type type) => Options.GetTypeInfo(type).Kind == JsonTypeInfoKind.Object;

    /// <summary>Reads a value. A string accepts any value, and data may arrive as JSON text, which is all that a model or a command line can send.</summary>
    /// <exception cref="JsonException">The value does not match the type. The message names the member, and repeats nothing of the value.</exception>
    public static object? Read(JsonElement value, Type type, string path = "$")
    {
        if (type == typeof(string))
        {
            return value.ValueKind is JsonValueKind.String or JsonValueKind.Null ? value.GetString() : value.GetRawText();
        }

        value = JsonBinding.Prepare(value, type, ReadOptions, path);
        try
        {
            return value.Deserialize(type, ReadOptions);
        }
        catch (JsonException) when (value.ValueKind == JsonValueKind.String && ParseText(value.GetString()!) is { } parsed)
        {
            // The peer checks access only for references in data, so text could name any file that this client may read.
            return StoredFileConverter.HasFile(parsed)
                ? throw new JsonException($"{path} is text that names a file, which only data can.")
                : Read(parsed, type, path);
        }
        catch (JsonException e)
        {
            throw new JsonException($"{path}{JsonMismatch.Describe(value, type, ReadOptions)}.", e);
        }
    }

    /// <summary>Reads a handler's input, or one of its parameters.</summary>
    /// <exception cref="HyperspaceException">The input is missing, is null or does not match the type, which is the caller's fault.</exception>
    public static object ReadInput(JsonElement input, Type type, string path = "$")
    {
        try
        {
            var value = input.ValueKind == JsonValueKind.Undefined ? throw new JsonException($"{path} is missing.") : Read(input, type, path);
            return value ?? throw new JsonException($"{path} is null.");
        }
        catch (JsonException e)
        {
            var remedy = $"Send {(path is "$" ? "input" : path)} that matches this JSON Schema: {Describe(type)}";
            throw new HyperspaceException($"Invalid input: {e.Message} {remedy}", code: null, e) { Mismatch = e.Message };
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

    /// <summary>Makes an object's schema reject a misspelled parameter, and accept the absence of the optional ones.</summary>
    public static JsonElement Close(JsonElement open, params IEnumerable<string> optional)
    {
        var schema = MakeOptional(JsonObject.Create(open)!, optional).AsObject();

        // The variants of a polymorphic type list their own properties.
        if (!schema.ContainsKey("anyOf"))
        {
            schema.TryAdd("additionalProperties", false);
        }

        return JsonSerializer.SerializeToElement(schema);
    }

    // A nullable member is optional, so that a type can gain one while input of its earlier version is waiting.
    private static void MakeNullableMembersOptional(JsonTypeInfo type)
    {
        foreach (var member in type.Properties)
        {
            var isExplicit = member.AttributeProvider?.IsDefined(typeof(JsonRequiredAttribute), inherit: true) == true;
            member.IsRequired &= isExplicit || !IsDeclaredNullable(member);
        }
    }

    // Without nullable annotations, the serializer calls every reference nullable, although its author chose nothing.
    private static bool IsDeclaredNullable(JsonPropertyInfo member)
    {
        var nullability = new NullabilityInfoContext();
        var declared = (member.AssociatedParameter?.AttributeProvider ?? member.AttributeProvider) switch
        {
            ParameterInfo parameter => nullability.Create(parameter),
            PropertyInfo property => nullability.Create(property),
            FieldInfo field => nullability.Create(field),
            _ => null,
        };
        return declared?.WriteState == NullabilityState.Nullable;
    }

    private static IEnumerable<string> ListOptionalMembers(Type type) =>
        Options.GetTypeInfo(Nullable.GetUnderlyingType(type) ?? type).Properties.Where(member => !member.IsRequired).Select(member => member.Name);

    // The schema generator requires every parameter that has no default value.
    private static JsonNode MakeOptional(JsonNode schema, IEnumerable<string> names)
    {
        if (schema is JsonObject members && members["required"] is JsonArray required)
        {
            required.RemoveAll(name => names.Contains((string)name!));
        }

        return schema;
    }

    private static JsonElement? ParseText(string text)
    {
        try
        {
            return JsonElement.Parse(text);
        }
        catch (JsonException)
        {
            return null;
        }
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
