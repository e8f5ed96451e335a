using System.ComponentModel;
using System.Diagnostics;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Setup;

/// <summary>Sends an event through each installed hook, and checks that the running peer responds. It runs only commands that Hyperspace wrote.</summary>
internal sealed class HookDiagnosis(string data, CancellationToken cancellationToken)
{
    private const string Part = "hooks";
    private const string PromptEvent = "UserPromptSubmit";

    // A hook's own timeout is short, and can pass on a busy machine.
    private const int MaxAttempts = 3;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>Returns the reason that no hook can reach a running peer, or null.</summary>
    public static Finding? CheckRequirements(string data)
    {
        if (Programs.Find(HookCommand.Curl) is null)
        {
            return Findings.Broken(Part, "curl was not found, so hooks deliver no lessons.", "Install curl.");
        }

        if (!File.Exists(LocalConnection.GetSocketPath(data)))
        {
            return Findings.Broken(Part, "The peer has no socket for hooks.", "Check 'hyperspace logs', and restart the peer.");
        }

        return null;
    }

    /// <summary>Returns a finding for each agent that has hooks, or null for an agent whose hooks work.</summary>
    public async Task<Dictionary<string, Finding?>> CheckAsync(IEnumerable<AgentAdapter> agents)
    {
        Dictionary<string, Finding?> checks = [];
        foreach (var agent in agents)
        {
            try
            {
                if (HookFeature.IsInstalled(agent) || HookFeature.HasPlugin(agent))
                {
                    // A problem of the peer has the same part for all agents, and so is reported once.
                    var finding = CheckRequirements(data) ?? CheckFiles(agent) ?? await CheckEventsAsync(agent) ?? CheckEnabled(agent);
                    checks[finding?.Part ?? GetPart(agent)] = finding;
                }
            }
            catch (Exception e) when (e is CommandException or IOException or UnauthorizedAccessException or Win32Exception)
            {
                checks[GetPart(agent)] = Findings.Warning(GetPart(agent), $"The hooks of {agent.Title} could not be tested.", e.Message);
            }
        }

        return checks;
    }

    private static string GetPart(AgentAdapter agent) => $"{agent.Name} {Part}";

    private static IReadOnlyList<string> GetCommand(AgentAdapter agent)
    {
        if (!HookFeature.IsInstalled(agent))
        {
            // The plugin's script is in the agent's private cache, and sends this request.
            return HookCommand.GetArguments(PeerLocation.DefaultDataDirectory, agent.Name);
        }

        var launcher = ClientLauncher.For(agent);
        return agent switch
        {
            { HookTemplate: null, User.IsWindows: false } => ["/bin/sh", "-c", launcher.Hook],
            { HookTemplate: null, UsesPowerShell: true } => ["powershell", "-NoProfile", "-Command", launcher.Hook],
            _ => launcher.HookProgram,
        };
    }

    private string GetRepair(AgentAdapter agent) => $"hyperspace mcp install {agent.Name} --hooks --data {HookCommand.Quote(data)}";

    private static Finding? CheckEnabled(AgentAdapter agent) =>
        HookFeature.FindRemainingStep(agent) is { } step ? Findings.Warning(GetPart(agent), $"{agent.Title} does not run the hooks.", step) : null;

    private Finding? CheckFiles(AgentAdapter agent)
    {
        if (!HookFeature.IsInstalled(agent))
        {
            return null;
        }

        var launcher = ClientLauncher.For(agent);
        var script = launcher.FullName;
        if (!File.Exists(script))
        {
            return Findings.Broken(GetPart(agent), $"{script} is missing, so the hooks deliver no lessons.", $"Run: {GetRepair(agent)}");
        }

        if (!ManagedFile.IsManaged(File.ReadAllText(script)))
        {
            return Findings.Warning(GetPart(agent), $"Hyperspace did not write {script}, so it was not tested.", $"Delete it, then run: {GetRepair(agent)}");
        }

        return HookFeature.IsCurrent(agent, launcher)
            ? null
            : Findings.Warning(GetPart(agent), $"The hooks in {agent.HookFile} are edited or out of date, and were not tested.", $"Run: {GetRepair(agent)}");
    }

    private async Task<Finding?> CheckEventsAsync(AgentAdapter agent)
    {
        // The peer may know its directory by another path.
        var expected = await SendAsync(agent, HookCommand.GetArguments(data, agent.Name), PromptEvent);
        if (expected.Length == 0)
        {
            return Findings.Broken(Part, "The peer did not respond to a test event.", "Run 'hyperspace restart', and check that curl supports --unix-socket.");
        }

        if (expected == HookEndpoint.ProbeOff)
        {
            return Findings.Warning(
                Part,
                "Hooks are turned off.",
                "To deliver lessons, run 'hyperspace config set lesson-hooks deny', then 'hyperspace restart'."
            );
        }

        foreach (var name in agent.Hooks.Select(hook => hook.Event).DefaultIfEmpty(PromptEvent))
        {
            var reached = await SendAsync(agent, GetCommand(agent), name);
            if (reached != expected)
            {
                return Explain(agent, name, reached);
            }
        }

        return null;
    }

    private Finding Explain(AgentAdapter agent, string eventName, string reached)
    {
        if (reached == HookEndpoint.ProbeOff)
        {
            return Findings.Warning(
                GetPart(agent),
                $"The hooks of {agent.Title} are turned off.",
                $"Unset HYPERSPACE_HOOKS. If it is not set, run: {GetRepair(agent)}"
            );
        }

        var remedy = $"To use this peer, run: {GetRepair(agent)}";
        if (reached.Length > 0)
        {
            return Findings.Warning(GetPart(agent), $"The hooks of {agent.Title} reach another peer, in {reached}.", remedy);
        }

        var named = HookFeature.IsInstalled(agent) ? ClientLauncher.For(agent).DataDirectory : null;
        var problem = $"The {eventName} hook of {agent.Title} reaches no peer in {named ?? PeerLocation.DefaultDataDirectory}, so it delivers no lessons.";
        return Findings.Broken(GetPart(agent), problem, remedy);
    }

    /// <summary>Runs a hook. Returns the data directory of the peer that responded, "off", or an empty string.</summary>
    private async Task<string> SendAsync(AgentAdapter agent, IReadOnlyList<string> command, string eventName)
    {
        var input = JsonSerializer.Serialize(new { session_id = HookEndpoint.ProbeSession, hook_event_name = eventName });
        using var timeout = new TimedCancellation(Timeout, RealTime.Clock, cancellationToken);
        var output = "";
        for (var attempt = 0; attempt < MaxAttempts && output.Length == 0; attempt++)
        {
            var start = new ProcessStartInfo(command[0], command.Skip(1)) { Environment = { ["HOME"] = agent.User.Home } };
            output = (await ChildProgram.RunAsync(start, input, timeout.Token)).Text;
            cancellationToken.ThrowIfCancellationRequested();
        }

        return Uri.UnescapeDataString(output);
    }
}
