namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>The file that records <c>--no-hooks</c>, so that a later install does not add the hooks and the skill again.</summary>
internal sealed class NoHooksFeature : IClientFeature
{
    /// <summary>Returns whether an earlier install omitted the hooks.</summary>
    public static bool IsInstalled(McpClientConfiguration client) => File.Exists(GetPath(client));

    /// <inheritdoc/>
    public void Install(McpClientConfiguration client, ServerCommand server, FileChanges changes)
    {
        if (client.IsCodingAgent && ManagedFile.Write(GetPath(client), $"{ManagedFile.Marker} to record the --no-hooks option.\n", changes))
        {
            changes.Notes.Add($"{GetPath(client)} will be written, so that later installs omit the hooks until you pass --hooks.");
        }
    }

    /// <inheritdoc/>
    public void Uninstall(McpClientConfiguration client, FileChanges changes) => ManagedFile.Delete(GetPath(client), changes);

    private static string GetPath(McpClientConfiguration client) => Path.Combine(client.Folder, "hyperspace-no-hooks");
}
