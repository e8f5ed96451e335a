using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// JSON Schemas that every client's model takes: some refuse union types, and alternatives at the top. What is left out only tells a model less; the
/// provider checks the arguments by its own schema.
/// </summary>
internal static class PlainSchema
{
    private static readonly string[] Alternatives = ["anyOf", "oneOf", "allOf"];

    /// <summary>The schema of an object, without what clients refuse.</summary>
    public static JsonObject Of(JsonElement? schema)
    {
        var plain = schema is { ValueKind: JsonValueKind.Object } given ? JsonObject.Create(given)!.DeepClone().AsObject() : [];
        foreach (var name in Alternatives)
        {
            plain.Remove(name);
        }

        plain["type"] = "object";
        if (plain["properties"] is not JsonObject properties)
        {
            plain["properties"] = properties = [];
        }

        // "Anything" may be written as true, for which a client refuses the whole list of tools.
        foreach (var name in properties.Where(property => property.Value is not JsonObject).Select(property => property.Key).ToList())
        {
            properties[name] = new JsonObject();
        }

        Simplify(plain);
        return plain;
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
            // What may also be null may be left out.
            if (schema["type"] is JsonArray types)
            {
                schema["type"] = types.Select(t => t?.ToString()).FirstOrDefault(t => t != "null") ?? "string";
            }

            foreach (var (_, member) in schema.ToList())
            {
                Simplify(member);
            }
        }
    }
}
