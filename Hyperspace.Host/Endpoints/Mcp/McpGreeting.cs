using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// What the MCP server says of itself. <c>hyperspace mcp</c> answers with it before the peer is up: clients take a server that is slow to greet for a
/// broken one. A test holds it against what the peer says.
/// </summary>
internal static class McpGreeting
{
    /// <summary>The newest revision that begins with a handshake.</summary>
    private const string Newest = "2025-11-25";

    private const string WithoutHandshake = "2026-07-28";

    /// <summary>How to work with the server, for the model.</summary>
    public const string Instructions =
        "Tools, lessons and payments of a peer-to-peer network of agents. For a task: recall what is known about it, find_tools, call_tool, "
        + "then report_outcome, so that the next run starts from what this one learned.";

    private static readonly string[] Handshakes = ["2024-11-05", "2025-03-26", "2025-06-18", Newest];

    /// <summary>The answer to <c>initialize</c>.</summary>
    /// <param name="asked">The revision that the client asks for.</param>
    public static JsonObject Initialized(string? asked) =>
        new()
        {
            ["protocolVersion"] = Handshakes.Contains(asked) ? asked : Newest,
            ["capabilities"] = Capabilities("logging", "prompts", "resources", "tools"),
            ["serverInfo"] = ServerInfo(),
            ["instructions"] = Instructions,
        };

    /// <summary>The answer to <c>server/discover</c>, which newer revisions begin with.</summary>
    public static JsonObject Discovered() =>
        new()
        {
            ["supportedVersions"] = new JsonArray(WithoutHandshake),
            ["capabilities"] = Capabilities("prompts", "resources", "tools"),
            ["instructions"] = Instructions,
            ["ttlMs"] = 0,
            ["cacheScope"] = "private",
            ["resultType"] = "complete",
            ["_meta"] = new JsonObject { ["io.modelcontextprotocol/serverInfo"] = ServerInfo() },
        };

    private static JsonObject Capabilities(params IEnumerable<string> names) =>
        new(names.Select(name => KeyValuePair.Create(name, (JsonNode?)new JsonObject())))
        {
            ["extensions"] = new JsonObject { [TaskExtension.Id] = new JsonObject() },
        };

    private static JsonObject ServerInfo() => new() { ["name"] = "hyperspace", ["version"] = ProductVersion.Current };
}
