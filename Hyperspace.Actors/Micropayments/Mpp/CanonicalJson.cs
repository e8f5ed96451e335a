using System.Buffers;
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

    /// <summary>Serializes a value as canonical JSON.</summary>
    /// <exception cref="FormatException">A number is not an integer or is too large to be represented exactly by all parsers.</exception>
    public static string Write(JsonNode? value) =>
        value switch
        {
            null => "null",
            JsonObject members => WriteObject(members),
            JsonArray items => $"[{string.Join(',', items.Select(Write))}]",
            _ when value.GetValueKind() == JsonValueKind.String => Quote(value.GetValue<string>()),
            _ when value.GetValueKind() != JsonValueKind.Number => value.ToJsonString(),
            _ => WriteInteger(value),
        };

    /// <summary>Serializes a value as canonical JSON in UTF-8 and encodes the result as unpadded base64url. MPP requests use this format.</summary>
    public static string ToBase64Url(JsonNode value) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(Write(value)));

    /// <summary>Parses a JSON object from padded or unpadded base64url. Returns null if the input is invalid.</summary>
    public static JsonObject? FromBase64Url(string text)
    {
        var bytes = new byte[text.Length];
        return Base64Url.DecodeFromChars(text, bytes, out _, out var length) == OperationStatus.Done
            ? StrictJson.TryParseObject(bytes[..length], MaxDepth)
            : null;
    }

    /// <summary>Parses a JSON object from standard base64. Returns null if the input is invalid.</summary>
    public static JsonObject? FromBase64(string text) => FromBase64Url(text.Replace('+', '-').Replace('/', '_'));

    private static string WriteObject(JsonObject members)
    {
        var sorted = members.OrderBy(member => member.Key, StringComparer.Ordinal);
        return "{" + string.Join(',', sorted.Select(member => $"{Quote(member.Key)}:{Write(member.Value)}")) + "}";
    }

    private static string WriteInteger(JsonNode value)
    {
        if (!long.TryParse(value.ToJsonString(), CultureInfo.InvariantCulture, out var number) || number is < -MaxInteger or > MaxInteger)
        {
            throw new FormatException("Canonical JSON supports only integers below 2^53.");
        }

        return number.ToString(CultureInfo.InvariantCulture);
    }

    private static string Quote(string value)
    {
        var text = new StringBuilder("\"");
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

        return text.Append('"').ToString();
    }
}
