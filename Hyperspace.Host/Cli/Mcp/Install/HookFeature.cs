using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Hooks;

namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>The hooks that send a coding agent's prompts and tool results to the peer, which responds with lessons. opencode uses a plugin.</summary>
internal static class HookFeature
{
    private const string Actions = "^(?!(Read|Glob|Grep)$)";
    private const string CodexTrust = "Codex runs a new or changed hook only after you trust it. Start Codex, enter /hooks and review the hooks.";

    /// <summary>Returns what the user must do before a client runs its installed hooks, or null.</summary>
    public static string? FindRemainingStep(McpClientConfiguration client) =>
        client.Name switch
        {
            _ when File.Exists(client.NoHooksFile) => null,
            McpClientConfiguration.Codex when IsOff(client, "features", "hooks") => $"Remove features.hooks from {client.Files[0]}.",
            McpClientConfiguration.Codex when !IsTrustedByCodex(client) => CodexTrust,
            McpClientConfiguration.Gemini when IsOff(client, "hooksConfig", "enabled") => $"Remove hooksConfig.enabled from {client.Files[0]}.",
            McpClientConfiguration.Claude when Locate(client) is var (file, _) && new FileChanges().Edit(file).Get("disableAllHooks")?.ToString() == "true" =>
                $"Remove disableAllHooks from {file}.",
            _ => null,
        };

    /// <summary>Adds or updates the hooks.</summary>
    public static void Install(McpClientConfiguration client, ServerCommand server, FileChanges changes)
    {
        if (Locate(client) is not var (file, events))
        {
            return;
        }

        var data = server.DataDirectory ?? Path.GetFullPath(PeerLocation.DefaultDataDirectory);
        if (!Path.IsPathFullyQualified(data))
        {
            changes.Notes.Add($"Hooks will not be installed, because the data directory '{data}' is not an absolute path. Pass --data to install them.");
            return;
        }

        var isChanged =
            client.Name == McpClientConfiguration.OpenCode
                ? ManagedFile.Write(file, CreatePlugin(data), changes)
                : SetHooks(changes.Edit(file), events, HookCommand.GetShellCommand(data, client.Name));
        if (!isChanged)
        {
            return;
        }

        changes.Notes.Add($"Hooks will be written to {file}. They add lessons and stop a known mistake once (skip them with --no-hooks) by running:");
        changes.Notes.Add($"  {HookCommand.GetShellCommand(data, client.Name)}");
        if (client.Name == McpClientConfiguration.Codex)
        {
            changes.Notes.Add(CodexTrust);
        }

        if (Programs.Find(HookCommand.Curl) is null)
        {
            changes.Notes.Add("curl was not found. The hooks have no effect until you install it.");
        }
    }

    /// <summary>Removes the hooks.</summary>
    public static void Uninstall(McpClientConfiguration client, FileChanges changes)
    {
        if (Locate(client) is not var (file, events))
        {
            return;
        }

        if (client.Name == McpClientConfiguration.OpenCode)
        {
            ManagedFile.Delete(file, changes);
            return;
        }

        var editor = changes.Edit(file);
        foreach (var (name, _) in events)
        {
            editor.RemoveItems(["hooks", name], group => GetHandlers(group) is [_, ..] handlers && handlers.All(IsOurs));

            // The user may have added a hook to the same group.
            if (editor.Get("hooks", name) is JsonArray groups && groups.Sum(group => GetHandlers(group).RemoveAll(IsOurs)) > 0)
            {
                editor.Set(["hooks", name], groups);
            }
        }
    }

    /// <summary>Returns the file that holds a client's hooks and the events to handle, or null if the client has no supported hooks.</summary>
    private static (string File, (string Name, string? Matcher)[] Events)? Locate(McpClientConfiguration client) =>
        client.Name switch
        {
            // A read is never denied, but its result is the first chance to deliver lessons that were missed.
            McpClientConfiguration.Claude => (
                Path.Combine(client.Folder, "settings.json"),
                [.. All("UserPromptSubmit", "SubagentStart", "PostToolUse", "PostToolUseFailure"), ("SessionStart", "compact|clear"), ("PreToolUse", Actions)]
            ),
            McpClientConfiguration.Codex => (Path.Combine(client.Folder, "hooks.json"), All("UserPromptSubmit", "SessionStart", "PreToolUse", "PostToolUse")),
            McpClientConfiguration.Gemini => (
                Path.Combine(client.Folder, "settings.json"),
                [.. All("BeforeAgent", "BeforeTool", "AfterTool"), ("PreCompress", "manual")]
            ),
            McpClientConfiguration.Copilot => (
                Path.Combine(client.Folder, "hooks", "hyperspace.json"),
                All("UserPromptSubmit", "PreCompact", "PreToolUse", "PostToolUse", "PostToolUseFailure")
            ),
            McpClientConfiguration.OpenCode => (Path.Combine(client.Folder, "plugins", "hyperspace.js"), []),
            _ => null,
        };

    private static JsonObject ReadSection(string file, string name) => new FileChanges().Edit(file).Get(name) as JsonObject ?? [];

    private static bool IsOff(McpClientConfiguration client, string section, string name) => ReadSection(client.Files[0], section)[name]?.ToString() == "false";

    // Codex records its trust for each hook, as FILE:event:GROUP:HANDLER. It may have resolved the links in the file's path.
    private static bool IsTrustedByCodex(McpClientConfiguration client)
    {
        var (file, states) = (Locate(client)!.Value.File, ReadSection(client.Files[0], "hooks")["state"] as JsonObject ?? []);
        var resolved = Path.Combine(FilePaths.ResolveLinks(client.Folder), Path.GetFileName(file));
        var ours =
            from hook in ReadSection(file, "hooks")
            from entry in (hook.Value as JsonArray ?? []).Index()
            from handler in GetHandlers(entry.Item).Index()
            where IsOurs(handler.Item)
            let position = $":{JsonNamingPolicy.SnakeCaseLower.ConvertName(hook.Key)}:{entry.Index}:{handler.Index}"
            select (states[file + position] ?? states[resolved + position]) as JsonObject;
        return ours.All(state => state?["trusted_hash"] is not null && state["enabled"]?.ToString() != "false");
    }

    private static (string, string?)[] All(params string[] events) => [.. events.Select(name => (name, (string?)null))];

    private static string CreatePlugin(string dataDirectory)
    {
        var command = JsonSerializer.Serialize(HookCommand.GetArguments(dataDirectory, McpClientConfiguration.OpenCode), JsonText.Plain);
        return ManagedFile.ReadTemplate("opencode-plugin.js").Replace("HOOK_COMMAND", command, StringComparison.Ordinal);
    }

    /// <summary>
    /// Adds or updates the hooks, and returns whether the text changed. Existing hooks are updated in place, because Codex identifies a trusted hook by its
    /// position.
    /// </summary>
    private static bool SetHooks(ConfigurationEditor editor, (string Name, string? Matcher)[] events, string command)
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
        (handler as JsonObject)?["command"]?.ToString().Contains(HookCommand.Marker, StringComparison.Ordinal) == true;
}
