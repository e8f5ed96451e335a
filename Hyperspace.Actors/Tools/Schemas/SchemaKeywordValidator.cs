using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>
/// Validates the values of schema keywords that have no subschemas (JSON Schema 2020-12 Validation, sections 6 to 9). Also accepts the legacy boolean forms of
/// <c>required</c> and <c>exclusiveMinimum</c> (draft-04). Unknown keywords are annotations and can have any value.
/// </summary>
internal static class SchemaKeywordValidator
{
    private const int MaxEchoedTypeLength = 80;

    private static readonly string[] Types = ["array", "boolean", "integer", "null", "number", "object", "string"];

    /// <summary>Validates the value of one keyword.</summary>
    /// <exception cref="FormatException">The keyword's value is invalid. The message includes <paramref name="path"/>.</exception>
    public static void Validate(JsonProperty keyword, string path)
    {
        var value = keyword.Value;
        switch (keyword.Name)
        {
            case "type":
                ValidateType(value, path);
                break;
            case "enum" or "examples":
                Require(value.ValueKind == JsonValueKind.Array, path, "an array");
                break;
            case "required" when value.ValueKind is not (JsonValueKind.True or JsonValueKind.False):
                ValidateNames(value, path);
                break;
            case "dependentRequired":
                Require(value.ValueKind == JsonValueKind.Object, path, "an object");
                foreach (var names in value.EnumerateObject())
                {
                    ValidateNames(names.Value, $"{path}/{names.Name}");
                }

                break;
            case "minLength" or "maxLength" or "minItems" or "maxItems" or "minContains" or "maxContains" or "minProperties" or "maxProperties":
                Require(IsCount(value), path, "a non-negative integer");
                break;
            case "exclusiveMinimum" or "exclusiveMaximum" when value.ValueKind is JsonValueKind.True or JsonValueKind.False:
                break;
            case "minimum" or "maximum" or "exclusiveMinimum" or "exclusiveMaximum":
                Require(AsNumber(value) is not null, path, "a number");
                break;
            case "multipleOf":
                Require(AsNumber(value) > 0, path, "a number greater than zero");
                break;
            case "uniqueItems":
                Require(value.ValueKind is JsonValueKind.True or JsonValueKind.False, path, "true or false");
                break;
            case "title" or "description" or "format" or "$anchor" or "$id" or "$schema" or "$comment":
                Require(value.ValueKind == JsonValueKind.String, path, "a string");
                break;
            default:
                break;
        }
    }

    /// <summary>Validates that a value is an array of property names.</summary>
    /// <exception cref="FormatException">The value is not an array of strings.</exception>
    public static void ValidateNames(JsonElement value, string path) =>
        Require(
            value.ValueKind == JsonValueKind.Array && value.EnumerateArray().All(name => name.ValueKind == JsonValueKind.String),
            path,
            "an array of property names"
        );

    private static void ValidateType(JsonElement value, string path)
    {
        var names = value.ValueKind == JsonValueKind.Array ? value.EnumerateArray().ToList() : [value];
        var areStrings = names.TrueForAll(name => name.ValueKind == JsonValueKind.String);
        Require(names.Count > 0 && areStrings, path, "a type name or an array of type names");
        if (names.ConvertAll(name => name.GetString()!).Find(name => !Types.Contains(name)) is { } unknown)
        {
            var shown = unknown.Length <= MaxEchoedTypeLength ? unknown : $"{Truncation.GetPrefix(unknown, MaxEchoedTypeLength)}…";
            throw new FormatException($"Invalid type '{shown}' at '{path}': expected one of {string.Join(", ", Types)}.");
        }
    }

    private static double? AsNumber(JsonElement value) => value.ValueKind == JsonValueKind.Number ? value.GetDouble() : null;

    private static bool IsCount(JsonElement value) => AsNumber(value) is { } count && count >= 0 && Math.Floor(count) == count;

    private static void Require(bool isValid, string path, string expected)
    {
        if (!isValid)
        {
            throw new FormatException($"'{path}' must be {expected}.");
        }
    }
}
