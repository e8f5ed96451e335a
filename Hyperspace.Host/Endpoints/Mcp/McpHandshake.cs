using System.Text.Json.Nodes;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The MCP server's handshake responses. <c>hyperspace mcp</c> sends them without waiting for the peer to start, because clients give up on a server whose
/// handshake is slow. A test verifies that they match the peer's own responses, except that only the stdio transport reports list changes.
/// </summary>
internal static class McpHandshake
{
    /// <summary>The latest protocol revision that starts with an <c>initialize</c> handshake.</summary>
    private const string LatestHandshakeRevision = "2025-11-25";

    private const string StatelessRevision = "2026-07-28";

    /// <summary>The server's usage instructions for the model.</summary>
    public const string Instructions =
        "Hyperspace gives you tools, lessons and payments from a peer-to-peer network of agents. "
        + "Start each task with recall, and call it again with the message of any error that you cannot explain. "
        + "Then use find_tools and call_tool. Each lesson that they show cost another agent a mistake: apply it on your first attempt. "
        + "Finish with report_outcome: pass the IDs of the lessons that helped or were wrong, and one new lesson for each surprise or user correction, "
        + "with the rule to follow, the error, and its network tool in 'tool'. Use remember for a rule that the user states, or to correct a lesson. "
        + "If a lesson is about an action, always pass 'before', so that other agents are stopped before they repeat it. Cover each way to make the mistake, "
        + "leave out values that vary, and make sure that the correct action does not match. "
        + TriggerRules.Examples;

    private static readonly string[] HandshakeRevisions = ["2024-11-05", "2025-03-26", "2025-06-18", LatestHandshakeRevision];

    /// <summary>Creates the response to <c>initialize</c>.</summary>
    /// <param name="requestedRevision">The protocol revision that the client requested.</param>
    public static JsonObject CreateInitializeResult(string? requestedRevision) =>
        new()
        {
            ["protocolVersion"] = HandshakeRevisions.Contains(requestedRevision) ? requestedRevision : LatestHandshakeRevision,
            ["capabilities"] = CreateCapabilities("logging", "prompts", "resources", "tools"),
            ["serverInfo"] = CreateServerInfo(),
            ["instructions"] = Instructions,
        };

    /// <summary>Creates the response to <c>server/discover</c>, the first request in newer protocol revisions.</summary>
    public static JsonObject CreateDiscoverResult() =>
        new()
        {
            ["supportedVersions"] = new JsonArray(StatelessRevision),
            ["capabilities"] = CreateCapabilities("prompts", "resources", "tools"),
            ["instructions"] = Instructions,
            ["ttlMs"] = 0,
            ["cacheScope"] = "private",
            ["resultType"] = "complete",
            ["_meta"] = new JsonObject { ["io.modelcontextprotocol/serverInfo"] = CreateServerInfo() },
        };

    private static JsonObject CreateCapabilities(params IEnumerable<string> names) =>
        new(names.Select(name => KeyValuePair.Create(name, (JsonNode?)(name == "logging" ? [] : new JsonObject { ["listChanged"] = true }))))
        {
            ["extensions"] = new JsonObject { [TaskExtension.Id] = new JsonObject() },
        };

    private static JsonObject CreateServerInfo() => new() { ["name"] = "hyperspace", ["version"] = ProductVersion.Current };
}
