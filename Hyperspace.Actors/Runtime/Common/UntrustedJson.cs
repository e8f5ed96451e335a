using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Sanitizes JSON from tools and other peers before it is embedded in this peer's messages.</summary>
internal static class UntrustedJson
{
    /// <summary>
    /// The maximum nesting depth of untrusted JSON. The limit leaves room to embed the JSON in a local API message, which allows 64 levels in total.
    /// </summary>
    public const int MaxDepth = 56;

    private static readonly JsonWriterOptions WriterOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, MaxDepth = MaxDepth };
    private static readonly JsonDocumentOptions ParserOptions = new() { MaxDepth = MaxDepth, AllowDuplicateProperties = false };

    /// <summary>
    /// Returns JSON that any parser can round-trip, with unpaired surrogates replaced by U+FFFD. Returns null if the input is not valid JSON, is nested deeper
    /// than <see cref="MaxDepth"/>, or has a duplicate property name.
    /// </summary>
    public static string? Sanitize(string json)
    {
        // Most plain text is rejected here, without a copy or an exception.
        if (json.AsSpan().Trim() is not (['{', .., '}'] or ['[', .., ']'] or ['"', .., '"'] or ['-' or (>= '0' and <= '9'), ..] or "true" or "false" or "null"))
        {
            return null;
        }

        try
        {
            if (!StrictJson.MayHaveSurrogates(json))
            {
                StrictJson.Parse(json, ParserOptions).Dispose();
                return json;
            }

            var utf8 = Encoding.UTF8.GetBytes(json);
            SurrogatePairs.ReplaceUnpaired(utf8);
            using var document = StrictJson.Parse(utf8, ParserOptions);
            return utf8.AsSpan().IndexOf("\\u"u8) < 0 ? Encoding.UTF8.GetString(utf8) : WriteUnescaped(document);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>
    /// Serializes a document without unnecessary Unicode escapes. Some JSON writers escape every non-ASCII character as six bytes, which makes the text more
    /// likely to exceed a size limit.
    /// </summary>
    private static string WriteUnescaped(JsonDocument document)
    {
        var text = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(text, WriterOptions))
        {
            document.WriteTo(writer);
        }

        return Encoding.UTF8.GetString(text.WrittenSpan);
    }
}
