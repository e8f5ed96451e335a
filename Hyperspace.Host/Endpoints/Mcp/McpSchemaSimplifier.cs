using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Simplifies JSON Schemas so that every MCP client accepts them. Some clients reject union types and top-level <c>anyOf</c>, <c>oneOf</c> or <c>allOf</c>.
/// Removing these constructs gives the model less information but is safe, because the tool's provider still validates arguments against the original schema.
/// </summary>
internal static class McpSchemaSimplifier
{
    private static readonly string[] CompositionKeywords = ["anyOf", "oneOf", "allOf"];
    private static readonly string[] LiteralKeywords = ["default", "const", "enum", "examples"];
    private static readonly string[] SchemaMapKeywords = ["properties", "patternProperties", "dependentSchemas", "$defs", "definitions"];

    /// <summary>Returns an object schema without the constructs that clients reject.</summary>
    public static JsonObject ToCompatibleSchema(JsonElement? schema)
    {
        var simplified = schema is { ValueKind: JsonValueKind.Object } original ? JsonObject.Create(original)!.DeepClone().AsObject() : [];
        foreach (var name in CompositionKeywords)
        {
            simplified.Remove(name);
        }

        simplified["type"] = "object";
        KeepOpen(simplified);
        if (simplified["properties"] is not JsonObject properties)
        {
            properties = [];
            simplified["properties"] = properties;
        }

        // JSON Schema allows true as "any value", but a client rejects the whole tool list if a property uses it.
        foreach (var name in properties.Where(property => property.Value is not JsonObject).Select(property => property.Key).ToList())
        {
            properties[name] = new JsonObject();
        }

        Simplify(simplified);
        return simplified;
    }

    /// <summary>
    /// Returns the name for an argument that this server adds to a tool. The name is prefixed if it conflicts with one of the tool's own arguments.
    /// </summary>
    public static string ChooseArgumentName(JsonElement? schema, string name) =>
        schema is { } declared && Declares(declared, name) ? ChooseArgumentName(schema, $"hyperspace_{name}") : name;

    private static bool Declares(JsonElement schema, string name) =>
        schema.ValueKind == JsonValueKind.Object && schema.EnumerateObject().Any(keyword => KeywordDeclares(keyword, name));

    private static bool KeywordDeclares(JsonProperty keyword, string name) =>
        keyword.Value.ValueKind switch
        {
            JsonValueKind.Object => keyword.NameEquals("properties") && keyword.Value.TryGetProperty(name, out _),
            JsonValueKind.Array => CompositionKeywords.Contains(keyword.Name) && keyword.Value.EnumerateArray().Any(branch => Declares(branch, name)),
            _ => false,
        };

    // In strict mode, OpenAI Agents closes every object that does not declare this default. An object without properties could then only be empty.
    private static void KeepOpen(JsonObject schema)
    {
        if (schema["type"]?.ToString() == "object" && !schema.ContainsKey("properties"))
        {
            schema.TryAdd("additionalProperties", true);
        }
    }

    private static void Simplify(JsonNode? node)
    {
        if (node is JsonArray items)
        {
            foreach (var item in items)
            {
                Simplify(item);
            }
        }
        else if (node is JsonObject schema)
        {
            // Drop null from a union type. The model can omit the property instead.
            if (schema["type"] is JsonArray types)
            {
                schema["type"] = types.Select(t => t?.ToString()).FirstOrDefault(t => t != "null") ?? "string";
            }

            KeepOpen(schema);
            foreach (var (keyword, member) in schema.ToList())
            {
                // The keys of a map are names, so a property named "default" is still a schema.
                if (SchemaMapKeywords.Contains(keyword) && member is JsonObject map)
                {
                    foreach (var (_, named) in map)
                    {
                        Simplify(named);
                    }
                }
                else if (!LiteralKeywords.Contains(keyword))
                {
                    Simplify(member);
                }
            }
        }
    }
}
