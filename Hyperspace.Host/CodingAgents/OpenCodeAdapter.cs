using System.Text.Json.Nodes;

namespace Hyperspace.Host.CodingAgents;

/// <summary>The opencode agent. It has no hooks, so a plugin sends its events in the common format.</summary>
internal sealed class OpenCodeAdapter(UserEnvironment user)
    : AgentAdapter(user, "opencode", "opencode", user.FindPath(FolderVariable) ?? GetGlobalFolder(user), "opencode.json")
{
    private const string FolderVariable = "OPENCODE_CONFIG_DIR";
    private const string FileVariable = "OPENCODE_CONFIG";

    // opencode merges its files. The variables add to the global folder and take precedence over it.
    public override IReadOnlyList<string> Files => User.FindPath(FileVariable) is { } file ? [file] : [Path.Combine(Folder, "opencode.jsonc"), .. base.Files];

    public override string ServersProperty => "mcp";

    public override string? ProjectFile => "opencode.json";

    public override IReadOnlyList<string> FolderVariables => [FolderVariable, FileVariable, UserEnvironment.ConfigVariable];

    public override IReadOnlyList<string> ShellVariables => ["OPENCODE"];

    public override string UserInstructions => Path.Combine(Folder, "AGENTS.md");

    public override string HookFile => Path.Combine(Folder, "plugins", "hyperspace.js");

    public override IReadOnlyList<HookSubscription> Hooks => [];

    public override string HookTemplate => "opencode-plugin.js";

    public override string ToolPrefix => "hyperspace_";

    public override JsonObject CreateEntry(IReadOnlyList<string> command, JsonObject? current) => new() { ["type"] = "local", ["command"] = ToArray(command) };

    public override IEnumerable<string> FindInstructions(string folder) => FindFiles(folder, "AGENTS.md", "CLAUDE.md").Take(1);

    private static string GetGlobalFolder(UserEnvironment user) => Path.Combine(user.ConfigFolder, "opencode");
}
