using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// Converts <c>tools/call</c> responses to tool results and preserves their content blocks. This class parses the JSON itself, because the MCP client library
/// rejects an entire result if one block has an unknown type. Future MCP revisions will add block types that the library does not know.
/// </summary>
internal static class McpResultConverter
{
    private const int MaxScalarLength = 64;
    private const int MaxShownDataLength = 64 * 1024;

    /// <summary>Converts a response to a tool result, skipping parts that cannot be parsed.</summary>
    /// <param name="result">The response's result, as sanitized by <see cref="McpMessageStream"/>.</param>
    /// <param name="isWrapped">The tool's <see cref="McpTool.WrapsResult"/>.</param>
    /// <param name="linked">The blocks with the contents of the result's links.</param>
    public static ToolRunResult ToResult(JsonElement result, bool isWrapped = false, params IEnumerable<JsonElement> linked)
    {
        var content = default(JsonElement);
        if (
            result.ValueKind != JsonValueKind.Object
            || (result.TryGetProperty("content", out content) && content.ValueKind is not (JsonValueKind.Array or JsonValueKind.Null))
        )
        {
            return InvalidResult("expected an object with a content array.");
        }

        if (content.ValueKind == JsonValueKind.Undefined && result.TryGetProperty("task", out _))
        {
            return InvalidResult("the response is an asynchronous task, which the bridge does not support.");
        }

        var isError = result.GetBooleanOrFalse("isError");
        var (data, blocks) = Unwrap(result.GetPropertyOrDefault("structuredContent"), [.. result.GetArrayOrEmpty("content")], isWrapped && !isError);
        return ReadResult(data, FileCopies.OmitFromText([.. blocks, .. linked]), isError);
    }

    // MCP requires an object, so a server wraps any other value in one member, and repeats the value as blocks. Only one form is kept.
    private static (JsonElement? Data, List<JsonElement> Blocks) Unwrap(JsonElement structured, List<JsonElement> blocks, bool isWrapped)
    {
        if (structured.ValueKind is JsonValueKind.Undefined or JsonValueKind.Null)
        {
            return (null, blocks is [var only] && FindQuotedScalar(only) is { } scalar ? [CreateText(scalar)] : blocks);
        }

        var hasOneMember = structured.ValueKind == JsonValueKind.Object && structured.GetPropertyCount() == 1;
        var value = hasOneMember ? structured.EnumerateObject().First().Value : structured;
        if (ConsistsOfBlocks(value, blocks))
        {
            // A model would read the copy's files as base64.
            return (null, blocks);
        }

        if (!isWrapped || !hasOneMember || !structured.TryGetProperty(McpTool.WrapperMember, out _))
        {
            return (structured, blocks);
        }

        if (!AreGeneratedFrom(value, blocks))
        {
            return (value, blocks);
        }

        // The data is kept, because the official SDK's text flattens nested lists and omits None.
        return value.ValueKind == JsonValueKind.String ? (null, [CreateText(value)]) : (value, []);
    }

    // The official Python SDK returns a datetime or a UUID only as JSON text, and its own tools reject the quotes.
    private static JsonElement? FindQuotedScalar(JsonElement block)
    {
        if (block.GetStringOrNull("text") is not (['"', .., '"'] and { Length: <= MaxScalarLength } text) || UntrustedJson.Sanitize(text) is not { } json)
        {
            return null;
        }

        var value = JsonElement.Parse(json);
        return value.TryGetDateTime(out _) || value.TryGetGuid(out _) ? value : null;
    }

    private static JsonElement CreateText(JsonElement text) => JsonSerializer.SerializeToElement(new { type = "text", text });

    private static bool ConsistsOfBlocks(JsonElement value, List<JsonElement> blocks)
    {
        var items = Flatten(value).ToList();
        return items.Count == blocks.Count && items.Exists(item => item.ValueKind == JsonValueKind.Object) && items.Zip(blocks, IsBlock).All(isSame => isSame);
    }

    private static bool IsBlock(JsonElement item, JsonElement block) =>
        item.ValueKind == JsonValueKind.String ? item.GetString() == block.GetStringOrNull("text") : ContentBlocks.EqualsWithoutNulls(item, block);

    // A server writes a string as it is, and any other value as JSON. Other content is the author's own.
    private static bool AreGeneratedFrom(JsonElement value, List<JsonElement> blocks)
    {
        var strings = Flatten(value).Where(item => item.ValueKind == JsonValueKind.String).Select(item => item.GetString()).ToHashSet();
        return blocks.TrueForAll(block => block.GetStringOrNull("text") is { } text && (strings.Contains(text) || UntrustedJson.Sanitize(text) is not null));
    }

    private static IEnumerable<JsonElement> Flatten(JsonElement value) =>
        value.ValueKind == JsonValueKind.Array ? value.EnumerateArray().SelectMany(Flatten) : [value];

    private static ToolRunResult ReadResult(JsonElement? data, IEnumerable<JsonElement> content, bool isError)
    {
        var parsedBlocks = content.Select(ContentBlocks.Read).ToList();
        var structured = data is { } json ? UntrustedJson.Sanitize(json.GetRawText()) : null;
        IReadOnlyList<ContentBlock> blocks = [.. parsedBlocks.OfType<ContentBlock>()];
        var isComplete = blocks.Count == parsedBlocks.Count && (structured is not null || data is null);
        if (!isComplete && blocks.Count == 0 && structured is null)
        {
            return InvalidResult("none of its content could be parsed.");
        }

        var run = CreateResult(blocks, ShowData(data, content, blocks), structured, isError);
        if (isComplete)
        {
            return run;
        }

        return run with
        {
            TruncationNote = run.TruncationNote ?? "Parts of the MCP server's result could not be parsed.",
        };
    }

    // Middleware gives a model the result's text and its files, so data beside nothing but files belongs in the text.
    private static string ShowData(JsonElement? data, IEnumerable<JsonElement> content, IReadOnlyList<ContentBlock> blocks)
    {
        var text = ContentBlocks.ToText(blocks);
        var hasOnlyFiles = blocks.Count > 0 && blocks.All(block => ContentBlocks.GetText(block) is null);
        var shown = hasOnlyFiles && data is { } value ? UntrustedJson.Sanitize(FileCopies.Omit(value, content).GetRawText()) : null;
        return shown?.Length <= MaxShownDataLength ? $"{text}\n{shown}" : text;
    }

    private static ToolRunResult CreateResult(IReadOnlyList<ContentBlock> blocks, string text, string? structured, bool isError)
    {
        if (blocks is [var only] && ContentBlocks.IsPlainText(only))
        {
            blocks = [];
        }

        if (isError)
        {
            var message = text.Length > 0 ? text : "The tool failed without an error message.";

            // MCP reports invalid arguments in the same way as any other failure of a tool.
            return ToolRunResult.Failure(ErrorCodes.ToolFailed, message, text, structured, blocks) with
            {
                IsRejected = true,
            };
        }

        return ToolRunResult.Success(text, structured, blocks);
    }

    private static ToolRunResult InvalidResult(string reason) =>
        ToolRunResult.Failure(ErrorCodes.BridgeFailed, $"Invalid result from the MCP server: {reason}");
}
