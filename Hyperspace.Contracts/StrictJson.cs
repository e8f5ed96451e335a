using System.Buffers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;

namespace Hyperspace.Contracts;

/// <summary>
/// Parses JSON and validates all of its strings up front. The .NET parser accepts strings that contain invalid UTF-8 or escaped unpaired surrogates. Reading
/// such a string later throws an exception of an unexpected type. This class throws a <see cref="JsonException"/> during parsing instead.
/// </summary>
public static class StrictJson
{
    private const int DefaultMaxDepth = 64;
    private static readonly UTF8Encoding Utf8Strict = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);
    private static readonly SearchValues<char> NumberCharacters = SearchValues.Create("0123456789+-.eE");

    /// <summary>Parses a JSON object. Returns null if the input is invalid, is another value, is nested too deeply or has duplicate members.</summary>
    public static JsonObject? TryParseObject(byte[] utf8, int maxDepth = DefaultMaxDepth)
    {
        try
        {
            return ParseNode(utf8, new JsonDocumentOptions { AllowDuplicateProperties = false, MaxDepth = maxDepth }) as JsonObject;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>
    /// Returns whether a string's first and last characters suggest that it is JSON. This check avoids a parser exception for plain text. Throwing that
    /// exception would take longer than building the whole reply.
    /// </summary>
    public static bool LooksLikeJson(ReadOnlySpan<char> text) =>
        text.Trim() switch
        {
            ['{', .., '}'] or ['[', .., ']'] or ['"', .., '"'] or "true" or "false" or "null" => true,
            ['-' or (>= '0' and <= '9'), ..] number => !number.ContainsAnyExcept(NumberCharacters),
            _ => false,
        };

    /// <summary>Validates all string values and property names in a JSON document.</summary>
    /// <exception cref="JsonException">The input is not valid UTF-8, or contains an unpaired surrogate.</exception>
    public static void Validate(ReadOnlySpan<byte> utf8, int maxDepth = 0)
    {
        if (!Utf8.IsValid(utf8))
        {
            throw new JsonException("The JSON text is not valid UTF-8.");
        }

        // Only these escapes can be surrogates.
        if (utf8.IndexOf("\\ud"u8) < 0 && utf8.IndexOf("\\uD"u8) < 0)
        {
            return;
        }

        var reader = new Utf8JsonReader(
            utf8,
            new JsonReaderOptions
            {
                MaxDepth = maxDepth == 0 ? DefaultMaxDepth : maxDepth,
                CommentHandling = JsonCommentHandling.Skip,
                AllowTrailingCommas = true,
            }
        );
        while (reader.Read())
        {
            if (reader.TokenType is JsonTokenType.String or JsonTokenType.PropertyName && reader.ValueIsEscaped)
            {
                try
                {
                    reader.GetString();
                }
                catch (InvalidOperationException e)
                {
                    throw new JsonException("The JSON text contains an unpaired UTF-16 surrogate.", e);
                }
            }
        }
    }

    /// <summary>Validates all strings, then parses the input with <see cref="JsonDocument.Parse(ReadOnlyMemory{byte}, JsonDocumentOptions)"/>.</summary>
    /// <exception cref="JsonException">The input is not valid JSON, or contains an invalid string.</exception>
    public static JsonDocument Parse(ReadOnlyMemory<byte> utf8, JsonDocumentOptions options = default)
    {
        Validate(utf8.Span, options.MaxDepth);
        return JsonDocument.Parse(utf8, options);
    }

    /// <inheritdoc cref="Parse(ReadOnlyMemory{byte}, JsonDocumentOptions)"/>
    public static JsonDocument Parse(string json, JsonDocumentOptions options = default) =>
        MayHaveSurrogates(json) ? Parse(GetUtf8Bytes(json), options) : JsonDocument.Parse(json, options);

    /// <summary>Returns whether JSON text contains a surrogate or a Unicode escape. All strings of other text are valid.</summary>
    public static bool MayHaveSurrogates(ReadOnlySpan<char> json) =>
        json.ContainsAnyInRange('\ud800', '\udfff') || json.Contains("\\u", StringComparison.Ordinal);

    /// <summary>
    /// Validates all strings, then parses the input with <see cref="JsonNode.Parse(ReadOnlySpan{byte}, JsonNodeOptions?, JsonDocumentOptions)"/>.
    /// </summary>
    /// <exception cref="JsonException">The input is not valid JSON, or contains an invalid string.</exception>
    public static JsonNode? ParseNode(ReadOnlySpan<byte> utf8, JsonDocumentOptions options = default)
    {
        Validate(utf8, options.MaxDepth);
        return JsonNode.Parse(utf8, documentOptions: options);
    }

    /// <inheritdoc cref="ParseNode(ReadOnlySpan{byte}, JsonDocumentOptions)"/>
    public static JsonNode? ParseNode(string json, JsonDocumentOptions options = default) => ParseNode(GetUtf8Bytes(json), options);

    private static byte[] GetUtf8Bytes(string json)
    {
        try
        {
            return Utf8Strict.GetBytes(json);
        }
        catch (EncoderFallbackException e)
        {
            throw new JsonException("The JSON text contains an unpaired UTF-16 surrogate.", e);
        }
    }
}
