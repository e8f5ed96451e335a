using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>Converts between files and MCP content blocks, in both directions.</summary>
public static class FileBlocks
{
    /// <summary>The <c>_meta</c> key that keeps a text block a part of its own. Its value is the part's metadata.</summary>
    internal const string PartKey = "hyperspace/part";

    private const string DefaultType = "application/octet-stream";

    private static readonly JsonSerializerOptions Unescaped = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns a value as blocks for a model, or no blocks if it has no file or link. Files beyond the inline limit are only described.</summary>
    public static async ValueTask<IReadOnlyList<ContentBlock>> PreviewAsync(FileStore store, string? json)
    {
        var (blocks, _) = await EmbedAsync(store, json, existing: []).ConfigureAwait(false);
        return blocks;
    }

    /// <summary>Returns the file that a block in MCP's JSON format embeds, or null for any other block.</summary>
    public static EmbeddedFile? FindFile(JsonElement block) => ContentBlocks.Read(block) is { } parsed ? FindFile(parsed) : null;

    /// <summary>Returns the text or the link of a block in MCP's JSON format, or null for any other block.</summary>
    public static MessagePart? FindTextOrLink(JsonElement block) =>
        (block.GetStringOrNull("type"), block.GetStringOrNull("text"), block.GetStringOrNull("uri")) switch
        {
            ("resource_link", _, { } uri) => MessagePart.FromLink(new(uri, block.GetStringOrNull("mimeType"), block.GetStringOrNull("name"))),
            (_, { } text, _) => MessagePart.FromText(text),
            _ => null,
        };

    /// <summary>Gives a call's result both forms of every file: a reference that the holders can pass on, and a block for a model.</summary>
    internal static async ValueTask<InvocationResult> CompleteAsync(FileStore store, InvocationResult result, params FileHolder[] holders)
    {
        var stored = new List<FileRef>();
        foreach (var embedded in result.Blocks.Select(FindFile).OfType<EmbeddedFile>())
        {
            // A file that the store refuses does not fail the call. The result is paid, and its block still has the file.
            var added = await AddAsync(store, embedded, holders[0]).ConfigureAwait(false);
            if (added.Value is { } file)
            {
                stored.Add(file);
            }
        }

        var ungranted = await store.GrantAsync(stored, holders).ConfigureAwait(false);
        var granted = ungranted is null ? stored : [];
        var (blocks, _) = await EmbedAsync(store, result.Structured, result.Blocks).ConfigureAwait(false);
        return result with { Blocks = blocks, Files = [.. FileRef.FindAll(result.Structured).Union(granted)] };
    }

    /// <summary>Appends a value's files to a result's blocks, or the whole value if it has no blocks. Also returns whether every file is embedded.</summary>
    internal static async ValueTask<(IReadOnlyList<ContentBlock> Blocks, bool IsComplete)> EmbedAsync(
        FileStore store,
        string? json,
        IReadOnlyList<ContentBlock> existing
    )
    {
        var files = FileRef.FindAll(json);
        var hasFileOrLink = files.Count > 0 || json?.Contains(LinkRef.Key, StringComparison.Ordinal) == true;
        if (!hasFileOrLink)
        {
            return (existing, IsComplete: true);
        }

        var parts = existing.Count == 0 ? TaskMessage.FromValue(json!).Parts.ToList() : [];
        var filesWithoutPart = files.Except(parts.Select(part => part.File).OfType<FileRef>()).ToList();
        parts.AddRange(filesWithoutPart.Select(MessagePart.FromFile));

        var blocks = existing.ToList();
        var (fileBlocks, embeddedHashes) = await ReadInlineFilesAsync(store, parts).ConfigureAwait(false);
        foreach (var (part, fileBlock) in parts.Zip(fileBlocks))
        {
            blocks.Add(fileBlock ?? ToBlock(part with { Metadata = null }));
        }

        return (blocks, IsComplete: files.All(file => embeddedHashes.Contains(file.Hash)));
    }

