using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>The input of a hook call. Clients use the same fields, but report failures differently. The opencode plugin uses Claude Code's format.</summary>
/// <param name="Client">The client's name in <c>hyperspace mcp install</c>.</param>
/// <param name="Json">The hook's standard input.</param>
internal sealed partial record HookInput(string Client, JsonElement Json)
{
    private const int MaxIdCharacters = 256;

    /// <summary>The session's ID, which its subagents share.</summary>
    public string Session => Json.FindString("parent_agent_id") ?? Json.FindString("session_id") ?? "";

    /// <summary>The ID of the model's context. It equals <see cref="Session"/> except in a subagent.</summary>
    public string Context => Session + Json.FindString("agent_id");

    /// <summary>The agent's working directory, or null if it is unknown.</summary>
    public string? Folder => Json.FindString("cwd") is { } path && Path.IsPathFullyQualified(path) ? path : null;

    /// <summary>The client's name for the event, which the response must repeat.</summary>
    public string? EventName => Json.FindString("hook_event_name");

    /// <summary>Whether the event's tool calls this peer.</summary>
    public bool CallsPeer => $"{Tool} {Command}".Contains("hyperspace", StringComparison.Ordinal);

    /// <summary>Whether the agent reads a web page.</summary>
    public bool ReadsWeb =>
        OutsideText.IsWebTool(Tool)
        || (Command is not null && WebCommand().IsMatch(Command.Replace("\\\n", " ", StringComparison.Ordinal)))
        || (Client == "codex" && CallsPeer && TranscriptTail.HasSearchedWeb(Transcript));

    private string Tool => Json.FindString("tool_name") ?? "";

    private JsonElement Arguments => Json.FindMember("tool_input") ?? default;

    private string? Command => Tool.ToLowerInvariant() is "bash" or "powershell" or "run_shell_command" ? Arguments.FindString("command") : null;

    private ToolAttempt Attempt => Command is null ? ToolAttempt.FromTool(Tool) : ToolAttempt.FromCommand(Command);

    private string? FilePath => ((string[])["file_path", "filePath", "path", "notebook_path"]).Max(name => Arguments.FindString(name));

    private string? Transcript => Json.FindString("transcript_path");

    /// <summary>Returns the latest prompt of a session that the peer has missed, or null if it is unknown.</summary>
    public string? FindPrompt() => Json.FindString("prompt") ?? TranscriptTail.FindPrompt(Transcript);

    /// <summary>Returns the event, or null if it needs no action.</summary>
    public HookEvent? ReadEvent() =>
        EventName switch
        {
            _ when Json.FindString("error")?.Contains(HookText.DenialHeading, StringComparison.Ordinal) == true => null,
            _ when Context.Length is 0 or > MaxIdCharacters || Json.IsTrue("is_interrupt") => null,
            "UserPromptSubmit" or "BeforeAgent" => new HookEvent.PromptSubmitted(Json.FindString("prompt") ?? ""),
            "SubagentStart" or "SessionStart" when Json.FindString("source") is null or "compact" or "clear" => new HookEvent.ContextStarted(),

            // Gemini CLI announces an automatic compression before every model request.
            "PreCompact" or "PreCompress" when Client != "gemini" || Json.FindString("trigger") == "manual" => new HookEvent.ContextStarted
            {
                AcceptsContext = false,
            },
            "PreToolUse" or "BeforeTool" when Tool is "Agent" or "Task" or "invoke_agent" => new HookEvent.Delegated(
                Arguments.FindString("prompt") ?? "",
                Client == "gemini"
            )
            {
                AcceptsContext = false,
            },
            "PreToolUse" or "BeforeTool" => new HookEvent.ToolRequested(Attempt, ActionReader.Read(Tool, Arguments, Command)) { AcceptsContext = false },
            "AfterTool" when Tool == "invoke_agent" => new HookEvent.Returned { AcceptsContext = false },
            "PostToolUse" or "PostToolUseFailure" or "AfterTool" => ReadResult(),
            _ => null,
        };

