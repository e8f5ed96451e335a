using Hyperspace.Actors.Common;
using Hyperspace.Client;

namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>Describes an MCP client and the locations of its user-level configuration.</summary>
/// <param name="Name">The client name that <c>hyperspace mcp install</c> accepts.</param>
/// <param name="Title">The client's display name.</param>
/// <param name="Folder">The client's configuration folder, which holds its settings, hooks, plugins and skills.</param>
/// <param name="Files">
/// The files that can list the client's MCP servers, in order of preference. The last file is created if none exists.
/// </param>
/// <param name="ServersProperty">The name of the property that lists the MCP servers.</param>
internal sealed record McpClientConfiguration(string Name, string Title, string Folder, IReadOnlyList<string> Files, string ServersProperty)
{
    public const string Claude = "claude";
    public const string Codex = "codex";
    public const string Gemini = "gemini";
    public const string OpenCode = "opencode";
    public const string Copilot = "copilot";

    /// <summary>The supported clients, with their configuration paths resolved from this process's environment.</summary>
    public static IReadOnlyList<McpClientConfiguration> All { get; } = Locate(PeerLocation.HomeDirectory, Environment.GetEnvironmentVariable);

    /// <summary>Whether the client supports the hooks and the skill.</summary>
    public bool IsCodingAgent => Name is Claude or Codex or Gemini or OpenCode or Copilot;

    /// <summary>The Agent Skill that explains when to search for lessons and when to report them.</summary>
    public string SkillFile => Path.Combine(Folder, "skills", "hyperspace-lessons", "SKILL.md");

    /// <summary>The file that records <c>--no-hooks</c>, so that a later install does not add the hooks and the skill again.</summary>
    public string NoHooksFile => Path.Combine(Folder, "hyperspace-no-hooks");

    /// <summary>Whether the client has run for this user, or is on the PATH. Other programs also write to a client's skills folder.</summary>
    public bool IsDetected =>
        Files.Any(File.Exists)
        || (Directory.Exists(Folder) && Directory.EnumerateFileSystemEntries(Folder).Any(entry => Path.GetFileName(entry) != "skills"))
        || Programs.Find(Name) is not null;

    /// <summary>Returns the supported clients. Each client's configuration paths are resolved by that client's own rules.</summary>
    /// <param name="home">The user's home directory.</param>
    /// <param name="environment">Returns the value of an environment variable.</param>
    public static IReadOnlyList<McpClientConfiguration> Locate(string home, Func<string, string?> environment)
    {
        var xdg = GetPath("XDG_CONFIG_HOME") ?? Path.Combine(home, ".config");
        var applications =
            OperatingSystem.IsMacOS() ? Path.Combine(home, "Library", "Application Support")
            : OperatingSystem.IsWindows() ? GetPath("APPDATA") ?? Path.Combine(home, "AppData", "Roaming")
            : xdg;
        var claude = GetPath("CLAUDE_CONFIG_DIR");

        // opencode merges its files. The variables add to the global folder and take precedence over it.
        var openCode = GetPath("OPENCODE_CONFIG_DIR") ?? Path.Combine(xdg, "opencode");
        string[] openCodeFiles = GetPath("OPENCODE_CONFIG") is { } file
            ? [file]
            : [Path.Combine(openCode, "opencode.jsonc"), Path.Combine(openCode, "opencode.json")];
        return
        [
            new(Claude, "Claude Code", claude ?? Path.Combine(home, ".claude"), [Path.Combine(claude ?? home, ".claude.json")], "mcpServers"),
            Create(Codex, "Codex", GetPath("CODEX_HOME") ?? Path.Combine(home, ".codex"), "config.toml", "mcp_servers"),
            Create(Gemini, "Gemini CLI", Path.Combine(GetPath("GEMINI_CLI_HOME") ?? home, ".gemini"), "settings.json"),
            new(OpenCode, "opencode", openCode, openCodeFiles, "mcp"),
            Create(Copilot, "Copilot CLI", GetPath("COPILOT_HOME") ?? Path.Combine(home, ".copilot"), "mcp-config.json"),
            Create("claude-desktop", "Claude Desktop", Path.Combine(applications, "Claude"), "claude_desktop_config.json"),
            Create("cursor", "Cursor", Path.Combine(home, ".cursor"), "mcp.json"),
            Create("vscode", "VS Code", Path.Combine(applications, "Code", "User"), "mcp.json", "servers"),
            Create("windsurf", "Windsurf", Path.Combine(home, ".codeium", "windsurf"), "mcp_config.json"),
        ];

        string? GetPath(string variable) => environment(variable) is { Length: > 0 } path ? Path.GetFullPath(path) : null;

        static McpClientConfiguration Create(string name, string title, string folder, string file, string servers = "mcpServers") =>
            new(name, title, folder, [Path.Combine(folder, file)], servers);
    }
}
