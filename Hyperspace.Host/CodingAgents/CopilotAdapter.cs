using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.CodingAgents;

/// <summary>GitHub's Copilot CLI.</summary>
internal sealed partial class CopilotAdapter(UserEnvironment user)
    : AgentAdapter(user, "copilot", "Copilot CLI", user.GetPath(Variable, ".copilot"), "mcp-config.json")
{
    private const string Variable = "COPILOT_HOME";

    public override IReadOnlyList<string> FolderVariables => [Variable];

    public override IReadOnlyList<string> ShellVariables => ["COPILOT_CLI"];

    public override string UserInstructions => Path.Combine(Folder, "copilot-instructions.md");

    public override InstructionPaths ProjectInstructions => new(@"\.github/(?:copilot-instructions\.md|instructions/.+\.mdc?)", ".github");

    public override string HookFile => Path.Combine(Folder, "hooks", "hyperspace.json");

    public override IReadOnlyList<HookSubscription> Hooks =>
        [new("UserPromptSubmit"), new("PreCompact"), new("PreToolUse"), new("PostToolUse"), new("PostToolUseFailure")];

    public override string PluginList => Path.Combine(Folder, "settings.json");

    public override string ToolPrefix => "hyperspace-";

    public override IEnumerable<string> FindInstructions(string folder) =>
        FindFiles(folder, "AGENTS.md", "CLAUDE.md", "GEMINI.md", ".github/copilot-instructions.md");

    public override HookResult ReadResult(JsonElement input)
    {
        var response = input.FindMember("tool_result");
        var text = response?.FindString("text_result_for_llm") ?? "";
        var footer = Footer().Match(text);
        return new(response, input.FindString("error"), text[..^footer.Length])
        {
            ExitCode = long.TryParse(footer.Groups["code"].Value, out var code) ? code : 0,
        };
    }

    public override JsonObject EncodeContext(string? eventName, string text) => new() { ["additionalContext"] = text };

    [GeneratedRegex(@"<shellId: [^>]* exit code (?<code>-?\d+)>\s*\z")]
    private static partial Regex Footer();
}
