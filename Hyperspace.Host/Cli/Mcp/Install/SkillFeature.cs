namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>The Agent Skill that explains to a coding agent when to search for lessons and when to report them.</summary>
internal sealed class SkillFeature : IClientFeature
{
    private const string FileName = "SKILL.md";

    /// <inheritdoc/>
    public void Install(McpClientConfiguration client, ServerCommand server, FileChanges changes)
    {
        if (GetPath(client) is { } path && ManagedFile.Write(path, ManagedFile.ReadTemplate(FileName), changes))
        {
            changes.Notes.Add($"A short skill about lessons will be written to {path}.");
        }
    }

    /// <inheritdoc/>
    public void Uninstall(McpClientConfiguration client, FileChanges changes)
    {
        if (GetPath(client) is { } path)
        {
            ManagedFile.Delete(path, changes);
        }
    }

    private static string? GetPath(McpClientConfiguration client) =>
        client.IsCodingAgent ? Path.Combine(client.Folder, "skills", "hyperspace-lessons", FileName) : null;
}
