using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Common;

/// <summary>JSON texts of tools and other peers, which are handed on inside of ours.</summary>
internal static class OutsideJson
{
    /// <summary>Nesting that is carried: a message of the local API may have 64, with what stands around such a text.</summary>
    public const int MaxDepth = 56;

    private static readonly JsonWriterOptions Readable = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, MaxDepth = MaxDepth };
    private static readonly JsonDocumentOptions Strict = new() { MaxDepth = MaxDepth, AllowDuplicateProperties = false };

    /// <summary>
    /// The text as everyone can read and write it again: half a surrogate pair becomes U+FFFD. Null when it is no JSON, is nested deeper than
    /// <see cref="MaxDepth"/>, or has a name twice in an object.
    /// </summary>
    public static string? Clean(string json)
    {
        var utf8 = Encoding.UTF8.GetBytes(json);
        SurrogatePairs.Mend(utf8);
        try
        {
            using var document = StrictJson.Parse(utf8, Strict);
            return utf8.AsSpan().IndexOf("\\u"u8) < 0 ? Encoding.UTF8.GetString(utf8) : Unescaped(document);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>The same with letters in place of their escapes: some writers make six bytes of each, and texts have a size limit.</summary>
    private static string Unescaped(JsonDocument document)
    {
        var text = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(text, Readable))
        {
            document.WriteTo(writer);
        }

        return Encoding.UTF8.GetString(text.WrittenSpan);
    }
}
