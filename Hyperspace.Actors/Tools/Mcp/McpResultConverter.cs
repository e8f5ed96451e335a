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
    /// <summary>Converts a response to a tool result, skipping parts that cannot be parsed.</summary>
    /// <param name="result">The response's result, as sanitized by <see cref="McpMessageStream"/>.</param>
    /// <param name="linked">The blocks with the contents of the result's links.</param>
    public static ToolRunResult ToResult(JsonElement result, params IEnumerable<JsonElement> linked)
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

        return ReadResult(result, content.ValueKind == JsonValueKind.Array ? content.EnumerateArray().Concat(linked) : []);
    }

    private static ToolRunResult ReadResult(JsonElement result, IEnumerable<JsonElement> content)
    {
        var parsedBlocks = content.Select(ContentBlocks.Read).ToList();
        var hasStructured = result.TryGetProperty("structuredContent", out var json) && json.ValueKind != JsonValueKind.Null && !RepeatsBlocks(json, result);
        var structured = hasStructured ? UntrustedJson.Sanitize(json.GetRawText()) : null;
        IReadOnlyList<ContentBlock> blocks = [.. parsedBlocks.OfType<ContentBlock>()];
        var isComplete = blocks.Count == parsedBlocks.Count && (structured is not null || !hasStructured);
        if (!isComplete && blocks.Count == 0 && structured is null)
        {
            return InvalidResult("none of its content could be parsed.");
        }

        var isError = result.TryGetProperty("isError", out var flag) && flag.ValueKind == JsonValueKind.True;
        var run = CreateResult(blocks, structured, isError);
        if (isComplete)
        {
            return run;
        }

        return run with
        {
            TruncationNote = run.TruncationNote ?? "Parts of the MCP server's result could not be parsed.",
        };
    }

    // MCP requires an object, so a server wraps the copy of its blocks in one property. A model would read the copy's files as base64.
    private static bool RepeatsBlocks(JsonElement structured, JsonElement result) =>
        structured.ValueKind == JsonValueKind.Object
        && structured.GetPropertyCount() == 1
        && result.GetPropertyOrDefault("content") is { ValueKind: JsonValueKind.Array } blocks
        && blocks.GetArrayLength() > 0
        && JsonElement.DeepEquals(structured.EnumerateObject().First().Value, blocks);

    private static ToolRunResult CreateResult(IReadOnlyList<ContentBlock> blocks, string? structured, bool isError)
    {
        var text = ContentBlocks.ToText(blocks);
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
