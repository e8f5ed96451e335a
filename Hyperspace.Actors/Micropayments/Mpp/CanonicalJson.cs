using System.Buffers.Text;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>
/// Writes canonical JSON as defined by RFC 8785 (JCS), so that both parties produce identical bytes. Members are sorted by UTF-16 code units, and whitespace is
/// omitted. Only integers below 2^53 are supported, because payments use no other numbers.
/// </summary>
internal static class CanonicalJson
{
    private const long MaxInteger = (1L << 53) - 1;
    private const int MaxDepth = 32;

    /// <summary>The options for parsing untrusted JSON: limited depth, no duplicate members and no comments.</summary>
    public static JsonDocumentOptions Strict { get; } = new() { MaxDepth = MaxDepth, AllowDuplicateProperties = false };

    /// <summary>Serializes a value as canonical JSON.</summary>
    /// <exception cref="FormatException">A number is not an integer or is too large to be represented exactly by all parsers.</exception>
    public static string Write(JsonNode? value)
    {
        var text = new StringBuilder();
        Append(text, value);
        return text.ToString();
    }

    /// <summary>Serializes a value as canonical JSON in UTF-8 and encodes the result as unpadded base64url. MPP requests use this format.</summary>
    public static string ToBase64Url(JsonNode value) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(Write(value)));

    /// <summary>Parses a JSON object from padded or unpadded base64url. Returns null if the input is invalid.</summary>
    public static JsonObject? FromBase64Url(string text)
    {
        try
        {
            return StrictJson.ParseNode(Base64Url.DecodeFromChars(text), Strict) as JsonObject;
        }
        catch (Exception e) when (e is FormatException or JsonException or ArgumentException)
        {
            return null;
        }
    }

    private static void Append(StringBuilder text, JsonNode? value)
    {
        switch (value)
        {
            case null:
                text.Append("null");
                break;
            case JsonObject members:
                text.Append('{');
                foreach (var (index, (name, member)) in members.OrderBy(m => m.Key, StringComparer.Ordinal).Index())
                {
                    AppendString(text.Append(index > 0 ? "," : ""), name);
                    Append(text.Append(':'), member);
                }

                text.Append('}');
                break;
            case JsonArray items:
                text.Append('[');
                foreach (var (index, item) in items.Index())
                {
                    Append(text.Append(index > 0 ? "," : ""), item);
                }

                text.Append(']');
                break;
            default:
                AppendScalar(text, value);
                break;
        }
    }

    private static void AppendScalar(StringBuilder text, JsonNode value)
    {
        switch (value.GetValueKind())
        {
            case JsonValueKind.String:
                AppendString(text, value.GetValue<string>());
                break;
            case JsonValueKind.True:
                text.Append("true");
                break;
            case JsonValueKind.False:
                text.Append("false");
                break;
            default:
                text.Append(
                    long.TryParse(value.ToJsonString(), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
                    && Math.Abs(number) <= MaxInteger
                        ? number.ToString(CultureInfo.InvariantCulture)
                        : throw new FormatException("Canonical JSON supports only integers below 2^53.")
                );
                break;
        }
    }

    private static void AppendString(StringBuilder text, string value)
    {
        text.Append('"');
        foreach (var c in value)
        {
            text.Append(
                c switch
                {
                    '"' => "\\\"",
                    '\\' => "\\\\",
                    '\b' => "\\b",
                    '\f' => "\\f",
                    '\n' => "\\n",
                    '\r' => "\\r",
                    '\t' => "\\t",
                    < ' ' => $"\\u{(int)c:x4}",
                    _ => c.ToString(),
                }
            );
        }

        text.Append('"');
    }
}
