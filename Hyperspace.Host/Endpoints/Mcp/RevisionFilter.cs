using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Restricts tool results to the blocks of the client's protocol revision, because a client rejects a whole result for one unknown block. After
/// <see cref="ShownFiles"/>, a link is the only block that some revisions lack.
/// </summary>
internal static class RevisionFilter
{
    // Revisions are dates, so they sort as strings. This revision also introduced the header that names it, so a request without one is older.
    private const string FirstRevisionWithLinks = "2025-06-18";

    /// <summary>Adds the filter to an MCP server.</summary>
    public static void AddTo(McpServerOptions options) =>
        options.Filters.Request.CallToolFilters.Add(next =>
            async (request, cancellationToken) => Apply(await next(request, cancellationToken), request.JsonRpcRequest.Context?.ProtocolVersion)
        );

    /// <summary>Returns a result in the forms of a revision. The argument is not changed, because another request may share it.</summary>
    public static CallToolResult Apply(CallToolResult result, string? revision)
    {
        if (string.CompareOrdinal(revision, FirstRevisionWithLinks) >= 0 || !result.Content.Any(block => block is ResourceLinkBlock))
        {
            return result;
        }

        var text = string.Join('\n', result.Content.OfType<TextContentBlock>().Select(block => block.Text));
        var content = result.Content.Select(block => block is ResourceLinkBlock ? ToText(block, text) : block).OfType<ContentBlock>();
        return new CallToolResult { Content = [.. content], IsError = result.IsError };
    }

    // A stranger's quoted output already names its links.
    private static TextContentBlock? ToText(ContentBlock link, string resultText)
    {
        var json = JsonSerializer.SerializeToElement(link, McpJsonUtilities.DefaultOptions);
        return resultText.Contains(ContentBlocks.ToText([json]), StringComparison.Ordinal) ? null : new() { Text = ReadableJson.Format(json) };
    }
}
