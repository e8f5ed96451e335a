using System.Text.Json;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// Turns answers to <c>tools/call</c> into runs, with their content blocks as they came; pure. Reads the JSON itself: the client library
/// gives up a whole result over one block that it doesn't know, as later revisions of MCP will have.
/// </summary>
internal static class McpResults
{
    /// <summary>The run that an answer tells of, as far as it can be read.</summary>
    /// <param name="result">The answer's result, as <see cref="McpMessageStream"/> lets it through.</param>
    public static ToolRun ToRun(JsonElement result)
    {
        var content = default(JsonElement);
        if (
            result.ValueKind != JsonValueKind.Object
            || (result.TryGetProperty("content", out content) && content.ValueKind is not (JsonValueKind.Array or JsonValueKind.Null))
        )
        {
            return NoResult("It is no object with a list of content.");
        }

        if (content.ValueKind == JsonValueKind.Undefined && result.TryGetProperty("task", out _))
        {
            return NoResult("It is a task to be asked for later, which the bridge doesn't do.");
        }

        var given = content.ValueKind == JsonValueKind.Array ? content.EnumerateArray().Select(ContentBlocks.Read).ToList() : [];
        var hasStructured = result.TryGetProperty("structuredContent", out var json) && json.ValueKind != JsonValueKind.Null;
        var structured = hasStructured ? OutsideJson.Clean(json.GetRawText()) : null;
        IReadOnlyList<ContentBlock> blocks = [.. given.OfType<ContentBlock>()];
        var isWhole = blocks.Count == given.Count && (structured is not null || !hasStructured);
        if (!isWhole && blocks.Count == 0 && structured is null)
        {
            return NoResult("Nothing of it can be read.");
        }

        var text = string.Join('\n', blocks.Select(b => ContentBlocks.TextOf(b) ?? $"[{ContentBlocks.Name(b)}]"));
        if (blocks is [var only] && ContentBlocks.IsPlainText(only))
        {
            blocks = [];
        }

        var run =
            result.TryGetProperty("isError", out var isError) && isError.ValueKind == JsonValueKind.True
                ? ToolRun.Failure(ErrorCodes.ToolFailed, text.Length > 0 ? text : "The tool failed and said nothing.", text, structured, blocks)
                : ToolRun.Success(text, structured, blocks);
        return isWhole ? run : run with { LeftOut = run.LeftOut ?? "The MCP server sent parts of the result that can't be read." };
    }

    private static ToolRun NoResult(string why) => ToolRun.Failure(ErrorCodes.BridgeFailed, $"The MCP server's answer is no MCP result: {why}");
}
