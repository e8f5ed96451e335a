using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>Writes JSON that can become a call's parameters, so that rewriting a value does not push it over their limit.</summary>
internal static partial class ParameterJson
{
    private static readonly JsonSerializerOptions Unescaped = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns compact JSON text. Even the relaxed encoder writes an emoji as twelve characters, which is undone if the text is too long.</summary>
    public static string Write(JsonNode? node)
    {
        var json = node?.ToJsonString(Unescaped) ?? "null";
        return json.Length <= ToolLimits.MaxParametersLength ? json : OptionalEscape().Replace(json, Unescape);
    }

    private static string Unescape(Match escape) =>
        escape.ValueSpan[1] == 'u' ? $"{(char)int.Parse(escape.ValueSpan[2..], NumberStyles.HexNumber, CultureInfo.InvariantCulture)}" : escape.Value;

    // An escaped backslash is matched too, so that it cannot start an escape.
    [GeneratedRegex(@"\\\\|\\u(?!00[0-7])[0-9A-F]{4}")]
    private static partial Regex OptionalEscape();
}
