using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Client;
using Hyperspace.Host.Common;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// A result divided into parts that fit the size limit of MCP clients. Text continues in the next part. Images are never split, because clients do not pass
/// their bytes to the model as text.
/// </summary>
internal sealed class ResultParts
{
    // A part that is fuller than this does not get the beginning of a long text.
    private const double MaxShareBeforeSplit = 0.9;

    private readonly List<List<ContentBlock>> _parts =
    [
        [],
    ];
    private readonly bool _isError;
    private readonly bool _isStranger;

    // Beside a link, OpenAI Agents turns a whole result into text, with its images in base64. Such a result has its links as text.
    private readonly bool _hasImage;
    private double _usedShare;

    /// <param name="blocks">The result as MCP content blocks, after <see cref="ShownFiles.Convert"/>.</param>
    /// <param name="isStranger">Whether a stranger wrote the result. A stranger's text is quoted and marked.</param>
    /// <param name="isError">Whether the result is a failure.</param>
    /// <param name="defersLinks">Whether the contents of links are left for <see cref="ReadLink"/>.</param>
    public ResultParts(IReadOnlyList<JsonElement> blocks, bool isStranger, bool isError, bool defersLinks = false)
    {
        _isError = isError;
        _isStranger = isStranger;
        _hasImage = blocks.Any(block => block.FindString("type") == "image");
        string? GetLink(JsonElement block) => defersLinks ? block.FindMember("_meta")?.FindString(ContentBlocks.LinkKey) : null;
        Linked = blocks.Where(block => GetLink(block) is not null).ToLookup(block => GetLink(block)!);
        blocks = [.. blocks.Where(block => GetLink(block) is null)];
        if (isStranger)
        {
            AddUntrusted(blocks);
            return;
        }

        foreach (var block in blocks.DefaultIfEmpty(ResultContent.CreateText("")))
        {
            Add(block);
        }
    }

    /// <summary>The embedded resources that are in no part, by the URI of their link.</summary>
    public ILookup<string, JsonElement> Linked { get; }

    /// <summary>The number of parts.</summary>
    public int Count => _parts.Count;

    /// <summary>The approximate size of all parts, in characters.</summary>
    public long Size { get; private set; }

    /// <summary>Returns one part. Every part except the last ends with instructions for requesting the next part.</summary>
    /// <param name="part">The one-based number of the part.</param>
    /// <param name="describeRequest">
    /// A function that returns the instructions for requesting a given part, such as <c>repeat the call with "part": 2</c>.
    /// </param>
    /// <exception cref="HyperspaceException">The result has fewer parts.</exception>
    public CallToolResult Get(int part, Func<int, string> describeRequest)
    {
        part = Math.Max(1, part);
        if (part > Count)
        {
            throw new HyperspaceException($"Part {part} does not exist. The result ends with part {Count}. Nothing was run or paid.");
        }

        var result = new CallToolResult { Content = [.. _parts[part - 1]], IsError = _isError ? true : null };
        if (part < Count)
        {
            result.Content.Add(
                new TextContentBlock { Text = $"Part {part} of {Count}. To get the next part, {describeRequest(part + 1)}. Nothing is run or paid again." }
            );
        }

        return result;
    }

    /// <summary>Returns the contents of a link. A stranger's text is quoted and marked.</summary>
    public IEnumerable<ResourceContents> ReadLink(string uri) =>
        from block in Linked[uri]
        let file = (TryParse(block) as EmbeddedResourceBlock)?.Resource
        where file is not null
        select _isStranger ? MarkAsUntrusted(uri, block, file) : file;

    private static ResourceContents MarkAsUntrusted(string uri, JsonElement block, ResourceContents file)
    {
        var text = GetText(file);
        if (text is null && TryParseMedia(block) is EmbeddedResourceBlock binary)
        {
            return binary.Resource;
        }

        return new TextResourceContents { Uri = uri, Text = StrangerTools.Mark(text ?? ContentBlocks.ToText([block])) };
    }

    private static ContentBlock? TryParseMedia(JsonElement block) => StrangerTools.KeepMedia(block) is { } media ? TryParse(media) : null;

