using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.CodingAgents;

/// <summary>Google's Gemini CLI.</summary>
internal sealed partial class GeminiAdapter(UserEnvironment user)
    : AgentAdapter(user, "gemini", "Gemini CLI", Path.Combine(user.GetPath(Variable, ""), ".gemini"), "settings.json")
{
    private const string Variable = "GEMINI_CLI_HOME";
    private const string BracketNote = "\n(Type ＜ and ＞ as the ASCII less-than and greater-than signs.)";

    public override string? ProjectFile => ".gemini/settings.json";

    public override IReadOnlyList<string> FolderVariables => [Variable];

    public override IReadOnlyList<string> ShellVariables => ["GEMINI_CLI"];

    public override IReadOnlyList<string> UserAgents => ["gemini-cli", "geminicli"];

    public override string SharedSkillsFolder => Path.Combine(User.GetPath(Variable, ""), ".agents", "skills");

    public override string UserInstructions => Path.Combine(Folder, "GEMINI.md");

    public override InstructionPaths ProjectInstructions => new(@"GEMINI\.md");

    public override bool ImportsInstructions => true;

    public override string HookFile => Files[0];

    public override IReadOnlyList<HookSubscription> Hooks => [new("BeforeAgent"), new("BeforeTool"), new("AfterTool"), new("PreCompress", "manual")];

    public override string ToolPrefix => "mcp_hyperspace_";

    // An automatic compression is announced before every model request, whether or not it happens.
    public override int? CallsPerContext => 100;

    public override bool HasAnonymousSubagents => true;

    public override IEnumerable<string> FindInstructions(string folder) => FindFiles(folder, "GEMINI.md");

    public override string? FindRemainingStep(SettingReader read, IEnumerable<InstalledHook> hooks) =>
        read(HookFile, "hooksConfig", "enabled")?.ToString() == "false" ? $"Remove hooksConfig.enabled from {HookFile}." : null;

    public override bool IsShell(string tool) => tool == "run_shell_command";

    public override bool IsDelegation(string tool) => tool == "invoke_agent";

    public override HookMoment ReadMoment(JsonElement input) =>
        input.FindString("hook_event_name") switch
        {
            "BeforeAgent" => HookMoment.Prompt,
            "PreCompress" when input.FindString("trigger") == "manual" => HookMoment.BeforeCompaction,
            "BeforeTool" => HookMoment.BeforeTool,
            "AfterTool" => HookMoment.AfterTool,
            _ => HookMoment.Other,
        };

    public override HookResult ReadResult(JsonElement input)
    {
        var response = input.FindMember("tool_response");
        var error = response?.FindMember("error")?.FindString("message");
        var text = response?.FindString("llmContent") ?? "";
        var footer = Footer().Match(text);
        return new(response, error, Header().Replace(text[..^footer.Length], ""))
        {
            ExitCode = long.TryParse(footer.Groups["code"].Value, out var code) ? code : 0,
            IsBackground = input.FindMember("tool_input")?.IsTrue("is_background") == true,

            // See Hyperspace.Tests/workarounds/gemini-cli-drops-hook-context-after-an-error.sh.
            AcceptsContext = error is null,
        };
    }

    public override JsonObject EncodeDenial(string? eventName, string reason) => new() { ["decision"] = "deny", ["reason"] = reason };

    // Gemini CLI escapes < and > but not &, so a model could not tell its escapes from the author's.
    public override JsonObject EncodeContext(string? eventName, string text) =>
        base.EncodeContext(eventName, text.AsSpan().ContainsAny('<', '>') ? text.Replace('<', '＜').Replace('>', '＞') + BracketNote : text);

    [GeneratedRegex(@"\A(?:<untrusted_context>\n)?Output: (?:\(empty\))?")]
    private static partial Regex Header();

    [GeneratedRegex(@"(?:\n(?:Exit Code: (?<code>-?\d+)|(?:Signal|Background PIDs|Process Group PGID): .*|</untrusted_context>)){1,5}\s*\z")]
    private static partial Regex Footer();
}
