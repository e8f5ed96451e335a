using System.Buffers.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>A part of an A2A message or artifact. It converts in both directions, for agents and for clients.</summary>
/// <param name="Value">The text, the data or the link. Null if the part embeds a file.</param>
/// <param name="File">The embedded file, or null.</param>
/// <param name="Metadata">The part's metadata as a JSON object, or null.</param>
public sealed record A2aPart(MessagePart? Value, EmbeddedFile? File = null, string? Metadata = null)
{
    /// <summary>Reads a part of A2A 1.0 or 0.3. Returns null if it has no valid content.</summary>
    public static A2aPart? Parse(JsonElement part)
    {
        // A2A 0.3 nests file fields in a "file" object.
        var file = part.GetPropertyOrDefault("file") is { ValueKind: JsonValueKind.Object } legacy ? legacy : part;
        var (type, name) = (Find("mediaType", "mimeType"), Find("filename", "name"));
        var metadata = part.GetPropertyOrDefault("metadata");
        A2aPart? parsed = (part.GetStringOrNull("text"), Find("url", "uri"), file.GetStringOrNull("raw") ?? file.GetStringOrNull("bytes")) switch
        {
            ({ } text, _, _) => new(MessagePart.FromText(text)),
            (_, { } url, _) => new(MessagePart.FromLink(new(url, type, name))),
            (_, _, { } raw) => Decode(raw) is { } bytes ? new(Value: null, new(bytes, type, name)) : null,
            _ => part.GetPropertyOrDefault("data") is { ValueKind: not JsonValueKind.Undefined } data ? new(new MessagePart(data.GetRawText())) : null,
        };
        return parsed is not null && metadata.ValueKind == JsonValueKind.Object && metadata.GetPropertyCount() > 0
            ? parsed with
            {
                Metadata = metadata.GetRawText(),
            }
            : parsed;

        string? Find(string current, string old) => (file.GetStringOrNull(current) ?? file.GetStringOrNull(old)) is { Length: > 0 } value ? value : null;
    }

    /// <summary>Returns the parts of a message. A file is a part of its own, wherever it stands.</summary>
    /// <param name="message">The message.</param>
    /// <param name="attach">Returns the part that carries a file.</param>
    public static List<A2aPart> FromMessage(TaskMessage message, Func<FileRef, A2aPart> attach) =>
        [
            .. message.Parts.Select(part => (part.File is { } file ? attach(file) : new(part)) with { Metadata = part.Metadata }),
            .. message.Files.Except(message.Parts.Select(part => part.File).OfType<FileRef>()).Select(attach),
        ];

    /// <summary>Decodes base64 of either alphabet, with or without padding. Returns null for any other text.</summary>
    public static byte[]? Decode(string base64) =>
        base64.Replace('+', '-').Replace('/', '_') is var urlSafe && Base64Url.IsValid(urlSafe) ? Base64Url.DecodeFromChars(urlSafe) : null;

    /// <summary>Returns the part in the format of A2A 1.0, or of 0.3.</summary>
    public JsonObject ToJson(bool isLegacy = false)
    {
        var (kind, json) = Value switch
        {
            { Text: { } text } => ("text", new JsonObject { ["text"] = text }),
            { IsData: true } => ("data", new JsonObject { ["data"] = ToData(StrictJson.ParseNode(Value.Content), isLegacy) }),
            _ => ("file", isLegacy ? new JsonObject { ["file"] = ToFile(isLegacy) } : ToFile(isLegacy)),
        };
        AddIfPresent(json, "kind", isLegacy ? kind : null);
        AddIfPresent(json, "metadata", StrictJson.ParseNode(Metadata ?? "null"));
        return json;
    }

    internal static void AddIfPresent(JsonObject json, string name, JsonNode? value)
    {
        if (value is not null)
        {
            json[name] = value;
        }
    }

    // A2A 0.3 accepts only objects as data.
    private static JsonNode? ToData(JsonNode? data, bool isLegacy) => isLegacy && data is not JsonObject ? new JsonObject { ["data"] = data } : data;

    private JsonObject ToFile(bool isLegacy)
    {
        var (json, link) = (new JsonObject(), Value?.Link);
        AddIfPresent(json, isLegacy ? "bytes" : "raw", File is null ? null : Convert.ToBase64String(File.Bytes.Span));
        AddIfPresent(json, isLegacy ? "uri" : "url", link?.Url);
        AddIfPresent(json, isLegacy ? "name" : "filename", File?.Name ?? link?.Name);
        AddIfPresent(json, isLegacy ? "mimeType" : "mediaType", File?.MimeType ?? link?.MimeType);
        return json;
    }
}
