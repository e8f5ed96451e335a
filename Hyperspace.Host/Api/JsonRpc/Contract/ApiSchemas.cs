using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.JsonRpc.Contract;

/// <summary>Generates JSON Schema (2020-12) for the API's types. Each record is defined once, under <c>components</c>.</summary>
internal static class ApiSchemas
{
    /// <summary>Returns all API record types that the given types use, directly or indirectly, sorted by name.</summary>
    public static IReadOnlyList<ApiRecord> CollectRecords(IEnumerable<Type> types)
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

            if (ApiRecord.IsRecordType(type) && found.TryAdd(type.Name, ApiRecord.For(type)))
            {
                foreach (var member in ApiRecord.For(type).Members)
                {
                    Add(member.Type);
                }
            }
        }
    }

    /// <summary>Creates the schema definition of a record.</summary>
    /// <param name="record">The record.</param>
    /// <param name="isRequest">Whether the record is used in requests rather than results.</param>
    public static JsonObject CreateSchema(ApiRecord record, bool isRequest) =>
        new()
        {
            ["type"] = "object",
            ["description"] = record.Summary,
            ["properties"] = new JsonObject(record.Members.Select(m => KeyValuePair.Create(m.Name, (JsonNode?)CreateSchema(m, isRequest)))),
            ["required"] = new JsonArray([.. record.Members.Where(m => m.IsRequired).Select(m => (JsonNode?)m.Name)]),
        };

    /// <summary>Creates the schema of a member, including its constraints and default value.</summary>
    /// <param name="member">The member.</param>
    /// <param name="isRequest">Whether the member is used in requests, which can pass amounts as strings.</param>
    public static JsonObject CreateSchema(ApiMember member, bool isRequest)
    {
        var schema = isRequest && member.Type == typeof(decimal) ? CreateAmountSchema() : CreateSchema(member.Type);
        if (member.Type == typeof(BudgetTerms))
        {
            schema = new JsonObject { ["anyOf"] = new JsonArray(CreateAmountSchema(), schema) };
        }

        if (member.IsObject)
        {
            schema["type"] = "object";
        }

        AddConstraints(schema, member);
        if (!isRequest && member.IsNullable && !member.IsOmittedWhenNull && schema.Count > 0)
        {
            schema = new JsonObject { ["anyOf"] = new JsonArray(schema, CreateTypeSchema("null")) };
        }

        schema["description"] = member.Description;
        return schema;
    }

    private static void AddConstraints(JsonObject schema, ApiMember member)
    {
        Add("minLength", member.MinLength == 0 ? null : member.MinLength);
        if (member.Type == typeof(string))
        {
            Add("maxLength", member.MaxLength);
        }
        else if (member.Type != typeof(JsonElement) && member.Type != typeof(byte[]))
        {
            var maxCountKeyword = schema["type"]?.ToString() == "array" ? "maxItems" : "maxProperties";
            Add(maxCountKeyword, member.MaxLength);
        }

        Add("pattern", member.Pattern?.Pattern);
        Add("minimum", member.Range?.Minimum);
        Add("maximum", member.Range?.Maximum);
        Add("enum", member.AllowedValues);
        Add("default", member.Default);

        void Add(string name, object? value)
        {
            if (value is not null)
            {
                schema[name] = JsonSerializer.SerializeToNode(value, ApiJson.Options);
            }
        }
    }

    /// <summary>Creates the schema of a type. For a record, the schema is a reference to its definition.</summary>
    public static JsonObject CreateSchema(Type type) =>
        type switch
        {
            _ when type == typeof(string) => CreateTypeSchema("string"),
            _ when type == typeof(DateTimeOffset) => new JsonObject { ["type"] = "string", ["format"] = "date-time" },
            _ when type == typeof(byte[]) => new JsonObject { ["type"] = "string", ["contentEncoding"] = "base64" },
            _ when type == typeof(bool) => CreateTypeSchema("boolean"),
            _ when type == typeof(int) || type == typeof(long) || type == typeof(ulong) => CreateTypeSchema("integer"),
            _ when type == typeof(double) || type == typeof(decimal) => CreateTypeSchema("number"),
            _ when type == typeof(ExactNumber) => CreateAmountSchema(),
            _ when type == typeof(JsonElement) => [],
            _ when ApiRecord.IsRecordType(type) => new JsonObject { ["$ref"] = "#/components/schemas/" + type.Name },
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(IReadOnlyList<>) => new JsonObject
            {
                ["type"] = "array",
                ["items"] = CreateSchema(type.GetGenericArguments()[0]),
            },
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(IReadOnlyDictionary<,>) => new JsonObject
            {
                ["type"] = "object",
                ["additionalProperties"] = CreateSchema(type.GetGenericArguments()[1]),
            },
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(Either<,>) => new JsonObject
            {
                ["oneOf"] = new JsonArray([.. type.GetGenericArguments().Select(t => (JsonNode?)CreateSchema(t))]),
            },
            _ => throw new NotSupportedException($"No JSON Schema mapping exists for type {type.Name}. Add one to ApiSchemas."),
        };

    private static JsonObject CreateTypeSchema(string name) => new() { ["type"] = name };

    private static JsonObject CreateAmountSchema() => new() { ["type"] = new JsonArray("number", "string") };
}
