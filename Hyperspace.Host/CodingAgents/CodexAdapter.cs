using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.CodingAgents;

/// <summary>OpenAI's Codex.</summary>
internal sealed class CodexAdapter(UserEnvironment user) : AgentAdapter(user, "codex", "Codex", user.GetPath(Variable, DefaultFolder), "config.toml")
{
    private const string Variable = "CODEX_HOME";
    private const string DefaultFolder = ".codex";
    private const int MaxInstructionBytes = 32 * 1024;
    private const int DefaultHookTimeoutSeconds = 600;

    public override string ServersProperty => "mcp_servers";

    public override string? ProjectFile => ".codex/config.toml";

    public override IReadOnlyList<string> FolderVariables => [Variable];

    public override IReadOnlyList<string> ShellVariables => ["CODEX_THREAD_ID", "CODEX_SANDBOX"];

    public override string UserInstructions => Path.Combine(Folder, "AGENTS.md");

    public override InstructionPaths ProjectInstructions => new(@"AGENTS(?:\.override)?\.md", PersonalFile: "AGENTS.override.md");

    public override string HookFile => Path.Combine(Folder, "hooks.json");

    public override IReadOnlyList<HookSubscription> Hooks => [new("UserPromptSubmit"), new("SessionStart"), new("PreToolUse"), new("PostToolUse")];

    public override string HookApproval => "Codex runs a new or changed hook only after you trust it. Start Codex, enter /hooks and review the hooks.";

    public override string PluginList => Files[0];

    public override JsonObject CreateEntry(IReadOnlyList<string> command, JsonObject? current)
    {
        var entry = CreateCommonEntry(command);
        if (current?["env_vars"] is null)
        {
            // Codex passes only a few standard variables, and those listed here, to a server.
            entry["env_vars"] = ToArray(["HYPERSPACE_DATA", "HYPERSPACE_RUN", "HYPERSPACE_ON_BEHALF_OF", "DOTNET_ROOT", Variable]);
        }

        return entry;
    }

    public override IEnumerable<string> FindInstructions(string folder) => FindFiles(folder, "AGENTS.override.md", "AGENTS.md").Take(1);

    public override string GetLoadedText(string path, string text) => Truncation.ToBytes(text, MaxInstructionBytes);

    public override string? FindRemainingStep(SettingReader read, IEnumerable<InstalledHook> hooks)
    {
        if (read(Files[0], "features", "hooks")?.ToString() == "false")
        {
            return $"Remove features.hooks from {Files[0]}.";
        }

        var states = read(Files[0], "hooks", "state") as JsonObject ?? [];
        return hooks.All(hook => IsTrusted(hook, states)) ? null : HookApproval;
    }

    public override bool HasSearchedWeb(JsonElement input) => TranscriptTail.Find(input, "\"web_search_call\"", entry => entry.FindString("type")) is not null;

    // Only the transcript has a command's exit code (Hyperspace.Tests/workarounds/codex-hooks-omit-the-exit-code.sh).
    public override HookResult ReadResult(JsonElement input)
    {
        var result = base.ReadResult(input);
        if (!IsShell(input.FindString("tool_name") ?? "") || input.FindString("tool_use_id") is not { Length: > 0 } id)
        {
            return result;
        }

        string? ReadCode(JsonElement entry) =>
            entry.FindMember("item") is { } item && item.FindString("id") == id ? item.FindMember("exit_code")?.ToString() : null;
        return long.TryParse(TranscriptTail.Find(input, id, ReadCode), out var code) ? result with { ExitCode = code } : result;
    }

    // Codex hashes the definition with its defaults, as compact JSON with sorted keys.
    private static string Hash(string eventName, InstalledHook hook)
    {
        var handler = hook.Handler.DeepClone().AsObject();
        handler.TryAdd("async", false);
        handler.TryAdd("timeout", DefaultHookTimeoutSeconds);
        var sorted = handler.OrderBy(member => member.Key, StringComparer.Ordinal).Select(member => KeyValuePair.Create(member.Key, member.Value?.DeepClone()));
        var definition = new JsonObject { ["event_name"] = eventName, ["hooks"] = new JsonArray(new JsonObject(sorted)) };
        if (hook is { Matcher: not null, Event: not "UserPromptSubmit" })
        {
            definition["matcher"] = hook.Matcher;
        }

        var json = Encoding.UTF8.GetBytes(definition.ToJsonString(JsonText.Plain));
        return "sha256:" + Convert.ToHexStringLower(SHA256.HashData(json));
    }

    // Codex records its trust for each hook, as FILE:event:GROUP:HANDLER. It may have resolved the links in the file's path.
    private bool IsTrusted(InstalledHook hook, JsonObject states)
    {
        var eventName = JsonNamingPolicy.SnakeCaseLower.ConvertName(hook.Event);
        var position = $":{eventName}:{hook.Group}:{hook.Position}";
        var resolved = Path.Combine(FilePaths.ResolveLinks(Folder), Path.GetFileName(HookFile));
        var recorded = states[HookFile + position] ?? states[resolved + position];
        if (recorded is not JsonObject state)
        {
            return false;
        }

        return state["trusted_hash"]?.ToString() == Hash(eventName, hook) && state["enabled"]?.ToString() != "false";
    }
}
