using System.Text.Json;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Recognizes the JSON object with which a tool returns an error as a successful result.</summary>
public static class ErrorObject
{
    private const int MaxLength = 16 * 1024;

    /// <summary>Returns whether a short text is such an object.</summary>
    public static bool IsFailure(string result)
    {
        try
        {
            return result.Length <= MaxLength && result.AsSpan().TrimStart() is ['{', ..] && IsFailure(JsonElement.Parse(result));
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            // The result is not JSON, or has an unpaired surrogate.
            return false;
        }
    }

    /// <summary>Returns whether an object has an "error", "isError": true or "success": false.</summary>
    public static bool IsFailure(JsonElement result) =>
        Get(result, "isError").ValueKind == JsonValueKind.True
        || Get(result, "success").ValueKind == JsonValueKind.False
        || Get(result, "error") switch
        {
            { ValueKind: JsonValueKind.String } error => !error.ValueEquals(""),
            var error => error.ValueKind is JsonValueKind.Object or JsonValueKind.True,
        };

    private static JsonElement Get(JsonElement result, string name) => result.TryGetProperty(name, out var value) ? value : default;
}
