using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>
/// Canonicalizes JSON schemas, so that equivalent schemas compare equal. Object properties are sorted, as are lists whose order has no meaning. Sorting is
/// needed because some servers emit the same schema in a different order after each restart.
/// </summary>
internal static class CanonicalSchema
{
    private static readonly string[] UnorderedKeywords = ["required", "enum", "type", "allOf", "anyOf", "oneOf"];
    private static readonly string[] NameMapKeywords =
    [
        "properties",
        "patternProperties",
        "$defs",
        "definitions",
        "dependentSchemas",
        "dependentRequired",
        "dependencies",
    ];

    private static readonly string[] DataKeywords = ["const", "default", "examples"];

    /// <summary>Returns the canonical form of a schema, or null if the JSON is invalid, has duplicate properties or is nested too deeply.</summary>
    public static JsonNode? Canonicalize(string schema)
    {
        try
        {
            return CanonicalizeSchema(StrictJson.ParseNode(schema, new JsonDocumentOptions { AllowDuplicateProperties = false }));
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns the canonical form of a schema as JSON text. Input that cannot be parsed is returned unchanged.</summary>
    public static string ToCanonicalString(string schema) => Canonicalize(schema)?.ToJsonString() ?? schema;

    private static JsonNode? CanonicalizeSchema(JsonNode? node) =>
        node switch
        {
            JsonObject members => Sorted(members, (name, value) => value switch
                {
                    _ when DataKeywords.Contains(name) => CanonicalizeData(value),
                    JsonArray items when UnorderedKeywords.Contains(name) => Sorted(items, name == "enum" ? CanonicalizeData : CanonicalizeSchema),
                    JsonObject named when NameMapKeywords.Contains(name) => Sorted(named, (_, each) =>
                        each is JsonArray names ? Sorted(names, CanonicalizeData) : CanonicalizeSchema(each)
                    ),
                    _ => CanonicalizeSchema(value),
                }),
            JsonArray items => new JsonArray([.. items.Select(CanonicalizeSchema)]),
            _ => node?.DeepClone(),
        };

    private static JsonNode? CanonicalizeData(JsonNode? node) =>
        node switch
        {
            JsonObject members => Sorted(members, (_, value) => CanonicalizeData(value)),
            JsonArray items => new JsonArray([.. items.Select(CanonicalizeData)]),
            _ => node?.DeepClone(),
        };

    private static JsonObject Sorted(JsonObject members, Func<string, JsonNode?, JsonNode?> canonicalize) =>
        new(members.OrderBy(m => m.Key, StringComparer.Ordinal).Select(m => KeyValuePair.Create(m.Key, canonicalize(m.Key, m.Value))));

    private static JsonArray Sorted(JsonArray items, Func<JsonNode?, JsonNode?> canonicalize) =>
        new([.. items.Select(canonicalize).OrderBy(i => i?.ToJsonString() ?? "null", StringComparer.Ordinal)]);
}