    /// <summary>Stores the files that a result embeds, and returns the whole result as one value in <see cref="InvocationResult.Structured"/>.</summary>
    internal static async ValueTask<Reply<InvocationResult>> StoreAsync(FileStore store, InvocationResult result, FileHolder holder)
    {
        var parts = new List<MessagePart>();
        foreach (var block in result.Blocks)
        {
            var part = await ToPartAsync(store, block, holder).ConfigureAwait(false);
            if (part.IsRefused)
            {
                return part.Refusal;
            }

            parts.Add(part.Value);
        }

        var isText = parts.TrueForAll(part => part.Text is not null);
        var isPlainText = isText && parts.TrueForAll(part => part.Metadata is null);
        if (isPlainText)
        {
            return result;
        }

        if (result.Structured is not null)
        {
            var files = result
                .Blocks.Zip(parts, (block, part) => (block.Data, part.File))
                .Where(stored => stored is { Data.IsEmpty: false, File: not null })
                .ToLookup(stored => stored.Data.ToBase64(), stored => stored.File!);
            parts.AddRange(TaskMessage.FromValue(FileCopies.ToReferences(result.Structured, files)).Parts);
        }

        // Empty metadata only kept a text block a part of its own.
        var message = new TaskMessage([.. parts.Select(part => part.Metadata == "{}" ? part with { Metadata = null } : part)]);
        var value = message.ToValue();
        var keepsContent = isText || result.TruncationNote is not null;
        return result with { Content = keepsContent ? result.Content : value, Structured = value, Blocks = [] };
    }

    /// <summary>Returns the block of a file. The type chooses the block, and never the name.</summary>
    internal static ContentBlock ToBlock(ReadOnlyMemory<byte> bytes, string? mimeType, string? name = null)
    {
        var file = new EmbeddedFile(bytes, mimeType, name);
        var type = file.PlainType is { Length: > 0 } stated ? stated : null;
        var kind = type?.Split('/')[0];

        // An image or a sound has a block of its own kind. Any other file, and an empty one, is a resource.
        var isMedia = kind is "image" or "audio" && !bytes.IsEmpty;
        var text = isMedia ? null : file.Text;
        var json = isMedia ? new JsonObject { ["type"] = kind, ["mimeType"] = type } : ToResource(file, type, text);
        if (name is { Length: > 0 })
        {
            json["name"] = name;
        }

        // Text is in the JSON, and bytes are beside it.
        var data = text is null ? UnsafeByteOperations.UnsafeWrap(bytes) : ByteString.Empty;
        return new() { Json = json.ToJsonString(Unescaped), Data = data };
    }

    /// <summary>Returns the block of a link, or else of a part's text or JSON.</summary>
    internal static ContentBlock ToBlock(MessagePart part)
    {
        var json = part.Link is { } link ? ToJson(link) : new JsonObject { ["type"] = "text", ["text"] = part.Text ?? part.Content };
        if (part.Metadata is { } metadata)
        {
            json["_meta"] = new JsonObject { [PartKey] = StrictJson.ParseNode(metadata) };
        }

        return new() { Json = json.ToJsonString(Unescaped) };
    }

    /// <summary>Reads the files that fit the inline limit. Returns each part's block, or null if it has no such file, and the files' hashes.</summary>
    private static async ValueTask<(ContentBlock?[] Blocks, HashSet<string> Hashes)> ReadInlineFilesAsync(FileStore store, List<MessagePart> parts)
    {
        var blocks = new ContentBlock?[parts.Count];
        var hashes = new HashSet<string>();
        var remainingBytes = (long)FileLimits.MaxInlineBytes;

        // The limits count equal contents once, so a copy under another name must not displace a file.
        var embedsCopies = parts.Sum(part => (decimal)(part.File?.Size ?? 0)) <= remainingBytes;

        // Small files come first, so that a document does not displace the images after it.
        var smallestFirst = parts.Select(part => part.File).Index().OrderBy(entry => entry.Item?.Size);
        foreach (var (index, file) in smallestFirst)
        {
            if (file is null || !Fits(file))
            {
                continue;
            }

            var read = await store.ReadAsync(file).ConfigureAwait(false);
            if (read.Value is { } bytes)
            {
                remainingBytes -= bytes.Length;
                hashes.Add(file.Hash);
                blocks[index] = ToBlock(bytes, file.MimeType, file.Name);
            }
        }

        return (blocks, hashes);

        bool Fits(FileRef file) => file.Size <= remainingBytes && (embedsCopies || !hashes.Contains(file.Hash));
    }

