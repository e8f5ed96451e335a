using System.Globalization;
using System.Text.Json;

namespace Hyperspace.Host.Common;

/// <summary>Helpers for reading JSON of unknown shape. A value that is missing or has the wrong type yields null or an empty result.</summary>
internal static class LenientJsonExtensions
{
    public static JsonElement? FindMember(this JsonElement element, string name) =>
        element.ValueKind == JsonValueKind.Object && element.TryGetProperty(name, out var member) ? member : null;

    public static string? FindString(this JsonElement element, string name) =>
        element.FindMember(name) is { ValueKind: JsonValueKind.String } text ? text.GetString() : null;

    public static bool IsTrue(this JsonElement element, string name) => element.FindMember(name) is { ValueKind: JsonValueKind.True };

    public static IEnumerable<JsonElement> EnumerateItems(this JsonElement? element) =>
        element is { ValueKind: JsonValueKind.Array } array ? array.EnumerateArray() : Enumerable.Empty<JsonElement>();

    public static DateTimeOffset? FindTimestamp(this JsonElement element, string name) =>
        DateTimeOffset.TryParse(
            element.FindString(name),
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal | DateTimeStyles.AdjustToUniversal,
            out var time
        )
            ? time
            : null;

    /// <summary>
    /// Returns the text of a message's content. The content is either a string or a list of blocks. For a list, the texts of the blocks are joined.
    /// </summary>
    public static string JoinTextBlocks(this JsonElement? content) =>
        content switch
        {
            { ValueKind: JsonValueKind.String } text => text.GetString()!,
            { ValueKind: JsonValueKind.Array } => string.Join('\n', content.EnumerateItems().Select(block => block.FindString("text")).OfType<string>()),
            _ => "",
        };
}
