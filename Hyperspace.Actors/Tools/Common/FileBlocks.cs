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
    public static async ValueTask<IReadOnlyList<ContentBlock>> PreviewAsync(FileStore store, string? json) =>
        (await EmbedAsync(store, json, []).ConfigureAwait(false)).Blocks;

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
            // The result is paid, and its block still has a file that the store refuses.
            if ((await AddAsync(store, embedded, holders[0]).ConfigureAwait(false)).Value is { } file)
            {
                stored.Add(file);
            }
        }

        var isHeld = await store.GrantAsync(stored, holders).ConfigureAwait(false) is null;
        return result with
        {
            Blocks = (await EmbedAsync(store, result.Structured, result.Blocks).ConfigureAwait(false)).Blocks,
            Files = [.. FileRef.FindAll(result.Structured).Union(isHeld ? stored : [])],
        };
    }

    /// <summary>Appends a value's files to a result's blocks, or the whole value if it has no blocks. Also returns whether every file is embedded.</summary>
    internal static async ValueTask<(IReadOnlyList<ContentBlock> Blocks, bool IsComplete)> EmbedAsync(
        FileStore store,
        string? json,
        IReadOnlyList<ContentBlock> existing
    )
    {
        var files = FileRef.FindAll(json);
        if (files.Count == 0 && json?.Contains(LinkRef.Key, StringComparison.Ordinal) != true)
        {
            return (existing, true);
        }

        var parts = existing.Count == 0 ? TaskMessage.FromValue(json!).Parts.ToList() : [];
        parts.AddRange([.. files.Except(parts.Select(part => part.File).OfType<FileRef>()).Select(MessagePart.FromFile)]);
        var blocks = existing.ToList();
        var embedded = new HashSet<string>();
        var room = (long)FileLimits.MaxInlineBytes;

        // The limits count equal contents once, so a copy under another name must not displace a file.
        var embedsCopies = parts.Sum(part => (decimal)(part.File?.Size ?? 0)) <= room;
        var embedding = new ContentBlock?[parts.Count];

        // Small files come first, so that a document does not displace the images after it.
        foreach (var (index, file) in parts.Select(part => part.File).Index().OrderBy(entry => entry.Item?.Size))
        {
            if (file is not null && Fits(file) && (await store.ReadAsync(file).ConfigureAwait(false)).Value is { } bytes)
            {
                room -= bytes.Length;
                embedded.Add(file.Hash);
                embedding[index] = ToBlock(bytes, file.MimeType, file.Name);
            }
        }

        blocks.AddRange(parts.Zip(embedding, (part, block) => block ?? ToBlock(part with { Metadata = null })));
        return (blocks, files.All(file => embedded.Contains(file.Hash)));

        bool Fits(FileRef file) => file.Size <= room && (embedsCopies || !embedded.Contains(file.Hash));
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
        if (isText && parts.TrueForAll(part => part.Metadata is null))
        {
            return result;
        }

        parts.AddRange(result.Structured is null ? [] : TaskMessage.FromValue(result.Structured).Parts);
        var value = new TaskMessage([.. parts.Select(part => part.Metadata == "{}" ? part with { Metadata = null } : part)]).ToValue();
        return result with { Content = result.TruncationNote is null && !isText ? value : result.Content, Structured = value, Blocks = [] };
    }

    /// <summary>Returns the block of a file. The type chooses the block, and never the name.</summary>
    internal static ContentBlock ToBlock(ReadOnlyMemory<byte> bytes, string? mimeType, string? name = null)
    {
        var file = new EmbeddedFile(bytes, mimeType, name);
        var type = file.PlainType is { Length: > 0 } stated ? stated : null;
        var json = new JsonObject { ["type"] = type?.Split('/')[0], ["mimeType"] = type };
        var text = (string?)json["type"] is "image" or "audio" && !bytes.IsEmpty ? null : AddResource(json, file, type);
        if (name is { Length: > 0 })
        {
            json["name"] = name;
        }

        return new() { Json = json.ToJsonString(Unescaped), Data = text is null ? UnsafeByteOperations.UnsafeWrap(bytes) : ByteString.Empty };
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

    private static EmbeddedFile? FindFile(ContentBlock block)
    {
        using var document = StrictJson.Parse(block.Json);
        var root = document.RootElement;
        var inner = root.TryGetProperty("resource", out var resource) ? resource : root;
        var (name, mimeType) = (root.GetStringOrNull("name") ?? GetName(inner.GetStringOrNull("uri")), inner.GetStringOrNull("mimeType"));
        return root.GetStringOrNull("type") switch
        {
            "resource" when inner.GetStringOrNull("text") is { } text => new(Encoding.UTF8.GetBytes(text), mimeType, name),
            _ when !block.Data.IsEmpty || (inner.GetStringOrNull("blob") ?? inner.GetStringOrNull("data")) == "" => new(block.Data.Memory, mimeType, name),
            _ => null,
        };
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

    /// <summary>Turns a block into an embedded resource, and returns the file's text, or null if it is binary.</summary>
    private static string? AddResource(JsonObject block, EmbeddedFile file, string? type)
    {
        var text = file.Text;
        var uri = file.Name is { Length: > 0 } name
            ? $"file:///{Uri.EscapeDataString(name)}"
            : $"ni:///sha-256;{Base64Url.EncodeToString(SHA256.HashData(file.Bytes.Span))}";
        var stated = text is null && type is not null ? file.MimeType : type;
        block.Clear();
        block["type"] = "resource";
        block["resource"] = new JsonObject
        {
            ["uri"] = uri,
            ["mimeType"] = stated ?? (text is null ? DefaultType : "text/plain"),
            [text is null ? "blob" : "text"] = text ?? "",
        };
        return text;
    }
}
