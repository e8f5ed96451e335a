using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Host.Common;

/// <summary>
/// Serializer options for JSON that is not embedded in HTML. Quotes and non-ASCII letters stay readable instead of being written as Unicode escapes.
/// </summary>
internal static class JsonText
{
    public static JsonSerializerOptions Plain { get; } = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns a value as a table's cell shows it: a string without quotes, nothing for null, and otherwise JSON.</summary>
    public static string ToCell(JsonNode? value) =>
        value?.GetValueKind() switch
        {
            null or JsonValueKind.Null => "",
            JsonValueKind.String => $"{value}",
            _ => value.ToJsonString(Plain),
        };
}
