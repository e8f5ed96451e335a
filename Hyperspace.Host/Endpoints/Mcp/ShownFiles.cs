using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Shows files to MCP clients. Only image and text blocks reach every client's model intact: several clients pass on audio and embedded resources as base64
/// text. Any other file is therefore a link, which <c>resources/read</c> serves.
/// </summary>
internal static partial class ShownFiles
{
    private const string UriPrefix = "hyperspace://file/";
    private const string DefaultType = "application/octet-stream";
    private const string Remedy = "Pass a reference to a tool or a task unchanged. 'hyperspace task get' saves a task's files, and GET /files/HASH serves any.";
    private const int MaxReadBytes = 10_000_000;

    /// <summary>Replaces the blocks that embed a file, and adds the references with which a model passes the files on.</summary>
    /// <param name="blocks">The result's blocks.</param>
    /// <param name="files">The result's stored files.</param>
    /// <param name="defersLinks">Whether the contents of a server's own links stay unchanged, because the client reads them on demand.</param>
    public static IReadOnlyList<JsonElement> Convert(IReadOnlyList<JsonElement> blocks, IReadOnlyList<FileRef> files, bool defersLinks = false)
    {
        var shown = new List<JsonElement>();
        var texts = new List<(FileRef? File, string Text)>();
        var unseen = files.DistinctBy(file => file.Hash).ToList();
        foreach (var block in blocks)
        {
            var file = FileBlocks.FindFile(block);
            var hash = file?.Reference.Hash;
            var stored = files.FirstOrDefault(known => known.Hash == hash);
            unseen.RemoveAll(known => known.Hash == hash);
            if (file is null || (defersLinks && block.FindMember("_meta")?.FindString(ContentBlocks.LinkKey) is not null))
            {
                shown.Add(block);
            }
            else if (file.ReadableText is { } text)
            {
                texts.Add((stored, text));
            }
            else
            {
                shown.Add(Show(file, stored));
            }
        }

        // A long text continues in further parts of the result, so it comes last, after its reference.
        var mentions = blocks.Select(block => block.FindString("text")).OfType<string>().ToList();
        var unnamed = files.Where(file => !mentions.Exists(text => text.Contains(file.Hash, StringComparison.Ordinal)));
        shown.AddRange(unnamed.Except(texts.Take(1).Select(text => text.File).OfType<FileRef>()).Select(Describe));
        shown.AddRange(unseen.Where(file => file.Size <= MaxReadBytes).Select(CreateLink));
        shown.AddRange(unseen.Count == 0 ? [] : [ResultContent.CreateText($"{unseen.Count} of {files.Count} files are too large to show. {Remedy}")]);
        foreach (var (file, text) in texts)
        {
            shown.AddRange(file is null ? [] : [Describe(file)]);
            shown.AddRange(text.Length == 0 ? [] : [ResultContent.CreateText(text)]);
        }

        return shown;
    }

    /// <summary>Turns each string that is exactly a reference into that reference. A model writes it so if the tool's schema wants a string.</summary>
    public static JsonElement ReadReferences(JsonElement arguments) =>
        FileRef.MayContain(arguments.GetRawText()) && StrictJson.ParseNode(arguments.GetRawText()) is JsonObject members
            ? JsonSerializer.SerializeToElement(ReadReferences(members), JsonText.Plain)
            : arguments;

    /// <summary>Returns whether a URI is a file's link, which contains no text of the file's sender.</summary>
    public static bool IsLink(string? uri) => uri is not null && Link().IsMatch(uri);

    /// <summary>Returns a link without its sender's text.</summary>
    public static JsonElement CreateLink(string uri, string name = "file") =>
        JsonSerializer.SerializeToElement(
            new
            {
                type = "resource_link",
                uri,
                name,
                mimeType = GetType(uri),
                description = "Read it only if your client saves resources as files. Otherwise pass its reference on.",
            }
        );

    /// <summary>Handles <c>resources/read</c> for a file's link.</summary>
    /// <exception cref="McpProtocolException">The caller may not read the file, or it is too large for a message.</exception>
    public static async ValueTask<ReadResourceResult> ReadAsync(ClientFiles files, string uri, CancellationToken cancellationToken)
    {
        try
        {
            var hash = Link().Match(uri).Groups["hash"].Value;
            await using var content = await files.OpenAsync(hash);
            var bytes =
                content.Length <= MaxReadBytes
                    ? new byte[content.Length]
                    : throw JsonRpcException.BadParams($"The file exceeds {MaxReadBytes} bytes. Download it from the peer with GET /files/{hash}.");
            await content.ReadExactlyAsync(bytes, cancellationToken);
            return new() { Contents = [BlobResourceContents.FromBytes(bytes, uri, GetType(uri))] };
        }
        catch (JsonRpcException e)
        {
            throw new McpProtocolException(e.Message, McpErrorCode.InvalidParams) { Data = { ["uri"] = uri } };
        }
    }

    private static JsonElement Show(EmbeddedFile file, FileRef? stored) =>
        file switch
        {
            // A model's provider rejects the whole request for an image of another type.
            { PlainType: "image/png" or "image/jpeg" or "image/gif" or "image/webp", Bytes.IsEmpty: false } => JsonSerializer.SerializeToElement(
                new
                {
                    type = "image",
                    mimeType = file.PlainType,
                    data = file.Bytes,
                }
            ),
            _ when stored is not null => CreateLink(stored),
            _ => ResultContent.CreateText($"[A file of {file.Bytes.Length} bytes was not stored, and cannot be shown.]"),
        };

    private static JsonElement Describe(FileRef file) => ResultContent.CreateText($"File reference: {MessagePart.FromFile(file).Content}");

    private static JsonElement CreateLink(FileRef file) => CreateLink(ToUri(file.Hash, file.MimeType?.Split(';')[0].ToLowerInvariant()), file.Label);

    private static JsonNode? ReadReferences(JsonNode? node) =>
        node switch
        {
            JsonObject members => new JsonObject(members.Select(member => KeyValuePair.Create(member.Key, ReadReferences(member.Value)))),
            JsonArray items => new JsonArray([.. items.Select(ReadReferences)]),
            JsonValue value when value.TryGetValue(out string? text) && Reference().IsMatch(text) && TryParse(text) is { } reference => reference,
            _ => node?.DeepClone(),
        };

    private static JsonNode? TryParse(string json)
    {
        try
        {
            return StrictJson.ParseNode(json);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static string ToUri(string hash, string? type) => IsLink($"{UriPrefix}{hash}/{type}") ? $"{UriPrefix}{hash}/{type}" : UriPrefix + hash;

    private static string GetType(string uri) => Link().Match(uri).Groups["type"] is { Success: true } type ? type.Value : DefaultType;

    // A client may decode a file of a text type, and show a stranger's text to its model unmarked.
    [GeneratedRegex(
        @"^hyperspace://file/(?<hash>[0-9a-f]{64})(?:/(?<type>(?:image|audio|video)/[a-z0-9.-]{1,24}|application/(?:pdf|zip|gzip"
            + @"|vnd\.openxmlformats-officedocument\.(?:spreadsheetml\.sheet|wordprocessingml\.document|presentationml\.presentation))))?\z"
    )]
    private static partial Regex Link();

    [GeneratedRegex("""^\{\s*"\$file"\s*:\s*"[0-9a-f]{64}"[^{}]*\}\z""")]
    private static partial Regex Reference();
}
