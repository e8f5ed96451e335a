using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Host.CodingAgents;

/// <summary>The supported MCP clients. To support another coding agent, add its <see cref="AgentAdapter"/> to <see cref="LocateAgents"/>.</summary>
internal static class KnownClients
{
    /// <summary>All clients, in this process's environment.</summary>
    public static IReadOnlyList<McpClientConfiguration> All => Locate(UserEnvironment.Current);

    /// <summary>The coding agents, in this process's environment.</summary>
    public static IReadOnlyList<AgentAdapter> Agents => LocateAgents(UserEnvironment.Current);

    /// <summary>The variables that coding agents set in their shells, including agents without an adapter.</summary>
    public static string[] ShellVariables => ["AI_AGENT", "CURSOR_AGENT", "QWEN_CODE", .. Agents.SelectMany(agent => agent.ShellVariables)];

    /// <summary>The strings that identify coding agents in a User-Agent header, including agents without an adapter.</summary>
    public static string[] UserAgents => ["cursor", "qwen-code", "qwencode", .. Agents.SelectMany(agent => agent.UserAgents)];

    /// <summary>The names of the Markdown files without an extension from which clients without an adapter read instructions.</summary>
    public static string[] RuleFiles => [".cursorrules", ".windsurfrules", ".clinerules"];

    /// <summary>The instruction files in a project, including those of clients without an adapter.</summary>
    public static InstructionPaths[] ProjectInstructions =>
        [
            new(@"\.cursor/rules/.+\.mdc?", ".cursor"),
            .. RuleFiles.Select(name => new InstructionPaths(Regex.Escape(name))),
            .. Agents.Select(agent => agent.ProjectInstructions),
        ];

    /// <summary>Returns a user's coding agents.</summary>
    public static IReadOnlyList<AgentAdapter> LocateAgents(UserEnvironment user) =>
        [new ClaudeCodeAdapter(user), new CodexAdapter(user), new GeminiAdapter(user), new OpenCodeAdapter(user), new CopilotAdapter(user)];

    /// <summary>Returns a user's coding agents, and the clients that only run the MCP server.</summary>
    public static IReadOnlyList<McpClientConfiguration> Locate(UserEnvironment user) =>
        [
            .. LocateAgents(user),
            new(user, "claude-desktop", "Claude Desktop", Path.Combine(user.ApplicationFolder, "Claude"), "claude_desktop_config.json"),
            new(user, "cursor", "Cursor", Path.Combine(user.Home, ".cursor"), "mcp.json") { ProjectFile = ".cursor/mcp.json" },
            new(user, "vscode", "VS Code", Path.Combine(user.ApplicationFolder, "Code", "User"), "mcp.json")
            {
                ServersProperty = "servers",
                ProjectFile = ".vscode/mcp.json",
            },
            new(user, "windsurf", "Windsurf", Path.Combine(user.Home, ".codeium", "windsurf"), "mcp_config.json"),
        ];

    /// <summary>Returns the coding agent with a name, or null if there is none.</summary>
    public static AgentAdapter? FindAgent(string name) => Agents.FirstOrDefault(agent => agent.Name == name);

    /// <summary>Returns the agents' default skill folders in a project or a home directory.</summary>
    public static SkillFolders GetSkillFolders(string root) => GetSkillFolders(new UserEnvironment(root));

    /// <summary>Returns the skill folders of a user's agents, unless <see cref="SkillFolders.HomeVariable"/> replaces them.</summary>
    public static SkillFolders GetSkillFolders(UserEnvironment user)
    {
        if (user.GetVariable(SkillFolders.HomeVariable) is { Length: > 0 } home)
        {
            return GetSkillFolders(home);
        }

        var agents = LocateAgents(user);
        string[] installed = [.. agents.Select(agent => agent.SharedSkillsFolder).Distinct().Order(StringComparer.Ordinal)];
        if (!Path.IsPathFullyQualified(user.Home))
        {
            return SkillFolders.None;
        }

        return new SkillFolders(installed, [.. installed.Union(agents.Select(agent => agent.SkillsFolder))]);
    }
}
