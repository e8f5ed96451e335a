using System.Diagnostics;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Setup;

/// <summary>Checks an installation: the service, the clients' files and the path of a lesson through a hook.</summary>
internal static class SetupDiagnosis
{
    private const string Repair = "Run 'hyperspace setup'.";

    // The first search loads the model, which can outlast several hooks on a busy machine.
    private const int MaxHookAttempts = 20;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(250);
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

        if (isRunning && (isSetUp || plans.Exists(HasHooks)))
        {
            checks["hooks"] = await CheckHookAsync(data, cancellationToken);
        }

        return Findings.ToDiagnosis([.. peer.Checked, .. checks.Keys], [.. peer.Findings, .. checks.Values]) with
        {
            Disk = peer.Disk,
        };
    }

    /// <summary>Returns the reason that no hook can reach a running peer, or null.</summary>
    public static Finding? CheckHookRequirements(string data)
    {
        if (Programs.Find(HookCommand.Curl) is null)
        {
            return Findings.Broken("hooks", "curl was not found, so hooks deliver no lessons.", "Install curl.");
        }

        if (!File.Exists(LocalConnection.GetSocketPath(data)))
        {
            return Findings.Broken("hooks", "The peer has no socket for hooks.", "Check 'hyperspace logs', and restart the peer.");
        }

        return null;
    }

    /// <summary>Runs the hook command with events of Claude Code, in new sessions, until its last output contains a text. Returns whether it did.</summary>
    public static async Task<bool> ReachesHookAsync(string data, Dictionary<string, object>[] events, string expected, CancellationToken cancellationToken)
    {
        var command = HookCommand.GetArguments(data, ClaudeCodeAdapter.Id);
        for (var attempt = 0; attempt < MaxHookAttempts; attempt++)
        {
            var session = HookResponder.ProbeSession + Guid.NewGuid();
            var output = "";
            foreach (var fields in events)
            {
                var input = new Dictionary<string, object>(fields) { ["session_id"] = session, ["cwd"] = data };
                var start = new ProcessStartInfo(command[0], command.Skip(1));
                var result = await ChildProgram.RunAsync(start, JsonSerializer.Serialize(input), cancellationToken);
                output = result.Text;
            }

            if (output.Contains(expected, StringComparison.Ordinal))
            {
                return true;
            }

            await Task.Delay(RetryDelay, RealTime.Clock, cancellationToken);
        }

        return false;
    }

    private static bool HasHooks(ClientPlan plan) =>
        plan.UsesPlugin || (plan is { IsConnected: true, Client: AgentAdapter agent } && !File.Exists(agent.NoHooksFile));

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

        var step = HookFeature.FindRemainingStep(client);
        return step is null ? null : Findings.Warning(client.Name, $"{client.Title} does not run the hooks.", step);
    }

    private static async Task<Finding?> CheckHookAsync(string data, CancellationToken cancellationToken)
    {
        try
        {
            if (CheckHookRequirements(data) is { } missing)
            {
                return missing;
            }

            if (SettingTypes.Is(new Settings(data)[PeerSettings.Get("lesson-hooks")], "off"))
            {
                return Findings.Warning("hooks", "Hooks are turned off.", "To deliver lessons, run 'hyperspace config set lesson-hooks deny'.");
            }

            using var api = ApiClient.ForDataDirectory(data).InProject(data);
            var text = $"The hyperspace doctor sends the temporary probe lesson {Guid.NewGuid().ToString()[..8]} through a hook.";
            var lesson = await api.CallAsync(new LessonsAdd(text, Audience: "private"), cancellationToken);
            try
            {
                Dictionary<string, object> prompt = new() { ["hook_event_name"] = "UserPromptSubmit", ["prompt"] = text };
                var isDelivered = await ReachesHookAsync(data, [prompt], text, cancellationToken);
                return isDelivered
                    ? null
                    : Findings.Broken("hooks", "A test lesson did not reach the hook.", "Check that curl supports --unix-socket, and see 'hyperspace logs'.");
            }
            finally
            {
                await api.CallAsync(new LessonsDelete(lesson.Id), CancellationToken.None);
            }
        }
        catch (CommandException e)
        {
            return Findings.Broken("hooks", "The test lesson could not be recorded or deleted.", e.Message);
        }
    }
}
