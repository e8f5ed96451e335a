using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Setup;

/// <summary>Checks an installation: the service, the clients' files and the hooks.</summary>
internal static class SetupDiagnosis
{
    private const string Repair = "Run 'hyperspace setup'.";

    private static readonly TimeSpan DiagnoseTimeout = TimeSpan.FromSeconds(20);

    /// <summary>Requests the peer's own diagnosis. Returns null if there is no valid response.</summary>
    public static async Task<Diagnosis?> AskPeerAsync(string data, CancellationToken cancellationToken)
    {
        try
        {
            using var api = ApiClient.ForDataDirectory(data, DiagnoseTimeout);
            return await api.CallAsync(new NodeDiagnose(), cancellationToken);
        }
        catch (CommandException)
        {
            return null;
        }
    }

    /// <summary>Adds the checks of the installation to the peer's diagnosis.</summary>
    public static async Task<Diagnosis> ExtendAsync(Diagnosis peer, string data, bool isRunning, CancellationToken cancellationToken)
    {
        // Without setup, the user chose which clients to connect, and has no service.
        var isSetUp = UserService.IsSetUp(data);
        var plans = ClientPlan.ForDetected(data);
        var checks = plans.Where(plan => isSetUp || plan.IsConnected).ToDictionary(plan => plan.Client.Name, plan => CheckClient(plan, isSetUp));
        if (isSetUp)
        {
            if (checks.Count == 0)
            {
                checks["agents"] = Findings.Warning("agents", "No coding agent was found.", "Install one, then run 'hyperspace setup'.");
            }

            checks["variables"] = CheckVariables(data);

            var service = UserService.For(data);
            var hasManager = await UserService.TryRunAsync(service.Probe, cancellationToken);
            if (hasManager)
            {
                checks["service"] = await CheckServiceAsync(service, cancellationToken);
            }
        }

        var hooks = isRunning ? await new HookDiagnosis(data, cancellationToken).CheckAsync(KnownClients.Agents) : [];
        foreach (var (part, finding) in hooks)
        {
            checks[part] = finding;
        }

        return Findings.ToDiagnosis([.. peer.Checked, .. checks.Keys], [.. peer.Findings, .. checks.Values]) with
        {
            Disk = peer.Disk,
        };
    }

    private static async Task<Finding?> CheckServiceAsync(UserService service, CancellationToken cancellationToken)
    {
        var isEnabled = service.IsCurrent && await UserService.TryRunAsync(service.Query, cancellationToken);
        return isEnabled
            ? null
            : Findings.Warning("service", $"The {service.Title} is missing, disabled or out of date, so the peer may not start at login.", Repair);
    }

    private static Finding? CheckVariables(string data)
    {
        if (SavedVariables.DescribeUnsaved(data) is not { } unsaved)
        {
            return null;
        }

        return Findings.FromMessage("variables", unsaved, Repair) with
        {
            Severity = "warning",
        };
    }

    private static Finding? CheckClient(ClientPlan plan, bool isSetUp)
    {
        var repair = isSetUp ? Repair : $"Run 'hyperspace mcp install {plan.Client.Name}'.";
        var client = plan.Client;
        if (plan.Problem is { } problem)
        {
            return Findings.FromMessage(client.Name, problem, repair);
        }

        if (!plan.IsConnected)
        {
            return Findings.Warning(client.Name, $"{client.Title} is not connected to this peer.", repair);
        }

        if (plan.Changes is [var first, ..])
        {
            return Findings.Broken(client.Name, $"The Hyperspace entries in {first.Path} are missing or out of date.", repair);
        }

        if (ServerEntryFeature.FindDisablingFile(client) is { } file)
        {
            return Findings.Warning(client.Name, $"{client.Title} does not start the MCP server.", $"Enable the 'hyperspace' entry in {file}.");
        }

        return null;
    }
}
