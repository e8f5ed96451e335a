using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>
/// Converts a URL's query string to tool parameters. Values become numbers, booleans or arrays where the tool's schema requires them. A value that cannot be
/// converted stays a string, so that schema validation reports a clear error.
/// </summary>
internal static class QueryParameters
{
    private const int MaxDepth = 16;

    /// <summary>Converts query parameters to a JSON object. If a single-valued parameter is repeated, the last value wins.</summary>
    /// <param name="schema">The tool's schema, or null to keep all values as strings.</param>
    /// <param name="query">The query's names and values.</param>
    public static string ToJson(JsonSchema? schema, IEnumerable<KeyValuePair<string, IReadOnlyList<string>>> query)
    {
        var parameters = new JsonObject();
        foreach (var (name, values) in query)
        {
            var propertySchemas = schema is null ? [] : GetPropertySchemas(schema, schema.Root, name, 0).ToList();
            var types = CollectTypes(schema, propertySchemas);
            if (types.Contains("array") && !(types.Contains("string") && values.Count == 1))
            {
                parameters[name] = new JsonArray([
                    .. values.Select(value => ConvertValue(value, CollectTypes(schema, propertySchemas.SelectMany(w => GetItemSchemas(schema!, w, 0))))),
                ]);
            }
            else
            {
                parameters[name] = ConvertValue(values.Count > 0 ? values[^1] : "", types);
            }
        }

        return parameters.ToJsonString();
    }

    private static JsonNode ConvertValue(string text, HashSet<string> types)
    {
        if (types.Contains("string"))
        {
            return text;
        }

        if (types.Contains("boolean") && text is "true" or "false")
        {
            return text == "true";
        }

        if ((types.Contains("number") || types.Contains("integer")) && ParseNumber(text) is { } number)
        {
            return number;
        }

        return text;
    }

    private static JsonNode? ParseNumber(string text)
    {
        try
        {
            return text is ['-' or (>= '0' and <= '9'), ..] ? StrictJson.ParseNode(text) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static HashSet<string> CollectTypes(JsonSchema? schema, IEnumerable<JsonElement> nodes) =>
        [.. nodes.SelectMany(node => GetTypes(schema!, node, 0))];

    private static IEnumerable<string> GetTypes(JsonSchema schema, JsonElement node, int depth)
    {
        if (node.ValueKind != JsonValueKind.Object)
        {
            return [];
        }

        if (node.TryGetProperty("type", out var type))
        {
            return type.ValueKind == JsonValueKind.Array ? type.EnumerateArray().Select(t => t.GetString()!) : [type.GetString()!];
        }

        var values = (node.TryGetProperty("enum", out var enumValues) ? enumValues.EnumerateArray() : []).Concat(
            node.TryGetProperty("const", out var constValue) ? [constValue] : []
        );
        return values.Select(GetTypeName).Concat(GetSubschemas(schema, node, depth).SelectMany(part => GetTypes(schema, part, depth + 1)));
    }

    private static string GetTypeName(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Number => "number",
            JsonValueKind.True or JsonValueKind.False => "boolean",
            JsonValueKind.Array => "array",
            JsonValueKind.Object => "object",
            JsonValueKind.Null => "null",
            _ => "string",
        };

    /// <summary>Returns the schemas that apply to a property, including those reached through references and combinators.</summary>
    private static IEnumerable<JsonElement> GetPropertySchemas(JsonSchema schema, JsonElement node, string name, int depth)
    {
        if (node.ValueKind != JsonValueKind.Object)
        {
            return [];
        }

        IEnumerable<JsonElement> direct =
            node.TryGetProperty("properties", out var properties) && properties.TryGetProperty(name, out var member) ? [member] : [];
        return direct.Concat(GetSubschemas(schema, node, depth).SelectMany(part => GetPropertySchemas(schema, part, name, depth + 1)));
    }

    private static IEnumerable<JsonElement> GetItemSchemas(JsonSchema schema, JsonElement node, int depth)
    {
        if (node.ValueKind != JsonValueKind.Object)
        {
            return [];
        }

        IEnumerable<JsonElement> direct = node.TryGetProperty("items", out var items) ? [items] : [];
        return direct.Concat(GetSubschemas(schema, node, depth).SelectMany(part => GetItemSchemas(schema, part, depth + 1)));
    }

    private static IEnumerable<JsonElement> GetSubschemas(JsonSchema schema, JsonElement node, int depth)
    {
        if (depth >= MaxDepth)
        {
            yield break;
        }

        if (node.TryGetProperty("$ref", out var reference) && schema.References.TryGetValue(reference.GetString()!, out var target))
        {
            yield return target;
        }

        foreach (var keyword in (string[])["allOf", "anyOf", "oneOf"])
        {
            foreach (var part in node.TryGetProperty(keyword, out var parts) ? parts.EnumerateArray() : [])
            {
                yield return part;
            }
        }
    }
}
