using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.CodingAgents;

/// <summary>Anthropic's Claude Code.</summary>
internal sealed partial class ClaudeCodeAdapter(UserEnvironment user)
    : AgentAdapter(user, Id, "Claude Code", user.GetPath(Variable, DefaultFolder), Path.Combine(user.GetPath(Variable, ""), ".claude.json"))
{
    /// <inheritdoc cref="McpClientConfiguration.Name"/>
    public const string Id = "claude";

    private const string Variable = "CLAUDE_CONFIG_DIR";
    private const string DefaultFolder = ".claude";
    private const string MemoryFile = "MEMORY.md";
    private const int MaxMemoryLines = 200;

    public override string? ProjectFile => ".mcp.json";

    public override IReadOnlyList<string> FolderVariables => [Variable, UserEnvironment.ConfigVariable];

    public override IReadOnlyList<string> ShellVariables => ["CLAUDECODE"];

    // The common prefix of claude-cli and claude-code.
    public override IReadOnlyList<string> UserAgents => ["claude-c"];

    public override string SharedSkillsFolder => SkillsFolder;

    // Only some older versions used the XDG folder.
    public override IEnumerable<string> MemoryRoots =>
        [Path.Combine(Folder, "projects"), Path.Combine(User.Home, DefaultFolder, "projects"), Path.Combine(User.ConfigFolder, Id, "projects")];

    public override string UserInstructions => Path.Combine(Folder, "CLAUDE.md");

    public override InstructionPaths ProjectInstructions =>
        new(@"(?:\.claude/)?CLAUDE(?:\.local)?\.md|\.claude/(?:rules|projects/[^/]+/memory)/.+\.mdc?", DefaultFolder, "CLAUDE.local.md");

    public override bool ImportsInstructions => true;

    public override string HookFile => Path.Combine(Folder, "settings.json");

    // A read is never denied, but its result is the first chance to deliver lessons that were missed.
    public override IReadOnlyList<HookSubscription> Hooks =>
        [
            new("UserPromptSubmit"),
            new("SubagentStart"),
            new("PostToolUse"),
            new("PostToolUseFailure"),
            new("SessionStart", "compact|clear"),
            new("PreToolUse", "^(?!(Read|Glob|Grep)$)"),
        ];

    public override string PluginList => HookFile;

    public override AllowList AllowedTools => new(HookFile, ["permissions", "allow"]);

    public override bool UsesPowerShell => false;

    public override IEnumerable<string> FindInstructions(string folder)
    {
        var rules = Path.Combine(folder, DefaultFolder, "rules");
        var options = new EnumerationOptions { RecurseSubdirectories = true, MaxRecursionDepth = 3 };
        var own = FindFiles(folder, "CLAUDE.md", ".claude/CLAUDE.md", "CLAUDE.local.md").ToList();
        var instructions = own.Count > 0 ? own : FindFiles(folder, "AGENTS.md");
        var ruleFiles = Directory.Exists(rules) ? Directory.GetFiles(rules, "*.md", options) : [];
        return [.. instructions, .. ruleFiles];
    }

    public override string GetMemoryFile(GitRepository project)
    {
        var projectName = string.Concat(project.MainRoot.Select(c => char.IsAsciiLetterOrDigit(c) ? c : '-'));
        return Path.Combine(Folder, "projects", projectName, "memory", MemoryFile);
    }

    public override string GetLoadedText(string path, string text)
    {
        // A rule for certain paths is loaded only when the agent opens such a file.
        if (PathsHeader().IsMatch(text))
        {
            return "";
        }

        return Path.GetFileName(path) == MemoryFile ? string.Join('\n', text.Split('\n').Take(MaxMemoryLines)) : text;
    }

    public override string? FindRemainingStep(SettingReader read, IEnumerable<InstalledHook> hooks) =>
        read(HookFile, "disableAllHooks")?.ToString() == "true" ? $"Remove disableAllHooks from {HookFile}." : null;

    public override HookResult ReadResult(JsonElement input)
    {
        var response = input.FindMember("tool_response") ?? default;
        var error = input.FindString("error") is { } text ? ErrorHeader().Replace(text, "") : null;
        var output = input.FindString("tool_response") ?? $"{response.FindString("stdout")}\n{response.FindString("stderr")}";
        var startsInBackground = input.FindMember("tool_input") is { } arguments && arguments.IsTrue("run_in_background");
        return new HookResult(response, error, output) { IsBackground = startsInBackground || response.FindString("backgroundTaskId") is not null };
    }

    [GeneratedRegex(@"\AExit code \d+")]
    private static partial Regex ErrorHeader();

    [GeneratedRegex(@"\A---.*\n(?:(?!---).*\n)*?paths:")]
    private static partial Regex PathsHeader();
}
