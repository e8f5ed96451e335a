using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>Converts content blocks between MCP's JSON format and the wire format, which carries binary data as raw bytes.</summary>
public static class ContentBlocks
{
    /// <summary>The <c>_meta</c> key of an embedded resource that holds a link's contents. Its value is the link's URI.</summary>
    public const string LinkKey = "hyperspace/link";

    private const int MaxDescriptionLength = 300;
    private static readonly JsonWriterOptions RelaxedWriterOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Converts a content block to MCP's JSON format.</summary>
    /// <param name="block">A block returned by <see cref="Read"/> or <see cref="Sanitize"/>.</param>
    public static JsonObject ToJson(ContentBlock block)
    {
        var json = StrictJson.ParseNode(block.Json)!.AsObject();
        if (!block.Data.IsEmpty)
        {
            var data = Convert.ToBase64String(block.Data.Span);
            if (json["resource"] is JsonObject resource)
            {
                resource["blob"] = data;
            }
            else
            {
                json["data"] = data;
            }
        }

        return json;
    }

    /// <summary>Returns the plain text of blocks in MCP's JSON format. Files without text and links are described in brackets.</summary>
    public static string ToText(IEnumerable<JsonElement> blocks) => ToText(blocks.Select(Read).OfType<ContentBlock>());

    /// <summary>Compares a block with a value that may be its copy. Python writes a block's absent members as null in a result's data.</summary>
    public static bool EqualsWithoutNulls(JsonElement a, JsonElement b)
    {
        if (a.ValueKind != JsonValueKind.Object || b.ValueKind != JsonValueKind.Object)
        {
            return a.ValueKind == b.ValueKind && JsonElement.DeepEquals(a, b);
        }

        var (left, right) = (GetMembers(a), GetMembers(b));
        return left.Count == right.Count && left.All(member => EqualsWithoutNulls(member.First(), right[member.Key].FirstOrDefault()));

        static ILookup<string, JsonElement> GetMembers(JsonElement value) =>
            value.EnumerateObject().Where(member => member.Value.ValueKind != JsonValueKind.Null).ToLookup(member => member.Name, member => member.Value);
    }

    /// <summary>Returns the plain text of blocks. Files without text and links are described in brackets.</summary>
    internal static string ToText(IEnumerable<ContentBlock> blocks) => string.Join('\n', blocks.Select(b => GetText(b) ?? $"[{Describe(b)}]"));

    /// <summary>
    /// Parses an MCP content block, or returns null if the block is invalid and cannot be forwarded. Data that is not valid base64 is kept as a string.
    /// </summary>
    internal static ContentBlock? Read(JsonElement block)
    {
        if (block.ValueKind != JsonValueKind.Object)
        {
            return null;
        }

        var data = ByteString.Empty;
        var text = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(text, RelaxedWriterOptions))
        {
            var isResource = block.TryGetProperty("resource", out var resource) && resource.ValueKind == JsonValueKind.Object;
            writer.WriteStartObject();
            foreach (var member in block.EnumerateObject())
            {
                if (isResource && member.NameEquals("resource") && member.Value.ValueKind == JsonValueKind.Object)
                {
                    writer.WriteStartObject(member.Name);
                    foreach (var inner in member.Value.EnumerateObject())
                    {
                        Copy(inner, inner.NameEquals("blob"), writer, ref data);
                    }

                    writer.WriteEndObject();
                }
                else
                {
                    Copy(member, !isResource && member.NameEquals("data"), writer, ref data);
                }
            }

            writer.WriteEndObject();
        }

        return Sanitize(new ContentBlock { Json = Encoding.UTF8.GetString(text.WrittenSpan), Data = data });
    }

    /// <summary>Sanitizes a block from another peer so that <see cref="ToJson"/> can convert it. Returns null if the block is invalid.</summary>
    internal static ContentBlock? Sanitize(ContentBlock block)
    {
        if (UntrustedJson.Sanitize(block.Json) is not { } json)
        {
            return null;
        }

        // Only the references in a structured result are checked, and an SDK would pass on one from a block with its own rights.
        using var document = StrictJson.Parse(json);
        return document.RootElement.GetStringOrNull("type") is not null && FileRef.FindAll(json).Count == 0
            ? new ContentBlock { Json = json, Data = block.Data }
            : null;
    }

    /// <summary>Returns whether the block contains only text. Such a block is redundant, because the tool result already includes the same text.</summary>
    internal static bool IsPlainText(ContentBlock block)
    {
        using var document = StrictJson.Parse(block.Json);
        return document.RootElement.GetStringOrNull("type") == "text"
            && document.RootElement.GetStringOrNull("text") is not null
            && document.RootElement.GetPropertyCount() == 2;
    }

    /// <summary>Returns whether the block is an embedded file.</summary>
    internal static bool IsResource(ContentBlock block)
    {
        using var document = StrictJson.Parse(block.Json);
        return document.RootElement.GetStringOrNull("type") == "resource";
    }

    /// <summary>Returns the text of a block or of its embedded resource, or null if there is no text.</summary>
    internal static string? GetText(ContentBlock block)
    {
        using var document = StrictJson.Parse(block.Json);
        if (document.RootElement.GetStringOrNull("text") is { } text)
        {
            return text;
        }

        return document.RootElement.TryGetProperty("resource", out var resource) ? resource.GetStringOrNull("text") : null;
    }

    /// <summary>Returns a description of a block for use in plain-text output. A link is never shortened, because part of a URL is useless.</summary>
    internal static string Describe(ContentBlock block)
    {
        using var document = StrictJson.Parse(block.Json);
        var root = document.RootElement;
        var inner = root.TryGetProperty("resource", out var resource) ? resource : root;
        var type = root.GetStringOrNull("type");
        string?[] parts = [type, root.GetStringOrNull("name"), inner.GetStringOrNull("mimeType"), inner.GetStringOrNull("uri")];
        var name = string.Join(' ', parts.OfType<string>());
        if (name.Length > MaxDescriptionLength && type != "resource_link")
        {
            name = $"{Truncation.ToBytes(name, MaxDescriptionLength)}…";
        }

        return block.Data.IsEmpty ? name : $"{name}, {block.Data.Length} bytes";
    }

    private static void Copy(JsonProperty member, bool isBinary, Utf8JsonWriter writer, ref ByteString data)
    {
        var mayBeBase64 = isBinary && member.Value.ValueKind == JsonValueKind.String;
        if (mayBeBase64 && member.Value.TryGetBytesFromBase64(out var bytes) && bytes.Length > 0)
        {
            data = UnsafeByteOperations.UnsafeWrap(bytes);
        }
        else
        {
            member.WriteTo(writer);
        }
    }
}