    private static EmbeddedFile? FindFile(ContentBlock block)
    {
        using var document = StrictJson.Parse(block.Json);
        var root = document.RootElement;
        var inner = root.TryGetProperty("resource", out var resource) ? resource : root;
        var name = root.GetStringOrNull("name") ?? GetName(inner.GetStringOrNull("uri"));
        var mimeType = inner.GetStringOrNull("mimeType");
        if (root.GetStringOrNull("type") == "resource" && inner.GetStringOrNull("text") is { } text)
        {
            return new EmbeddedFile(Encoding.UTF8.GetBytes(text), mimeType, name);
        }

        // An empty file has no bytes beside the JSON, so only its empty field shows that it is a file.
        var isBinaryFile = !block.Data.IsEmpty || (inner.GetStringOrNull("blob") ?? inner.GetStringOrNull("data")) == "";
        return isBinaryFile ? new EmbeddedFile(block.Data.Memory, mimeType, name) : null;
    }

    private static async Task<Reply<FileRef>> AddAsync(FileStore store, EmbeddedFile file, FileHolder holder)
    {
        using var content = new MemoryStream(file.Bytes.ToArray());
        return await store.AddAsync(content, file.Name, file.MimeType, holder).ConfigureAwait(false);
    }

    private static async Task<Reply<MessagePart>> ToPartAsync(FileStore store, ContentBlock block, FileHolder holder)
    {
        if (FindFile(block) is { } file)
        {
            var stored = await AddAsync(store, file, holder).ConfigureAwait(false);
            return stored.IsRefused ? stored.Refusal : MessagePart.FromFile(stored.Value);
        }

        using var document = StrictJson.Parse(block.Json);
        var metadata = document.RootElement.GetPropertyOrDefault("_meta").GetPropertyOrDefault(PartKey);
        var part = FindTextOrLink(document.RootElement) ?? MessagePart.FromText(block.Json);
        return part with { Metadata = metadata.ValueKind == JsonValueKind.Object ? metadata.GetRawText() : null };
    }

    // The URI of a file without a name is its hash (RFC 6920).
    private static string? GetName(string? uri) =>
        Uri.TryCreate(uri, UriKind.Absolute, out var parsed) && parsed.Scheme != "ni" ? Uri.UnescapeDataString(parsed.AbsolutePath.Split('/')[^1]) : null;

    private static JsonObject ToJson(LinkRef link)
    {
        var json = new JsonObject
        {
            ["type"] = "resource_link",
            ["uri"] = link.Url,
            ["name"] = link.Name ?? GetName(link.Url) ?? link.Url,
        };
        if (link.MimeType is not null)
        {
            json["mimeType"] = link.MimeType;
        }

        return json;
    }

    /// <summary>Returns the JSON of an embedded resource. The text is null for a binary file.</summary>
    private static JsonObject ToResource(EmbeddedFile file, string? plainType, string? text)
    {
        var uri = file.Name is { Length: > 0 } name
            ? $"file:///{Uri.EscapeDataString(name)}"
            : $"ni:///sha-256;{Base64Url.EncodeToString(SHA256.HashData(file.Bytes.Span))}";
        var resource = new JsonObject { ["uri"] = uri };
        if (text is null)
        {
            // Undecoded bytes keep the parameters of their type, such as the charset.
            var fullType = plainType is null ? null : file.MimeType;
            resource["mimeType"] = fullType ?? DefaultType;
            resource["blob"] = "";
        }
        else
        {
            resource["mimeType"] = plainType ?? "text/plain";
            resource["text"] = text;
        }

        return new JsonObject { ["type"] = "resource", ["resource"] = resource };
    }
}
