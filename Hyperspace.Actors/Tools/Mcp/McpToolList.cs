using System.Text.Json;
using System.Text.Json.Nodes;
using ModelContextProtocol;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>The tools of an MCP server, from all pages of <c>tools/list</c>.</summary>
/// <param name="Tools">The tools, keyed by their names on the server.</param>
/// <param name="Warning">A warning that the list may be incomplete, or null if it ended normally.</param>
internal sealed record McpToolList(IReadOnlyDictionary<string, McpTool> Tools, string? Warning = null)
{
    private const int MaxPages = 256;
    private const int MaxToolListLength = 16 * 1024 * 1024;

    /// <summary>Reads every page of a server's tool list.</summary>
    /// <param name="requestPage">Sends a <c>tools/list</c> request with the given parameters and returns its result.</param>
    /// <exception cref="IOException">The list is too large or has too many pages.</exception>
    public static async Task<McpToolList> ReadAsync(Func<JsonObject, Task<JsonElement>> requestPage)
    {
        var tools = new Dictionary<string, McpTool>(StringComparer.Ordinal);
        var cursors = new HashSet<string>(StringComparer.Ordinal);
        string? cursor = null;
        var length = 0L;
        for (var page = 0; page < MaxPages; page++)
        {
            JsonElement response;
            try
            {
                response = await requestPage(cursor is null ? [] : new JsonObject { ["cursor"] = cursor }).ConfigureAwait(false);
            }
            catch (McpProtocolException e) when (cursor is "")
            {
                // An empty cursor is valid, but some servers send it on their last page, and then reject it or start over.
                return new McpToolList(tools, e.ErrorCode == McpErrorCode.InvalidParams ? null : Warn("failed on its empty tools/list cursor", tools.Count));
            }

            var knownCount = tools.Count;
            foreach (var tool in McpTool.ParseList(response))
            {
                length += tool.Description.Length + tool.InputSchema.Length;
                tools[tool.Name] = tool;
            }

            if (length > MaxToolListLength)
            {
                throw new IOException($"The server's tool descriptions and schemas exceed {MaxToolListLength} characters in total.");
            }

            var hasStartedOver = cursor is "" && tools.Count == knownCount;
            cursor = GetNextCursor(response);
            if (cursor is null)
            {
                return new McpToolList(tools);
            }

            // Some servers repeat the cursor on their last page. Following it would return the same tools forever.
            if (!cursors.Add(cursor))
            {
                return new McpToolList(tools, hasStartedOver ? null : Warn("repeated a tools/list cursor", tools.Count));
            }
        }

        throw new IOException($"The server's tool list exceeds {MaxPages} pages.");
    }

    /// <summary>Returns whether another list has the same tool definitions, in any order.</summary>
    public bool HasSameTools(McpToolList other) =>
        Tools.Count == other.Tools.Count && Tools.Values.All(tool => other.Tools.GetValueOrDefault(tool.Name) == tool);

    private static string? GetNextCursor(JsonElement response) =>
        response.TryGetProperty("nextCursor", out var next) && next.ValueKind == JsonValueKind.String ? next.GetString() : null;

    private static string Warn(string fault, int toolCount) =>
        $"The MCP server {fault} after {toolCount} tools, so its tool list may be incomplete. "
        + "If tools are missing, update the server and register it again.";
}
