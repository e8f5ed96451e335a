using Hyperspace.Host.CodingAgents;

namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>Adds all Hyperspace features to a client's configuration, or removes them.</summary>
/// <param name="client">The client.</param>
/// <param name="dataDirectory">The data directory, which stores each <see cref="RestorePatch"/>.</param>
internal sealed class ClientInstaller(McpClientConfiguration client, string dataDirectory)
{
    /// <summary>Whether to install the hooks and the skill. If false, installing removes them. If null, the earlier install's choice applies.</summary>
    public bool? WithHooks { get; init; }

    /// <summary>Whether installing adds the permissions of <see cref="PermissionFeature"/>. If false, the current permissions are kept.</summary>
    public bool AllowsReading { get; init; }

    /// <summary>Whether uninstalling keeps an entry that connects over HTTP, which only the user can have written.</summary>
    public bool KeepsHttpEntry { get; init; }

    /// <summary>Returns the changes that <see cref="Install"/> would make.</summary>
    public FileChanges PlanInstall(ServerCommand server)
    {
        var changes = new FileChanges();
        var launcher = ClientLauncher.For(client);
        ServerEntryFeature.Install(client, launcher.Install(server, changes), changes);
        if (client is not AgentAdapter agent)
        {
            return changes;
        }

        if (WithHooks ?? !File.Exists(agent.NoHooksFile))
        {
            AddHooks(agent, server, launcher, changes);
        }
        else
        {
            OmitHooks(agent, changes);
        }

        if (AllowsReading)
        {
            PermissionFeature.Install(agent, changes);
        }

        return changes;
    }

    /// <summary>Returns the changes that <see cref="Uninstall"/> would make.</summary>
    public FileChanges PlanUninstall()
    {
        var changes = RemoveFeatures(basis: null);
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
        UpdateRestorePatches(changes);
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

    /// <summary>Saves a patch for each file that is changed for the first time, unless removing the features already restores its text.</summary>
    private void UpdateRestorePatches(FileChanges changes)
    {
        var alreadyInstalled = RemoveFeatures(basis: null).Changed;
        var uninstalled = RemoveFeatures(changes);
        var firstChanges = changes.Changed.Where(change => alreadyInstalled.All(other => other.Path != change.Path));
        foreach (var (path, before, _) in firstChanges)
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
    }

    private FileChanges RemoveFeatures(FileChanges? basis)
    {
        var changes = new FileChanges(basis);
        ServerEntryFeature.Uninstall(client, changes, KeepsHttpEntry);
        if (client is AgentAdapter agent)
        {
            PermissionFeature.Uninstall(agent, changes);
            HookFeature.Uninstall(agent, changes);
            ManagedFile.Delete(agent.SkillFile, changes);
            ManagedFile.Delete(agent.NoHooksFile, changes);
        }

        ManagedFile.Delete(ClientLauncher.For(client).FullName, changes);
        return changes;
    }

    private static void AddHooks(AgentAdapter agent, ServerCommand server, ClientLauncher launcher, FileChanges changes)
    {
        ManagedFile.Delete(agent.NoHooksFile, changes);
        HookFeature.Install(agent, server, launcher, changes);
        if (ManagedFile.Write(agent.SkillFile, ManagedFile.ReadTemplate("SKILL.md"), changes))
        {
            changes.Notes.Add($"{agent.SkillFile} will be written, a short skill about lessons.");
        }
    }

    private static void OmitHooks(AgentAdapter agent, FileChanges changes)
    {
        var earlier = changes.Changed;
        ManagedFile.Delete(agent.SkillFile, changes);
        HookFeature.Uninstall(agent, changes);
        changes.Notes.AddRange(changes.Changed.Except(earlier).Select(change => change.DescribeRemoval("The Hyperspace hooks")));
        if (ManagedFile.Write(agent.NoHooksFile, $"{ManagedFile.Marker} to record the --no-hooks option.\n", changes))
        {
            changes.Notes.Add($"{agent.NoHooksFile} will be written, so that later installs omit the hooks until you pass --hooks.");
        }
    }
}