    // One block that the SDK or a client cannot parse would make the whole result fail.
    private static ContentBlock? TryParse(JsonElement block)
    {
        var data = block.TryGetProperty("resource", out var resource) ? ResultContent.GetString(resource, "blob") : ResultContent.GetString(block, "data");
        var isKnownType = ResultContent.GetString(block, "type") is "image" or "audio" or "resource" or "resource_link";
        if (!isKnownType || (data is not null && !Base64.IsValid(data)))
        {
            return null;
        }

        try
        {
            return block.Deserialize<ContentBlock>(McpJsonUtilities.DefaultOptions);
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    // A model cannot read a text file in base64.
    private static string? GetText(ResourceContents file) =>
        file switch
        {
            TextResourceContents text => text.Text,
            BlobResourceContents blob when blob.MimeType?.StartsWith("text/", StringComparison.Ordinal) == true && Utf8.IsValid(blob.DecodedData.Span) =>
                Encoding.UTF8.GetString(blob.DecodedData.Span),
            _ => null,
        };

    private bool IsSentWhole(ContentBlock block) => !_hasImage || block is not ResourceLinkBlock;

    private void Add(JsonElement block)
    {
        if (TryParse(block) is { } whole && IsSentWhole(whole))
        {
            AddWhole(whole, block);
        }
        else
        {
            AddText(ReadableJson.Unescape(ResultContent.GetText(block) ?? block.GetRawText()));
        }
    }

    private void AddWhole(ContentBlock parsed, JsonElement block)
    {
        var json = block.GetRawText();
        var share = parsed is ResourceLinkBlock ? McpResultSplitter.GetShare(json) : 0;
        if (share > 0 && _usedShare + share > 1)
        {
            BeginPart();
        }

        _parts[^1].Add(parsed);
        _usedShare += share;
        Size += json.Length;
    }

    private void AddText(string text)
    {
        // A text that fits in one part stays whole, so that JSON can still be parsed.
        var share = McpResultSplitter.GetShare(text);
        if (_usedShare + share > 1 && (share <= 1 || _usedShare > MaxShareBeforeSplit))
        {
            BeginPart();
        }

        var pieces = _usedShare + share <= 1 ? [text] : McpResultSplitter.Split(text, _usedShare);
        for (var i = 0; i < pieces.Count; i++)
        {
            if (i > 0)
            {
                BeginPart();
            }

            _parts[^1].Add(new TextContentBlock { Text = pieces[i] });
        }

        _usedShare += pieces.Count == 1 ? share : McpResultSplitter.GetShare(pieces[^1]);
        Size += text.Length;
    }

    private void BeginPart()
    {
        if (_parts[^1].Count > 0)
        {
            _parts.Add([]);
        }

        _usedShare = 0;
    }

    // Quoting makes text longer, so it precedes the split. A later part may begin in the middle of a line, and needs its own prefix.
    private void AddUntrusted(IReadOnlyList<JsonElement> blocks)
    {
        var lines = new List<string>();
        var files = new List<ContentBlock>();
        foreach (var block in blocks)
        {
            if (ResultContent.GetText(block) is { } text)
            {
                lines.Add(ReadableJson.Unescape(text));
            }
            else if (StrangerTools.KeepMedia(block) is { } media && TryParse(media) is { } file)
            {
                lines.Add(ContentBlocks.ToText([media]));
                files.AddRange(IsSentWhole(file) ? [file] : []);
                Size += media.GetRawText().Length;
            }
            else
            {
                lines.Add(ReadableJson.Format(block));
            }
        }

        var quoted = UntrustedText.Quote(string.Join('\n', lines));
        _parts.Clear();
        foreach (var piece in McpResultSplitter.Split(quoted))
        {
            var quotePrefix = _parts.Count == 0 ? "" : "> ";
            _parts.Add([new TextContentBlock { Text = $"{StrangerTools.OutputHeader}\n{quotePrefix}{piece}" }]);
        }

        _parts[0].AddRange(files);
        Size += quoted.Length;
    }
}
