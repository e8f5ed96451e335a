using System.Text.Json;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>Extension methods that read properties from JSON of unknown shape without throwing.</summary>
internal static class JsonMembers
{
    /// <summary>
    /// Validates that a provider configuration is an object with only known properties. Returns a refusal, or null if the configuration is valid.
    /// </summary>
    public static Refusal? RefuseOthers(this JsonElement configuration, IReadOnlyCollection<string> known) =>
        configuration.ValueKind != JsonValueKind.Object ? new Refusal(ErrorCodes.InvalidParams, "The provider must be a JSON object.")
        : NameSuggestions.Validate(configuration.EnumerateObject().Select(p => p.Name), known, "parameter", "provider.") is { } unknown
            ? new Refusal(ErrorCodes.InvalidParams, unknown)
        : null;

    public static string? TextOf(this JsonElement element, string name) =>
        element.ValueKind == JsonValueKind.Object && element.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String
            ? value.GetString()
            : null;

    /// <summary>Returns a property's value, or an undefined element if the property is missing.</summary>
    public static JsonElement MemberOf(this JsonElement element, string name) =>
        element.ValueKind == JsonValueKind.Object && element.TryGetProperty(name, out var value) ? value : default;

    /// <summary>Returns the items of an array property, or an empty sequence if the property is missing or is not an array.</summary>
    public static IEnumerable<JsonElement> ItemsOf(this JsonElement element, string name) =>
        element.MemberOf(name) is { ValueKind: JsonValueKind.Array } array ? array.EnumerateArray() : [];

    public static bool FlagOf(this JsonElement element, string name) =>
        element.ValueKind == JsonValueKind.Object && element.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.True;

    public static int NumberOf(this JsonElement element, string name, int fallback, int most) =>
        element.ValueKind == JsonValueKind.Object
        && element.TryGetProperty(name, out var value)
        && value.ValueKind == JsonValueKind.Number
        && value.TryGetInt32(out var number)
            ? Math.Clamp(number, 1, most)
            : fallback;
}
