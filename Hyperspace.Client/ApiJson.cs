using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Client;

/// <summary>The JSON conventions of the local API: camelCase names, amounts as exact decimals, and timestamps in ISO 8601 UTC with milliseconds.</summary>
public static class ApiJson
{
    /// <summary>The serializer options for requests and results.</summary>
    public static JsonSerializerOptions Options { get; } =
        new(JsonSerializerDefaults.Web) { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, Converters = { new UtcTime() } };

    /// <summary>Converts a string, a record or other data to JSON, with the names that a C# handler expects.</summary>
    public static JsonElement From(object? value) => value as JsonElement? ?? JsonSerializer.SerializeToElement(value, Serving.FunctionJson.Options);

    private sealed class UtcTime : JsonConverter<DateTimeOffset>
    {
        public override DateTimeOffset Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => reader.GetDateTimeOffset();

        public override void Write(Utf8JsonWriter writer, DateTimeOffset value, JsonSerializerOptions options)
        {
            // Use the round-trip format and truncate it after the milliseconds, because a custom format string is parsed again for every value.
            const int LengthWithMilliseconds = 23;
            Span<byte> text = stackalloc byte[32];
            value.UtcDateTime.TryFormat(text, out _, "O", CultureInfo.InvariantCulture);
            text[LengthWithMilliseconds] = (byte)'Z';
            writer.WriteStringValue(text[..(LengthWithMilliseconds + 1)]);
        }
    }
}
