namespace Hyperspace.Actors.Configuration;

/// <summary>The folders in which coding agents look for skills.</summary>
/// <param name="Installed">The folders to which skills are installed. Together they reach every supported client.</param>
/// <param name="Indexed">The folders whose skills are searched.</param>
public sealed record SkillFolders(IReadOnlyList<string> Installed, IReadOnlyList<string> Indexed)
{
    /// <summary>The environment variable that replaces the home directory for skills. The value <c>off</c> selects none.</summary>
    public const string HomeVariable = "HYPERSPACE_SKILLS_HOME";

    /// <summary>No folders.</summary>
    public static SkillFolders None { get; } = new([], []);

    /// <summary>Returns the folders of the user who runs this process.</summary>
    public static SkillFolders FromEnvironment() =>
        Environment.GetEnvironmentVariable(HomeVariable) is { Length: > 0 } home
            ? Under(home)
            : Under(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), Environment.GetEnvironmentVariable("CLAUDE_CONFIG_DIR"));

    /// <summary>Returns the folders under a home directory or a project, given Claude Code's folder if it is not the default.</summary>
    public static SkillFolders Under(string root, string? claude = null)
    {
        string[] clients = [".agents", claude is { Length: > 0 } ? claude : ".claude", ".codex", ".gemini", ".copilot", ".config/opencode"];
        var folders = Array.ConvertAll(clients, client => Path.Combine(root, client, "skills"));
        return Path.IsPathFullyQualified(root) ? new(folders[..2], folders) : None;
    }
}
