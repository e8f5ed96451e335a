using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Converts between the parts of A2A and a <see cref="TaskMessage"/>.</summary>
internal static class A2aParts
{
    private static readonly string[] ContentFields = ["text", "data", "url", "raw"];

    /// <summary>Parses the parts of a client's message.</summary>
    /// <exception cref="A2aException">The message has no content, or a part is invalid.</exception>
    public static TaskMessage Parse(JsonElement message, Uploads uploads)
    {
        var parts = message.FindMember("parts").EnumerateItems().ToList();
        if (parts.Count == 0 || !parts.TrueForAll(HasOneContent))
        {
            throw new A2aException(
                A2aError.InvalidParams,
                "'message' must have 'parts', each with exactly one of 'text', 'data', 'url' and 'raw', for example {\"parts\":[{\"text\":\"…\"}]}."
            );
        }

        var parsed = parts.Select(part => ReadContent(part, uploads) with { Metadata = ReadMetadata(part) }).ToList();
        parsed.RemoveAll(part => part is { Content: "\"\"" or "null", Metadata: null });
        if (parsed.Count == 0)
        {
            throw new A2aException(A2aError.InvalidParams, "The message's 'parts' have no content. Include a part with 'text'.");
        }

        return new(parsed, ReadMetadata(message, A2aTaskSubmission.PeerOptions));
    }

    /// <summary>Returns a task's output as parts. Many clients read only text, so data without text is also sent as JSON text.</summary>
    public static List<JsonObject> FromOutput(TaskView task)
    {
        var output = TaskMessage.FromValue(task.Output ?? "null");
        var all = output.Parts.Concat(output.Files.Except(output.Parts.Select(part => part.File).OfType<FileRef>()).Select(MessagePart.FromFile)).ToList();
        if (task.Blocks.Count > 0 && all.TrueForAll(part => part is { File: null, Link: null }))
        {
            // An older task stores its text and files as blocks.
            return [.. task.Blocks.Select(FromBlock), .. all.Where(part => part.IsData).Select(part => FromPart(part))];
        }

        var parts = task.Output is null or "null" ? [] : all.Select((part, index) => FromPart(part, task.Blocks.ElementAtOrDefault(index))).ToList();
        var needsCopy = output.Text.Length == 0 && parts.Exists(part => part.ContainsKey("data"));
        var text = task.Text ?? (needsCopy ? output.Data : null);
        return text is null ? parts : [new() { ["text"] = text }, .. parts];
    }

    /// <summary>Converts a part. A file is embedded if its preview block has its bytes, and is otherwise a download URL.</summary>
    public static JsonObject FromPart(MessagePart part, string? preview = null)
    {
        var json = new JsonObject();
        if ((part.File is { } file ? new LinkRef(BridgeFiles.GetUrl(file), file.MimeType, file.Name) : part.Link) is { } link)
        {
            var raw = preview is null ? null : (string?)FromBlock(preview)["raw"];
            json[raw is null ? "url" : "raw"] = raw ?? link.Url;
            AddIfPresent(json, "filename", link.Name);
            AddIfPresent(json, "mediaType", link.MimeType);
        }
        else
        {
            json[part.IsData ? "data" : "text"] = StrictJson.ParseNode(part.Content);
        }

        if (part.Metadata is { } metadata)
        {
            json["metadata"] = StrictJson.ParseNode(metadata);
        }

        return json;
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

    private static bool HasOneContent(JsonElement part) =>
        ContentFields.Where(name => part.FindMember(name) is { ValueKind: not JsonValueKind.Null }).ToList() switch
        {
            [] => part.FindMember("data") is not null,
            [var name] => name == "data" || part.FindString(name) is not null,
            _ => false,
        };

    private static MessagePart ReadContent(JsonElement part, Uploads uploads)
    {
        var (type, name) = (part.FindString("mediaType"), part.FindString("filename"));
        return (part.FindString("text"), part.FindString("url"), part.FindString("raw")) switch
        {
            ({ } text, _, _) => MessagePart.FromText(text),
            (_, { } url, _) => MessagePart.FromLink(new(url, type, name)),
            (_, _, { } raw) => uploads.Add(raw, type, name),
            _ => new(JsonSerializer.Serialize(part.FindMember("data"), JsonText.Plain)),
        };
    }

    private static string? ReadMetadata(JsonElement owner, params string[] omitted)
    {
        var metadata = JsonSerializer.SerializeToNode(owner.FindMember("metadata")) as JsonObject ?? [];
        Array.ForEach(omitted, name => metadata.Remove(name));
        return metadata.Count == 0 ? null : metadata.ToJsonString(JsonText.Plain);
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
