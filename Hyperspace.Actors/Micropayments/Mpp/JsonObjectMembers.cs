using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>Reads the members of untrusted JSON objects.</summary>
internal static class JsonObjectMembers
{
    /// <summary>Returns a string member, or null if the member is missing or is not a string.</summary>
    public static string? GetString(JsonObject json, string name) => FindValue(json, name, JsonValueKind.String)?.GetValue<string>();

    /// <summary>Returns an unsigned 64-bit integer member, or null if the member is missing or is not such an integer.</summary>
    public static ulong? GetUInt64(JsonObject json, string name)
    {
        var number = FindValue(json, name, JsonValueKind.Number);
        return ulong.TryParse(number?.ToJsonString(), out var whole) ? whole : null;
    }

    private static JsonValue? FindValue(JsonObject json, string name, JsonValueKind kind) =>
        json[name] is JsonValue value && value.GetValueKind() == kind ? value : null;
}
