using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>Describes an MCP client and the JSON file in which it stores its configuration.</summary>
/// <param name="Name">The client name that <c>hyperspace mcp install</c> accepts.</param>
/// <param name="Title">The client's display name.</param>
/// <param name="File">The path of the client's configuration file.</param>
/// <param name="ServersProperty">The name of the JSON property that lists the MCP servers.</param>
internal sealed record McpClientConfiguration(string Name, string Title, string File, string ServersProperty)
{
    /// <summary>The supported clients and the locations of their configuration files.</summary>
    public static IReadOnlyList<McpClientConfiguration> All { get; } =
        CreateKnownClients(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), GetApplicationDataFolder());

    /// <summary>
    /// Returns the contents of the client's configuration file with an entry for the Hyperspace MCP server added. All other settings are preserved.
    /// </summary>
    /// <param name="text">The file's current contents, or null if the file does not exist.</param>
    /// <param name="command">The command that the client runs to start the server.</param>
    /// <param name="arguments">The command's arguments.</param>
    /// <exception cref="CommandException">The file is not a JSON object, or it contains comments that would be lost.</exception>
    public string AddServer(string? text, string command, IReadOnlyList<string> arguments)
    {
        JsonObject configuration;
        try
        {
            configuration = string.IsNullOrWhiteSpace(text)
                ? []
                : StrictJson.ParseNode(text) as JsonObject ?? throw new JsonException("expected a JSON object");
        }
        catch (JsonException e)
        {
            throw new CommandException(
                $"Cannot update {File} without losing some of its content. Add the entry shown above to the file manually. Reason: {e.Message}"
            );
        }

        if (configuration[ServersProperty] is not JsonObject servers)
        {
            configuration[ServersProperty] = servers = [];
        }

        servers["hyperspace"] = CreateEntry(command, arguments);
        return configuration.ToJsonString(new JsonSerializerOptions(JsonText.Plain) { WriteIndented = true }) + "\n";
    }

    /// <summary>Creates this server's entry for a client configuration.</summary>
    public static JsonObject CreateEntry(string command, IReadOnlyList<string> arguments) =>
        new() { ["command"] = command, ["args"] = new JsonArray([.. arguments.Select(a => (JsonNode?)a)]) };

    private static string GetApplicationDataFolder() =>
        OperatingSystem.IsMacOS()
            ? Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), "Library", "Application Support")
            : Environment.GetFolderPath(Environment.SpecialFolder.ApplicationData, Environment.SpecialFolderOption.DoNotVerify);

    private static McpClientConfiguration[] CreateKnownClients(string home, string applications) =>
        [
            new("claude", "Claude Code", Path.Combine(home, ".claude.json"), "mcpServers"),
            new("claude-desktop", "Claude Desktop", Path.Combine(applications, "Claude", "claude_desktop_config.json"), "mcpServers"),
            new("cursor", "Cursor", Path.Combine(home, ".cursor", "mcp.json"), "mcpServers"),
            new("vscode", "VS Code", Path.Combine(applications, "Code", "User", "mcp.json"), "servers"),
            new("windsurf", "Windsurf", Path.Combine(home, ".codeium", "windsurf", "mcp_config.json"), "mcpServers"),
            new("gemini", "Gemini CLI", Path.Combine(home, ".gemini", "settings.json"), "mcpServers"),
        ];
}
