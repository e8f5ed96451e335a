using System.Text.Json;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>Extension methods that read properties from JSON of unknown shape without throwing.</summary>
internal static class ToolJsonExtensions
{
    /// <summary>
    /// Validates that a provider configuration is an object with only known properties. Returns a refusal, or null if the configuration is valid.
    /// </summary>
    public static Refusal? ValidatePropertyNames(this JsonElement configuration, IReadOnlyCollection<string> known)
    {
        if (configuration.ValueKind != JsonValueKind.Object)
        {
            return new Refusal(ErrorCodes.InvalidParams, "The provider must be a JSON object.");
        }

        if (NameSuggestions.Validate(configuration.EnumerateObject().Select(p => p.Name), known, "parameter", "provider.") is { } unknown)
        {
            return new Refusal(ErrorCodes.InvalidParams, unknown);
        }

        return null;
    }

    /// <summary>Returns a string property, or null if the property is missing or is not a string.</summary>
    public static string? GetStringOrNull(this JsonElement element, string name) =>
        element.GetPropertyOrDefault(name) is { ValueKind: JsonValueKind.String } value ? value.GetString() : null;

    /// <summary>Returns a property's value, or an undefined element if the property is missing.</summary>
    public static JsonElement GetPropertyOrDefault(this JsonElement element, string name) =>
        element.ValueKind == JsonValueKind.Object && element.TryGetProperty(name, out var value) ? value : default;

    /// <summary>Returns the items of an array property, or an empty sequence if the property is missing or is not an array.</summary>
    public static IEnumerable<JsonElement> GetArrayOrEmpty(this JsonElement element, string name) =>
        element.GetPropertyOrDefault(name) is { ValueKind: JsonValueKind.Array } array ? array.EnumerateArray() : [];

    /// <summary>Returns whether a property has the value <c>true</c>.</summary>
    public static bool GetBooleanOrFalse(this JsonElement element, string name) => element.GetPropertyOrDefault(name).ValueKind == JsonValueKind.True;

    /// <summary>Returns an integer property, limited to the range from 1 to a maximum. Returns the fallback if there is no such integer.</summary>
    public static int GetClampedInt32(this JsonElement element, string name, int fallback, int max)
    {
        var value = element.GetPropertyOrDefault(name);
        if (value.ValueKind != JsonValueKind.Number || !value.TryGetInt32(out var number))
        {
            return fallback;
        }

        return Math.Clamp(number, 1, max);
    }
}
