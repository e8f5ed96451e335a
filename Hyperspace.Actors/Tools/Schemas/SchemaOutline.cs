using System.Text.Json;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>Reduces a JSON Schema to its field names and types, such as <c>{files:[string]}</c>. An outline has no descriptions.</summary>
internal static class SchemaOutline
{
    private const int MaxDepth = 5;
    private const int MaxNameLength = 40;

    /// <summary>Returns the deepest outline that fits a length, or null if there is none.</summary>
    public static string? Format(JsonElement schema, int maxLength) =>
        schema.ValueKind == JsonValueKind.Object
            ? Enumerable.Range(0, MaxDepth + 1).Reverse().Select(depth => Outline(schema, depth)).FirstOrDefault(text => text.Length <= maxLength)
            : null;

    private static string Outline(JsonElement schema, int depth)
    {
        if (depth > 0 && schema.GetPropertyOrDefault("properties") is { ValueKind: JsonValueKind.Object } properties)
        {
            var fields = properties.EnumerateObject().Where(field => IsName(field.Name)).Select(field => $"{field.Name}:{Outline(field.Value, depth - 1)}");
            return $"{{{string.Join(',', fields)}}}";
        }

        if (depth > 0 && schema.GetPropertyOrDefault("items") is { ValueKind: JsonValueKind.Object } items)
        {
            return $"[{Outline(items, depth - 1)}]";
        }

        return schema.GetStringOrNull("type") is { } type and ("string" or "number" or "integer" or "boolean" or "object" or "array") ? type : "any";
    }

    private static bool IsName(string name) => name.Length <= MaxNameLength && name.All(c => char.IsLetterOrDigit(c) || c is '_' or '-');
}
