using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>The text, data and files of an A2A message.</summary>
/// <param name="Text">The text parts, one per line.</param>
/// <param name="Data">The data part, an array if there are several, or null if there are none.</param>
/// <param name="Files">The files and links, in the format of an agent's <c>files</c> parameter.</param>
internal sealed record A2aParts(string Text, JsonNode? Data, IReadOnlyList<JsonObject> Files)
{
    private static readonly string[] ContentFields = ["text", "data", "url", "raw"];

    /// <summary>Parses the parts of a client's message.</summary>
    /// <exception cref="A2aException">The message has no content, or a part is invalid.</exception>
    public static A2aParts Parse(JsonElement message)
    {
        var parts = message.FindMember("parts").EnumerateItems().ToList();
        if (parts.Count == 0 || !parts.TrueForAll(HasOneContent))
        {
            throw new A2aException(
                A2aError.InvalidParams,
                "'message' must have 'parts', each with exactly one of 'text', 'data', 'url' and 'raw', for example {\"parts\":[{\"text\":\"…\"}]}."
            );
        }

        var text = string.Join('\n', parts.Select(part => part.FindString("text")).OfType<string>());
        var parsed = new A2aParts(text, ReadData(parts), [.. parts.Select(ReadFile).OfType<JsonObject>()]);
        if (parsed is { Text: "", Data: null, Files: [] })
        {
            throw new A2aException(A2aError.InvalidParams, "The message's 'parts' have no content. Include a part with 'text'.");
        }

        return parsed;
    }

    /// <summary>Converts an MCP content block to an A2A part. A block of an unknown type becomes a data part.</summary>
    public static JsonObject FromBlock(string json)
    {
        using var document = StrictJson.Parse(json);
        var block = document.RootElement;
        var file = block.FindMember("resource") ?? block;
        var (field, content) = block.FindString("type") switch
        {
            "text" => ("text", block.FindString("text")),
            "resource_link" => ("url", block.FindString("uri")),
            "resource" when file.FindString("text") is { } text => ("raw", Convert.ToBase64String(Encoding.UTF8.GetBytes(text))),
            "resource" => ("raw", file.FindString("blob") ?? ""),
            "image" or "audio" => ("raw", block.FindString("data") ?? ""),
            _ => ("data", null),
        };
        if (content is null)
        {
            return new JsonObject { ["data"] = StrictJson.ParseNode(json) };
        }

        var part = new JsonObject { [field] = content };
        AddIfPresent(part, "filename", block.FindString("name") ?? GetFileName(file.FindString("uri")));
        AddIfPresent(part, "mediaType", file.FindString("mimeType"));
        return part;
    }

    /// <summary>Returns the input for a worker. A message with only text or only data yields that value. Any other message yields an object.</summary>
    public JsonNode ToInput() =>
        this switch
        {
            { Data: null, Files: [] } => JsonValue.Create(Text),
            { Text: "", Data: { } data, Files: [] } => data.DeepClone(),
            _ => ToObject("text", Text),
        };

    private JsonObject ToObject(string textName, string text)
    {
        var json = new JsonObject { [textName] = text };
        if (Data is not null)
        {
            json["data"] = Data.DeepClone();
        }

        if (Files.Count > 0)
        {
            json["files"] = new JsonArray([.. Files.Select(f => f.DeepClone())]);
        }

        return json;
    }

    private static bool HasOneContent(JsonElement part) =>
        ContentFields.Where(name => part.FindMember(name) is { ValueKind: not JsonValueKind.Null }).ToList() switch
        {
            [] => part.FindMember("data") is not null,
            [var name] => name == "data" || part.FindString(name) is not null,
            _ => false,
        };

    private static JsonNode? ReadData(List<JsonElement> parts)
    {
        var members = parts.Select(part => part.FindMember("data")).OfType<JsonElement>();
        var data = members.Where(member => member.ValueKind != JsonValueKind.Null).ToList();
        return data.Count switch
        {
            0 => null,
            1 => JsonSerializer.SerializeToNode(data[0]),
            _ => JsonSerializer.SerializeToNode(data),
        };
    }

    private static JsonObject? ReadFile(JsonElement part)
    {
        var file = new JsonObject();
        AddIfPresent(file, "name", part.FindString("filename"));
        AddIfPresent(file, "mimeType", part.FindString("mediaType"));
        if (part.FindString("url") is { } url)
        {
            file["uri"] = url;
            return file;
        }

        if (part.FindString("raw") is not { } raw)
        {
            return null;
        }

        // ProtoJSON also permits the URL-safe alphabet and omitted padding.
        var urlSafe = raw.Replace('+', '-').Replace('/', '_');
        if (!Base64Url.IsValid(urlSafe))
        {
            throw new A2aException(A2aError.InvalidParams, "Invalid 'raw' in a part: expected the file's bytes in base64.");
        }

        file["data"] = Convert.ToBase64String(Base64Url.DecodeFromChars(urlSafe));
        return file;
    }

    // The URI of a file without a name is its hash (RFC 6920).
    private static string? GetFileName(string? uri)
    {
        if (!Uri.TryCreate(uri, UriKind.Absolute, out var parsed) || parsed.Scheme == "ni")
        {
            return null;
        }

        return Uri.UnescapeDataString(parsed.AbsolutePath.Split('/')[^1]);
    }

    private static void AddIfPresent(JsonObject json, string name, string? value)
    {
        if (!string.IsNullOrEmpty(value))
        {
            json[name] = value;
        }
    }
}
