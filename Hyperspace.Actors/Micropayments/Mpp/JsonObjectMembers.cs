using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>Reads the members of untrusted JSON objects.</summary>
internal static class JsonObjectMembers
{
    /// <summary>Returns a string member, or null if the member is missing or is not a string.</summary>
    public static string? GetString(JsonObject json, string name) =>
        json.TryGetPropertyValue(name, out var value) && value is JsonValue text && text.GetValueKind() == JsonValueKind.String
            ? text.GetValue<string>()
            : null;

    /// <summary>Returns an unsigned 64-bit integer member, or null if the member is missing or is not such an integer.</summary>
    public static ulong? GetUInt64(JsonObject json, string name) =>
        json.TryGetPropertyValue(name, out var value)
        && value is JsonValue number
        && number.GetValueKind() == JsonValueKind.Number
        && ulong.TryParse(number.ToJsonString(), out var whole)
            ? whole
            : null;
}
