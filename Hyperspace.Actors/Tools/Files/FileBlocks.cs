using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Files;

/// <summary>Converts between file references and MCP content blocks, which embed a file's bytes.</summary>
public static class FileBlocks
{
    private const string DefaultType = "application/octet-stream";

    private static readonly JsonSerializerOptions Unescaped = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns a value as blocks for a model, or no blocks if it has no file or link. Files beyond the inline limit are only described.</summary>
    public static async ValueTask<IReadOnlyList<ContentBlock>> PreviewAsync(FileStore store, string? json) =>
        (await EmbedAsync(store, json, []).ConfigureAwait(false)).Blocks;

    /// <summary>Adds the preview of a result's files to its blocks.</summary>
    internal static async ValueTask<InvocationResult> PreviewAsync(FileStore store, InvocationResult result) =>
        result with
        {
            Blocks = (await EmbedAsync(store, result.Structured, result.Blocks).ConfigureAwait(false)).Blocks,
        };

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
        foreach (var part in parts)
        {
            if (part.File is { } file && Fits(file) && (await store.ReadAsync(file).ConfigureAwait(false)).Value is { } bytes)
            {
                room -= bytes.Length;
                embedded.Add(file.Hash);
                blocks.Add(ToBlock(file, bytes));
            }
            else
            {
                var block = part.Link is { } link ? ToJson(link) : new JsonObject { ["type"] = "text", ["text"] = part.Text ?? part.Content };
                blocks.Add(new() { Json = block.ToJsonString() });
            }
        }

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

        if (parts.TrueForAll(part => part.Text is not null))
        {
            return result;
        }

        parts.AddRange(result.Structured is null ? [] : TaskMessage.FromValue(result.Structured).Parts);
        var value = new TaskMessage(parts).ToValue();
        return result with { Content = result.TruncationNote is null ? value : result.Content, Structured = value, Blocks = [] };
    }

    private static async Task<Reply<MessagePart>> ToPartAsync(FileStore store, ContentBlock block, FileHolder holder)
    {
        using var document = StrictJson.Parse(block.Json);
        var root = document.RootElement;
        var inner = root.TryGetProperty("resource", out var resource) ? resource : root;
        var (type, uri, mimeType) = (root.GetStringOrNull("type"), inner.GetStringOrNull("uri"), inner.GetStringOrNull("mimeType"));
        if (type == "resource_link" && uri is not null)
        {
            return MessagePart.FromLink(new(uri, mimeType, root.GetStringOrNull("name")));
        }

        if (type is not ("resource" or "image" or "audio"))
        {
            return MessagePart.FromText(ContentBlocks.GetText(block) ?? block.Json);
        }

        using var content = new MemoryStream(inner.GetStringOrNull("text") is { } text ? Encoding.UTF8.GetBytes(text) : block.Data.ToByteArray());
        var stored = await store.AddAsync(content, root.GetStringOrNull("name") ?? GetName(uri), mimeType, holder).ConfigureAwait(false);
        return stored.IsRefused ? stored.Refusal : MessagePart.FromFile(stored.Value);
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

    private static ContentBlock ToBlock(FileRef file, byte[] bytes)
    {
        // A model reads a file only as text. JSON would need six bytes for a control character.
        var mayBeText = file.MimeType is null or "application/json" || file.MimeType.StartsWith("text/", StringComparison.Ordinal);
        var isText = mayBeText && Utf8.IsValid(bytes) && !bytes.AsSpan().ContainsAnyInRange<byte>(0, 8);
        if (file.Name is null && !isText)
        {
            return ContentBlocks.FromBytes(bytes, file.MimeType ?? DefaultType);
        }

        var resource = new JsonObject { ["uri"] = $"file:///{Uri.EscapeDataString(file.Name ?? "result")}" };
        resource[isText ? "text" : "blob"] = isText ? Encoding.UTF8.GetString(bytes) : "";
        if (file.MimeType is not null)
        {
            resource["mimeType"] = file.MimeType;
        }

        var json = new JsonObject { ["type"] = "resource", ["resource"] = resource }.ToJsonString(Unescaped);
        return new() { Json = json, Data = isText ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(bytes) };
    }
}
