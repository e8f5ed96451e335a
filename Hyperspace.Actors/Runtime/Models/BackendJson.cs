using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>Reads JSON whose shape is not guaranteed. A value that is absent or has another type reads as empty.</summary>
internal static class BackendJson
{
    public static JsonElement At(this JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out var value) ? value : default;

    public static string? Text(this JsonElement json) => json.ValueKind == JsonValueKind.String ? json.GetString() : null;

    /// <summary>Returns a string, or the text of an array of parts, as Mistral sends.</summary>
    public static string JoinText(this JsonElement json) => json.Text() ?? string.Concat(json.Items().Select(part => part.At("text").Text()));

    public static long Count(this JsonElement json) =>
        json.ValueKind == JsonValueKind.Number && json.TryGetInt64(out var count) ? Math.Clamp(count, 0, int.MaxValue) : 0;

    public static IEnumerable<JsonElement> Items(this JsonElement json) => json.ValueKind == JsonValueKind.Array ? json.EnumerateArray() : [];

    public static JsonNode? At(this JsonNode? json, string name) => (json as JsonObject)?[name];

    public static string? Text(this JsonNode? json) => json is JsonValue value && value.TryGetValue(out string? text) ? text : null;

    public static IEnumerable<JsonObject> Objects(this JsonNode? json) => (json as JsonArray)?.OfType<JsonObject>() ?? [];
}
