using System.Text.Json;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>Reads members of JSON that may be anything.</summary>
internal static class JsonMembers
{
    /// <summary>Why a provider's configuration can't be meant: it has a member that none of these is; null when it has not.</summary>
    public static Refusal? RefuseOthers(this JsonElement configuration, IReadOnlyCollection<string> known) =>
        configuration.ValueKind != JsonValueKind.Object ? new Refusal(ErrorCodes.InvalidParams, "A provider is a JSON object.")
        : KnownNames.Refuse(configuration.EnumerateObject().Select(p => p.Name), known, "parameter", "provider.") is { } unknown
            ? new Refusal(ErrorCodes.InvalidParams, unknown)
        : null;

    public static string? TextOf(this JsonElement element, string name) =>
        element.ValueKind == JsonValueKind.Object && element.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String
            ? value.GetString()
            : null;

    /// <summary>The member; undefined when there is none.</summary>
    public static JsonElement MemberOf(this JsonElement element, string name) =>
        element.ValueKind == JsonValueKind.Object && element.TryGetProperty(name, out var value) ? value : default;

    /// <summary>The items of the array that the member is; none when it is no array.</summary>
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
