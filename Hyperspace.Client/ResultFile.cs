using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Client;

/// <summary>A link, or a file of up to 3 MB that a result embeds. A <see cref="StoredFile"/> can have any size.</summary>
/// <param name="Data">The file's contents, or null for a link.</param>
/// <param name="MimeType">The media type, if it is known.</param>
/// <param name="Name">The file name, if it is known.</param>
/// <param name="Link">The URL of a link, or null for a file.</param>
public sealed record ResultFile(byte[]? Data, string? MimeType = null, string? Name = null, string? Link = null)
{
    /// <summary>Returns the files and links among a result's content blocks.</summary>
    public static IReadOnlyList<ResultFile> FromBlocks(IEnumerable<JsonElement> blocks) => [.. blocks.Select(FromBlock).OfType<ResultFile>()];

    /// <summary>Converts the file to an MCP content block.</summary>
    internal JsonObject ToBlock()
    {
        var mimeType = MimeType ?? "application/octet-stream";
        if (Data is null)
        {
            return new JsonObject
            {
                ["type"] = "resource_link",
                ["uri"] = Link,
                ["name"] = Name ?? Link,
                ["mimeType"] = mimeType,
            };
        }
        return new JsonObject
        {
            ["type"] = "resource",
            ["resource"] = new JsonObject
            {
                ["uri"] = $"file:///{Uri.EscapeDataString(Name ?? "result")}",
                ["mimeType"] = mimeType,
                ["blob"] = Convert.ToBase64String(Data),
            },
        };
    }

    private static ResultFile? FromBlock(JsonElement block)
    {
        var file = block.TryGetProperty("resource", out var resource) && resource.ValueKind == JsonValueKind.Object ? resource : block;
        var type = FindString(block, "type");
        var uri = FindString(file, "uri");

        var name = FindString(block, "name") ?? GetNameFromUri(uri);
        var fileName = Path.GetFileName(name?.Replace('\\', '/'));
        var found = new ResultFile(Data: null, FindString(file, "mimeType"), fileName);
        return type switch
        {
            "resource_link" => found with { Link = uri },
            "resource" when FindString(file, "text") is { } text => found with { Data = Encoding.UTF8.GetBytes(text) },
            "resource" or "image" or "audio" => found with { Data = Convert.FromBase64String(FindString(file, "blob") ?? FindString(file, "data") ?? "") },
            _ => null,
        };
    }

    private static string? GetNameFromUri(string? uri)
    {
        // A URI with the scheme "ni" holds a hash instead of a name.
        if (uri is null || uri.StartsWith("ni:", StringComparison.Ordinal))
        {
            return null;
        }

        var path = uri.Split('?', '#')[0];
        var lastSegment = path.Split('/', ':')[^1];
        return Uri.UnescapeDataString(lastSegment);
    }

    private static string? FindString(JsonElement json, string name) =>
        json.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String ? value.GetString() : null;
}
