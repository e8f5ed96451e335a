namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>Adds all Hyperspace features to a client's configuration, or removes them.</summary>
/// <param name="client">The client.</param>
/// <param name="dataDirectory">The data directory, which stores each <see cref="RestorePatch"/>.</param>
internal sealed class ClientInstaller(McpClientConfiguration client, string dataDirectory)
{
    /// <summary>Whether to install the hooks and the skill. If false, installing removes them. If null, the earlier install's choice applies.</summary>
    public bool? WithHooks { get; init; }

    /// <summary>Whether uninstalling keeps an entry that connects over HTTP, which only the user can have written.</summary>
    public bool KeepsHttpEntry { get; init; }

    /// <summary>Returns the changes that <see cref="Install"/> would make.</summary>
    public FileChanges PlanInstall(ServerCommand server)
    {
        var changes = new FileChanges();
        var withHooks = WithHooks ?? !File.Exists(client.NoHooksFile);
        ManagedFile.Delete(withHooks ? client.NoHooksFile : client.SkillFile, changes);
        if (!withHooks)
        {
            HookFeature.Uninstall(client, changes);
        }

        changes.Notes.AddRange(changes.Changed.Select(change => change.DescribeRemoval("The Hyperspace hooks")));
        ServerEntryFeature.Install(client, server, changes);
        if (withHooks)
        {
            HookFeature.Install(client, server, changes);
        }

        var (file, text, purpose) = withHooks
            ? (client.SkillFile, ManagedFile.ReadTemplate("SKILL.md"), "a short skill about lessons")
            : (client.NoHooksFile, $"{ManagedFile.Marker} to record the --no-hooks option.\n", "so that later installs omit the hooks until you pass --hooks");
        if (client.IsCodingAgent && ManagedFile.Write(file, text, changes))
        {
            changes.Notes.Add($"{file} will be written, {purpose}.");
        }

        return changes;
    }

    /// <summary>Returns the changes that <see cref="Uninstall"/> would make.</summary>
    public FileChanges PlanUninstall()
    {
        var changes = RemoveFeatures(null);
        foreach (var (path, _, after) in changes.Changed)
        {
            changes.Write(path, RestorePatch.Restore(dataDirectory, path, after ?? "") ?? after);
        }

        return changes;
    }

    /// <summary>Installs or updates the features. The files are read again, because a running client may have changed them since the preview.</summary>
    public void Install(ServerCommand server)
    {
        var changes = PlanInstall(server);
        var alreadyInstalled = RemoveFeatures(null).Changed;
        var uninstalled = RemoveFeatures(changes);
        foreach (var (path, before, _) in changes.Changed.Where(change => alreadyInstalled.All(other => other.Path != change.Path)))
        {
            if (before is not null && uninstalled.Read(path) != before)
            {
                RestorePatch.Save(dataDirectory, path, uninstalled.Read(path) ?? "", before);
            }
            else
            {
                RestorePatch.Delete(dataDirectory, path);
            }
        }

        changes.Apply(client.Folder);
    }

    /// <summary>Removes the features. A file that has not changed since the installation is restored to its original text.</summary>
    public void Uninstall()
    {
        var changes = PlanUninstall();
        changes.Apply(client.Folder);
        foreach (var change in changes.Changed)
        {
            RestorePatch.Delete(dataDirectory, change.Path);
        }
    }

    private FileChanges RemoveFeatures(FileChanges? basis)
    {
        var changes = new FileChanges(basis);
        ServerEntryFeature.Uninstall(client, changes, KeepsHttpEntry);
        HookFeature.Uninstall(client, changes);
        ManagedFile.Delete(client.SkillFile, changes);
        ManagedFile.Delete(client.NoHooksFile, changes);
        return changes;
    }
}
