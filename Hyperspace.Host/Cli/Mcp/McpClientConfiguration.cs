using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>An MCP client whose configuration is a JSON file.</summary>
/// <param name="Name">As the verb takes it.</param>
/// <param name="Title">As people know it.</param>
/// <param name="File">Its configuration.</param>
/// <param name="Member">The member that has the servers.</param>
internal sealed record McpClientConfiguration(string Name, string Title, string File, string Member)
{
    /// <summary>Those that are known, with where they keep their configuration.</summary>
    public static IReadOnlyList<McpClientConfiguration> All { get; } = Known(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), Applications());

    /// <summary>The whole configuration with this server in it; all else stays as it is.</summary>
    /// <param name="text">The file's content; null when there is none.</param>
    /// <param name="command">What the client starts.</param>
    /// <param name="arguments">Its arguments.</param>
    /// <exception cref="CommandException">The file is no JSON object, or has comments, which would be lost.</exception>
    public string With(string? text, string command, IReadOnlyList<string> arguments)
    {
        JsonObject configuration;
        try
        {
            configuration = string.IsNullOrWhiteSpace(text) ? [] : StrictJson.ParseNode(text) as JsonObject ?? throw new JsonException("it is no object");
        }
        catch (JsonException e)
        {
            throw new CommandException($"{File} cannot be changed without loss ({e.Message}). Add the server to it by hand, as shown.");
        }

        if (configuration[Member] is not JsonObject servers)
        {
            configuration[Member] = servers = [];
        }

        servers["hyperspace"] = Entry(command, arguments);
        return configuration.ToJsonString(new JsonSerializerOptions(JsonText.Plain) { WriteIndented = true }) + "\n";
    }

    /// <summary>What the configuration has of this server.</summary>
    public static JsonObject Entry(string command, IReadOnlyList<string> arguments) =>
        new() { ["command"] = command, ["args"] = new JsonArray([.. arguments.Select(a => (JsonNode?)a)]) };

    private static string Applications() =>
        OperatingSystem.IsMacOS()
            ? Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), "Library", "Application Support")
            : Environment.GetFolderPath(Environment.SpecialFolder.ApplicationData, Environment.SpecialFolderOption.DoNotVerify);

    private static McpClientConfiguration[] Known(string home, string applications) =>
        [
            new("claude", "Claude Code", Path.Combine(home, ".claude.json"), "mcpServers"),
            new("claude-desktop", "Claude Desktop", Path.Combine(applications, "Claude", "claude_desktop_config.json"), "mcpServers"),
            new("cursor", "Cursor", Path.Combine(home, ".cursor", "mcp.json"), "mcpServers"),
            new("vscode", "VS Code", Path.Combine(applications, "Code", "User", "mcp.json"), "servers"),
            new("windsurf", "Windsurf", Path.Combine(home, ".codeium", "windsurf", "mcp_config.json"), "mcpServers"),
            new("gemini", "Gemini CLI", Path.Combine(home, ".gemini", "settings.json"), "mcpServers"),
        ];
}
