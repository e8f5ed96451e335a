using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Client;

/// <summary>Reads only the references that a peer recognizes, because it checks the sender's access to no others. Names are therefore case-sensitive.</summary>
internal sealed class StoredFileConverter : JsonConverter<StoredFile>
{
    /// <summary>The JSON Schema of a reference.</summary>
    public const string Schema = """
        {"type":"object","properties":{"$file":{"type":"string"},"size":{"type":"integer"},"mimeType":{"type":["string","null"]},
        "name":{"type":["string","null"]}},"required":["$file","size"]}
        """;

    private const string Key = "$file";

    /// <summary>Returns the file that a value names, or null if the value is no reference.</summary>
    public static StoredFile? Parse(JsonElement value) =>
        FindHash(value) is { } hash && value.TryGetProperty("size", out var size) && size.ValueKind == JsonValueKind.Number && size.TryGetInt64(out var bytes)
            ? new(hash, bytes, FindString(value, "mimeType"), FindString(value, "name"))
            : null;

    /// <summary>Returns whether a value names a file anywhere.</summary>
    public static bool HasFile(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Object => FindHash(value) is not null || value.EnumerateObject().Any(member => HasFile(member.Value)),
            JsonValueKind.Array => value.EnumerateArray().Any(HasFile),
            _ => false,
        };

    public override StoredFile Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        StoredFile.From(JsonElement.ParseValue(ref reader));

    public override void Write(Utf8JsonWriter writer, StoredFile value, JsonSerializerOptions options)
    {
        writer.WriteStartObject();
        writer.WriteString(Key, value.Hash);
        writer.WriteNumber("size", value.Size);
        if (value.MimeType is not null)
        {
            writer.WriteString("mimeType", value.MimeType);
        }

        if (value.Name is not null)
        {
            writer.WriteString("name", value.Name);
        }

        writer.WriteEndObject();
    }

    private static string? FindHash(JsonElement value) => FindString(value, Key) is { Length: 64 } hash && hash.All(char.IsAsciiHexDigitLower) ? hash : null;

    private static string? FindString(JsonElement value, string name) =>
        value.ValueKind == JsonValueKind.Object && value.TryGetProperty(name, out var text) && text.ValueKind == JsonValueKind.String ? text.GetString() : null;
}