    private HookEvent ReadResult()
    {
        var response = Json.FindMember("tool_response") ?? Json.FindMember("tool_result") ?? default;
        var geminiError = Client == "gemini" ? response.FindMember("error")?.FindString("message") : null;
        var error = Json.FindString("error") ?? geminiError;
        var output = error
            ?? (
                Command is null ? ""
                : response.ValueKind == JsonValueKind.String ? response.GetString()!
                : response.FindString("llmContent")
                    ?? response.FindString("text_result_for_llm")
                    ?? $"{response.FindString("stdout")}\n{response.FindString("stderr")}"
            );

        // The clients' paths and hints would dilute the search, and not every client names the file.
        output =
            error is not null && FilePath is { Length: > 0 } file
                ? Path.GetFileName(file) + ": " + error.Replace(file, "", StringComparison.Ordinal).Split([". ", "\n"], 2, StringSplitOptions.None)[0]
                : output;
        var isError =
            error is not null
            || Footer().Match(output).Groups["code"].Value is not ("" or "0")
            || (Client == "codex" && Command is not null && Json.FindString("tool_use_id") is { Length: > 0 } id && TranscriptTail.HasFailed(Transcript, id));
        HookEvent result =
            OwnTool().Match(Tool) is { Success: true } own
                ? new HookEvent.LessonsReceived(
                    [.. LessonHeader().Matches($"{error} {response}").Select(match => match.Groups[1].Value)],
                    own.Groups[1].Value is "report_outcome" or "remember" && !isError
                )
            // The start of a background command shows neither a failure nor a fix.
            : !isError && (Arguments.IsTrue("run_in_background") || Arguments.IsTrue("is_background") || response.FindString("backgroundTaskId") is not null)
                ? new HookEvent.LessonsReceived([], IsReport: false)
            : new HookEvent.ToolFinished(Attempt, Header().Replace(Footer().Replace(output, ""), "").Trim(), isError);

        // Gemini CLI discards a hook's context if the tool's result has an error (findings/gemini-cli-drops-hook-context-after-an-error.sh).
        return result with
        {
            AcceptsContext = geminiError is null,
        };
    }

    [GeneratedRegex("^(?:mcp_+)?hyperspace[_-]+(.+)$")]
    private static partial Regex OwnTool();

    // The start of an item in LessonText.Format.
    [GeneratedRegex(@"- lesson (\w{8}) \(")]
    private static partial Regex LessonHeader();

    // Gemini CLI and Copilot CLI report a command's exit code only in the last lines of the text for the model.
    [GeneratedRegex(
        @"(?:(?:\n(?:Exit Code: (?<code>-?\d+)|(?:Signal|Background PIDs|Process Group PGID): .*|</untrusted_context>)){1,5}"
            + @"|<shellId: [^>]* exit code (?<code>-?\d+)>)\s*\z"
    )]
    private static partial Regex Footer();

    // The text that Claude Code and Gemini CLI put before a command's output.
    [GeneratedRegex(@"\A(?:Exit code \d+|(?:<untrusted_context>\n)?Output: (?:\(empty\))?)")]
    private static partial Regex Header();

    [GeneratedRegex(
        @"(?<!\b(?:install|add|which|grep|rg|command -v) [\w -]*)\b(?:curl(?:\.exe)?|wget|lynx|w3m|Invoke-WebRequest|Invoke-RestMethod) (?!--version)"
            + @"(?![^;&|\n]*(?<=[ '""]|://)(?:localhost|\[::1\]|(?:(?:0|10|127)\.\d+|192\.168)\.\d+\.\d+|(?<=://)(?:[\w-]+|[\w.-]+\.(?:local|internal)))"
            + @"(?::\$?\w+)?(?:[/\s'"";)]|:\$|$))"
            + @"|\b(?:urlopen|requests\.get)\(|\bgh (?:api|search|(?:issue|pr) view)\b"
    )]
    private static partial Regex WebCommand();
}
