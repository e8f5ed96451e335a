using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Replaces the Unicode escapes in JSON with the characters themselves, which a model reads better and in fewer tokens.</summary>
internal static partial class ReadableJson
{
    /// <summary>Returns a string value as written, and any other value as JSON without unnecessary escapes.</summary>
    public static string Format(JsonElement? json) =>
        json switch
        {
            null => "",
            { ValueKind: JsonValueKind.String } text => Unescape(text.GetString()!),
            { } value => Unescape(value.GetRawText()),
        };

    /// <summary>Returns equivalent JSON without unnecessary escapes. Text that is not JSON, such as source code, is returned unchanged.</summary>
    public static string Unescape(string text)
    {
        if (!text.Contains("\\u", StringComparison.Ordinal) || !IsJson(text))
        {
            return text;
        }

        return Escape().Replace(text, Decode);
    }

    private static string Decode(Match escape)
    {
        var text = string.Concat(escape.Groups["unit"].Captures.Select(unit => (char)ushort.Parse(unit.Value, NumberStyles.HexNumber, null)));
        return text switch
        {
            "" => escape.Value,
            "\"" or "\\" => $"\\{text}",
            [var c] when char.IsControl(c) || c is '\u2028' or '\u2029' => escape.Value,
            _ => text,
        };
    }

    private static bool IsJson(string text)
    {
        try
        {
            using var document = StrictJson.Parse(text);
            return true;
        }
        catch (JsonException)
        {
            return false;
        }
    }

    // An escaped backslash is matched too, so that a following "u" does not start an escape.
    [GeneratedRegex(@"\\\\|\\u(?<unit>[dD][89abAB]\w\w)\\u(?<unit>[dD][c-fC-F]\w\w)|\\u(?<unit>\w{4})")]
    private static partial Regex Escape();
}
