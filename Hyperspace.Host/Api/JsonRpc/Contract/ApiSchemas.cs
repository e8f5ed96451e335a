using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.JsonRpc.Contract;

/// <summary>Generates JSON Schema (2020-12) for the API's types. Each record is defined once, under <c>components</c>.</summary>
internal static class ApiSchemas
{
    /// <summary>Returns the records that are reachable from the given types, sorted by name.</summary>
    public static IReadOnlyList<ApiRecord> RecordsIn(IEnumerable<Type> types)
    {
        var found = new Dictionary<string, ApiRecord>(StringComparer.Ordinal);
        foreach (var type in types)
        {
            Add(type);
        }

        return [.. found.Values.OrderBy(r => r.Name, StringComparer.Ordinal)];

        void Add(Type type)
        {
            foreach (var inner in type.IsGenericType ? type.GetGenericArguments() : [])
            {
                Add(inner);
            }

            if (ApiRecord.Is(type) && found.TryAdd(type.Name, ApiRecord.Of(type)))
            {
                foreach (var member in ApiRecord.Of(type).Members)
                {
                    Add(member.Type);
                }
            }
        }
    }

    /// <summary>Creates the schema definition of a record.</summary>
    /// <param name="record">The record.</param>
    /// <param name="isTaken">Whether the record is used in requests rather than results.</param>
    public static JsonObject Of(ApiRecord record, bool isTaken) =>
        new()
        {
            ["type"] = "object",
            ["description"] = record.Summary,
            ["properties"] = new JsonObject(record.Members.Select(m => KeyValuePair.Create(m.Name, (JsonNode?)Of(m, isTaken)))),
            ["required"] = new JsonArray([.. record.Members.Where(m => m.IsRequired).Select(m => (JsonNode?)m.Name)]),
        };

    /// <summary>Creates the schema of a member, including its constraints and default value.</summary>
    /// <param name="member">The member.</param>
    /// <param name="isTaken">Whether the member is used in requests, which can pass amounts as strings.</param>
    public static JsonObject Of(ApiMember member, bool isTaken)
    {
        var schema = isTaken && member.Type == typeof(decimal) ? new JsonObject { ["type"] = new JsonArray("number", "string") } : Of(member.Type);
        if (member.IsObject)
        {
            schema["type"] = "object";
        }

        Add("minLength", member.MinLength == 0 ? null : member.MinLength);
        Add(
            member.Type == typeof(string) ? "maxLength"
                : schema["type"]?.ToString() == "array" ? "maxItems"
                : "maxProperties",
            member.Type == typeof(JsonElement) || member.Type == typeof(byte[]) ? null : member.MaxLength
        );
        Add("pattern", member.Pattern?.Pattern);
        Add("minimum", member.Range?.Minimum);
        Add("maximum", member.Range?.Maximum);
        Add("enum", member.Allowed);
        Add("default", member.Default);
        if (!isTaken && member.IsNullable && !member.IsLeftOut && schema.Count > 0)
        {
            schema = new JsonObject { ["anyOf"] = new JsonArray(schema, Typed("null")) };
        }

        schema["description"] = member.Description;
        return schema;

        void Add(string name, object? value)
        {
            if (value is not null)
            {
                schema[name] = JsonSerializer.SerializeToNode(value, ApiJson.Options);
            }
        }
    }

    /// <summary>Creates the schema of a type. For a record, the schema is a reference to its definition.</summary>
    public static JsonObject Of(Type type) =>
        type switch
        {
            _ when type == typeof(string) => Typed("string"),
            _ when type == typeof(DateTimeOffset) => new JsonObject { ["type"] = "string", ["format"] = "date-time" },
            _ when type == typeof(byte[]) => new JsonObject { ["type"] = "string", ["contentEncoding"] = "base64" },
            _ when type == typeof(bool) => Typed("boolean"),
            _ when type == typeof(int) || type == typeof(long) || type == typeof(ulong) => Typed("integer"),
            _ when type == typeof(double) || type == typeof(decimal) => Typed("number"),
            _ when type == typeof(ExactNumber) => new JsonObject { ["type"] = new JsonArray("number", "string") },
            _ when type == typeof(JsonElement) => [],
            _ when ApiRecord.Is(type) => new JsonObject { ["$ref"] = "#/components/schemas/" + type.Name },
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(IReadOnlyList<>) => new JsonObject
            {
                ["type"] = "array",
                ["items"] = Of(type.GetGenericArguments()[0]),
            },
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(IReadOnlyDictionary<,>) => new JsonObject
            {
                ["type"] = "object",
                ["additionalProperties"] = Of(type.GetGenericArguments()[1]),
            },
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(Either<,>) => new JsonObject
            {
                ["oneOf"] = new JsonArray([.. type.GetGenericArguments().Select(t => (JsonNode?)Of(t))]),
            },
            _ => throw new NotSupportedException($"No JSON Schema mapping exists for type {type.Name}. Add one to ApiSchemas."),
        };

    private static JsonObject Typed(string name) => new() { ["type"] = name };
}
