using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>
/// Canonicalizes JSON schemas by sorting object properties and unordered lists, so that equivalent schemas compare equal. Servers that store schemas in hash
/// maps emit a different order after each restart.
/// </summary>
internal static class CanonicalSchema
{
    private static readonly string[] Sets = ["required", "enum", "type", "allOf", "anyOf", "oneOf"];
    private static readonly string[] NamedByAuthors =
    [
        "properties",
        "patternProperties",
        "$defs",
        "definitions",
        "dependentSchemas",
        "dependentRequired",
        "dependencies",
    ];

    private static readonly string[] Data = ["const", "default", "examples"];

    /// <summary>Returns the canonical form of a schema, or null if the JSON is invalid, has duplicate properties or is nested too deeply.</summary>
    public static JsonNode? Of(string schema)
    {
        try
        {
            return OfSchema(StrictJson.ParseNode(schema, new JsonDocumentOptions { AllowDuplicateProperties = false }));
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns the canonical form of a schema as JSON text. Input that cannot be parsed is returned unchanged.</summary>
    public static string TextOf(string schema) => Of(schema)?.ToJsonString() ?? schema;

    private static JsonNode? OfSchema(JsonNode? node) =>
        node switch
        {
            JsonObject members => Sorted(members, (name, value) => value switch
                {
                    _ when Data.Contains(name) => OfData(value),
                    JsonArray items when Sets.Contains(name) => Sorted(items, name == "enum" ? OfData : OfSchema),
                    JsonObject named when NamedByAuthors.Contains(name) => Sorted(named, (_, each) =>
                        each is JsonArray names ? Sorted(names, OfData) : OfSchema(each)
                    ),
                    _ => OfSchema(value),
                }),
            JsonArray items => new JsonArray([.. items.Select(OfSchema)]),
            _ => node?.DeepClone(),
        };

    private static JsonNode? OfData(JsonNode? node) =>
        node switch
        {
            JsonObject members => Sorted(members, (_, value) => OfData(value)),
            JsonArray items => new JsonArray([.. items.Select(OfData)]),
            _ => node?.DeepClone(),
        };

    private static JsonObject Sorted(JsonObject members, Func<string, JsonNode?, JsonNode?> of) =>
        new(members.OrderBy(m => m.Key, StringComparer.Ordinal).Select(m => KeyValuePair.Create(m.Key, of(m.Key, m.Value))));

    private static JsonArray Sorted(JsonArray items, Func<JsonNode?, JsonNode?> of) =>
        new([.. items.Select(of).OrderBy(i => i?.ToJsonString() ?? "null", StringComparer.Ordinal)]);
}
