using Hyperspace.Client;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Setup;

/// <summary>The changes that connect one client to a peer.</summary>
/// <param name="Client">The client.</param>
/// <param name="Server">The command that the client must run, or null if the client cannot be configured.</param>
/// <param name="IsConnected">Whether the client already has an entry, a hook or a skill for this peer.</param>
/// <param name="Changes">The files to write. Empty if the client is up to date.</param>
/// <param name="Problem">The reason that the client cannot be configured, or null.</param>
internal sealed record ClientPlan(
    McpClientConfiguration Client,
    ServerCommand? Server,
    bool IsConnected,
    IReadOnlyList<FileChange> Changes,
    string? Problem = null
)
{
    /// <inheritdoc cref="ClientInstaller.AllowsReading"/>
    public bool AllowsReading { get; private init; }

    /// <summary>Plans the changes for each client on this machine. One client's invalid file does not affect the others.</summary>
    public static List<ClientPlan> ForDetected(string data, bool allowsReading = false) =>
        [.. KnownClients.All.Where(client => client.IsDetected).Select(client => For(client, data, allowsReading))];

    /// <summary>Returns the line for the preview.</summary>
    public string Describe() =>
        this switch
        {
            { Problem: not null } => $"Skip {Client.Title}. {Problem}",
            { Changes: [] } => $"Keep {Client.Title} connected.",
            _ => $"Connect {Client.Title} by editing:{string.Concat(Changes.Select(change => $"\n      {change.Path}"))}",
        };

    /// <summary>Returns the preview's line about permissions, or null if none are added.</summary>
    public string? DescribePermissions()
    {
        var hasPermissions = Client is AgentAdapter { AllowedTools: not null };
        if (!AllowsReading || Changes.Count == 0 || !hasPermissions)
        {
            return null;
        }

        return $"Let {Client.Title} call the read-only tools {string.Join(", ", PermissionFeature.Tools)} without asking (skip with --no-allow).";
    }

    /// <summary>Writes the changes. If that fails, prints the reason and returns false.</summary>
    public bool TryApply()
    {
        try
        {
            if (Changes is not [])
            {
                new ClientInstaller(Client, Server!.DataDirectory!) { AllowsReading = AllowsReading }.Install(Server);
                Print.Lines($"Connected {Client.Title}. {HookFeature.FindRemainingStep(Client)}".TrimEnd());
            }

            return true;
        }
        catch (Exception e) when (e is CommandException or IOException or UnauthorizedAccessException)
        {
            Print.Notices($"Cannot connect {Client.Title}: {e.Message} Check that its files and their folders are writable.");
            return false;
        }
    }

    /// <summary>Removes what setup wrote. The invalid files of a client that it never connected are no obstacle.</summary>
    public void Remove(string data)
    {
        var hasSkill = Client is AgentAdapter agent && File.Exists(agent.SkillFile);
        if (IsConnected || hasSkill || Client.Files.Any(MentionsHyperspace))
        {
            new ClientInstaller(Client, data) { KeepsHttpEntry = true }.Uninstall();
        }
    }

    private static bool MentionsHyperspace(string file) => File.Exists(file) && File.ReadAllText(file).Contains("hyperspace", StringComparison.Ordinal);

    private static bool IsSamePath(string first, string second) => Path.GetRelativePath(first, second) == ".";

    private static ClientPlan For(McpClientConfiguration client, string data, bool allowsReading)
    {
        try
        {
            var installer = new ClientInstaller(client, data) { AllowsReading = allowsReading };
            var current = ServerEntryFeature.ReadCommand(client, SelfProcess.GetInstalledCommand());
            var used = current.DataDirectory is { Length: > 0 } named ? named : UserService.DataDirectory ?? PeerLocation.DefaultDataDirectory;
            var isOurs = IsSamePath(used, data);
            var server = current.WithDataDirectory(isOurs ? Path.GetFullPath(used) : data);
            var isConnected = isOurs && installer.PlanUninstall().Changed.Count > 0;
            return new ClientPlan(client, server, isConnected, installer.PlanInstall(server).Changed) { AllowsReading = allowsReading };
        }
        catch (Exception e) when (e is CommandException or IOException or UnauthorizedAccessException)
        {
            return new ClientPlan(client, Server: null, IsConnected: false, Changes: [], Problem: e.Message);
        }
    }
}
