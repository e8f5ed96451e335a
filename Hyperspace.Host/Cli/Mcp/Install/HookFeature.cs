using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Hooks;

namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>The hooks that send a coding agent's prompts and tool results to the peer, which responds with lessons.</summary>
internal static class HookFeature
{
    /// <summary>Returns the step that the user must take before a client runs its installed hooks, or null.</summary>
    public static string? FindRemainingStep(McpClientConfiguration client)
    {
        if (client is not AgentAdapter agent || File.Exists(agent.NoHooksFile))
        {
            return null;
        }

        return agent.FindRemainingStep(ReadSetting, FindInstalled(agent));
    }

    /// <summary>Returns whether a client lists the Hyperspace plugin, which brings its own hooks.</summary>
    public static bool HasPlugin(McpClientConfiguration client)
    {
        if (client is not AgentAdapter { PluginList: { } file } || !File.Exists(file))
        {
            return false;
        }

        return File.ReadAllText(file).Contains("\"hyperspace@", StringComparison.Ordinal);
    }

    /// <summary>Returns whether an agent's files contain a Hyperspace hook, for any data directory.</summary>
    public static bool IsInstalled(AgentAdapter agent) =>
        File.Exists(agent.HookFile) && File.ReadAllText(agent.HookFile).Contains(HookCommand.Marker, StringComparison.Ordinal);

    /// <summary>Returns whether an agent has every hook, exactly as <see cref="Install"/> writes it.</summary>
    public static bool IsCurrent(AgentAdapter agent, ClientLauncher launcher) =>
        agent.HookTemplate is { } template
            ? File.ReadAllText(agent.HookFile) == CreateScript(template, launcher.HookProgram)
            : !SetHooks(new FileChanges().Edit(agent.HookFile), agent.Hooks, launcher.Hook);

    /// <summary>Adds or updates the hooks.</summary>
    public static void Install(AgentAdapter agent, ServerCommand server, ClientLauncher launcher, FileChanges changes)
    {
        var data = server.DataDirectory ?? Path.GetFullPath(PeerLocation.DefaultDataDirectory);
        if (!Path.IsPathFullyQualified(data))
        {
            changes.Notes.Add($"Hooks will not be installed, because the data directory '{data}' is not an absolute path. Pass --data to install them.");
            return;
        }

        var command = launcher.Hook;
        var isChanged = agent.HookTemplate is { } template
            ? ManagedFile.Write(agent.HookFile, CreateScript(template, launcher.HookProgram), changes)
            : SetHooks(changes.Edit(agent.HookFile), agent.Hooks, command);
        if (!isChanged)
        {
            return;
        }

        changes.Notes.Add($"Hooks will be written to {agent.HookFile}. They add lessons and stop a known mistake once (skip them with --no-hooks) by running:");
        changes.Notes.Add($"  {command}");
        if (agent.HookApproval is { } approval)
        {
            changes.Notes.Add(approval);
        }

        if (Programs.Find(HookCommand.Curl) is null)
        {
            changes.Notes.Add("curl was not found. The hooks have no effect until you install it.");
        }
    }

    /// <summary>Removes the hooks.</summary>
    public static void Uninstall(AgentAdapter agent, FileChanges changes)
    {
        if (agent.HookTemplate is not null)
        {
            ManagedFile.Delete(agent.HookFile, changes);
            return;
        }

        var editor = changes.Edit(agent.HookFile);
        foreach (var (name, _) in agent.Hooks)
        {
            editor.RemoveItems(["hooks", name], group => GetHandlers(group) is [_, ..] handlers && handlers.All(IsOurs));

            // The user may have added a hook to the same group.
            if (editor.Get("hooks", name) is not JsonArray groups)
            {
                continue;
            }

            var removed = 0;
            foreach (var group in groups)
            {
                removed += GetHandlers(group).RemoveAll(IsOurs);
            }

            if (removed > 0)
            {
                editor.Set(["hooks", name], groups);
            }
        }
    }

    private static JsonNode? ReadSetting(string file, params string[] path)
    {
        var node = new FileChanges().Edit(file).Get(path[0]);
        foreach (var name in path.Skip(1))
        {
            node = (node as JsonObject)?[name];
        }

        return node;
    }

    private static IEnumerable<InstalledHook> FindInstalled(AgentAdapter agent) =>
        from hook in agent.Hooks
        from entry in (ReadSetting(agent.HookFile, "hooks", hook.Event) as JsonArray ?? []).Index()
        from handler in GetHandlers(entry.Item).Index()
        where IsOurs(handler.Item)
        select new InstalledHook(hook.Event, entry.Index, handler.Index, entry.Item!["matcher"]?.ToString(), handler.Item!.AsObject());

    private static string CreateScript(string template, IEnumerable<string> command) =>
        ManagedFile.ReadTemplate(template).Replace("HOOK_COMMAND", JsonSerializer.Serialize(command, JsonText.Plain), StringComparison.Ordinal);

    /// <summary>
    /// Adds or updates the hooks, and returns whether the text changed. Existing hooks are updated in place, because an agent may trust a hook by its
    /// position.
    /// </summary>
    private static bool SetHooks(ConfigurationEditor editor, IEnumerable<HookSubscription> events, string command)
    {
        var before = editor.Text;
        foreach (var (name, matcher) in events)
        {
            if (editor.Get("hooks", name) is JsonArray groups && groups.SelectMany(GetHandlers).FirstOrDefault(IsOurs) is { } installed)
            {
                installed["command"] = command;
                if (installed.Parent is JsonArray { Count: 1, Parent: JsonObject own } && own.ContainsKey("matcher"))
                {
                    own["matcher"] = matcher ?? "*";
                }

                editor.Set(["hooks", name], groups);
                continue;
            }

            var group = matcher is null ? [] : new JsonObject { ["matcher"] = matcher };
            group["hooks"] = new JsonArray(new JsonObject { ["type"] = "command", ["command"] = command });
            editor.AddItem(["hooks", name], group);
        }

        return editor.Text != before;
    }

    private static JsonArray GetHandlers(JsonNode? group) => (group as JsonObject)?["hooks"] as JsonArray ?? [];

    private static bool IsOurs(JsonNode? handler) =>
        handler is JsonObject fields && fields["command"] is { } command && command.ToString().Contains(HookCommand.Marker, StringComparison.Ordinal);
}
