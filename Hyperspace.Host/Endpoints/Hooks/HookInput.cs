using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>The input of a hook call. Clients use the same fields, but report failures differently. The opencode plugin uses Claude Code's format.</summary>
/// <param name="Session">The session's ID. A subagent has its own context, and therefore its own session.</param>
/// <param name="Folder">The agent's working directory, or null if it is unknown.</param>
/// <param name="EventName">The client's name for the event, which the response must repeat.</param>
/// <param name="Event">The event.</param>
internal sealed partial record HookInput(string Session, string? Folder, string EventName, HookEvent Event)
{
    private const int MaxIdCharacters = 256;

    /// <summary>Parses the JSON that a client passes to a hook. Returns null for an event that needs no action.</summary>
    /// <param name="client">The client's name in <c>hyperspace mcp install</c>.</param>
    /// <param name="input">The hook's standard input.</param>
    public static HookInput? Parse(string client, JsonElement input)
    {
        var session = $"{input.FindString("session_id")}/{input.FindString("agent_id")}";
        var name = input.FindString("hook_event_name");
        var parsed = name switch
        {
            "UserPromptSubmit" or "BeforeAgent" => new HookEvent.PromptSubmitted(input.FindString("prompt") ?? ""),
            "PostToolUse" or "PostToolUseFailure" or "AfterTool" when !input.IsTrue("is_interrupt") => ParseToolEvent(client, input),
            _ => null,
        };
        var folder = input.FindString("cwd") is { } path && Path.IsPathFullyQualified(path) ? path : null;
        return parsed is null || session.Length is 1 or > MaxIdCharacters ? null : new HookInput(session, folder, name!, parsed);
    }

    private static HookEvent? ParseToolEvent(string client, JsonElement input)
    {
        var tool = input.FindString("tool_name") ?? "";
        var response = input.FindMember("tool_response") ?? default;
        var geminiError = client == "gemini" ? response.FindMember("error")?.FindString("message") : null;
        var error = input.FindString("error") ?? geminiError;
        if (OwnTool().Match(tool) is { Success: true } own)
        {
            return own.Groups[1].Value == "report_outcome" && error is null
                ? new HookEvent.OutcomeReported()
                : new HookEvent.LessonsReceived([.. LessonHeader().Matches($"{error} {response}").Select(match => match.Groups[1].Value)]);
        }

        var command = tool is "Bash" or "bash" or "PowerShell" or "run_shell_command" ? input.FindMember("tool_input")?.FindString("command") : null;
        if (command is not null && client == "codex")
        {
            if (CodexExitCodes.Find(input.FindString("transcript_path"), input.FindString("tool_use_id")) is not { } exitCode)
            {
                return null;
            }

            error = exitCode == 0 ? null : response.ToString();
        }
        else if (command is not null && response.FindString("llmContent") is { } content && GeminiExitCode().Match(content) is { Success: true } exit)
        {
            error ??= content[..exit.Index];
        }

        var attempt = command is null ? ToolAttempt.FromTool(tool) : ToolAttempt.FromCommand(command);

        // Gemini CLI discards a hook's context if the tool's result has an error (findings/gemini-cli-drops-hook-context-after-an-error.sh).
        return error is null
            ? new HookEvent.ToolSucceeded(attempt)
            : new HookEvent.ToolFailed(attempt, OutputHeader().Replace(error, ""), AcceptsContext: geminiError is null);
    }

    [GeneratedRegex("^(?:mcp_+)?hyperspace_+(.+)$")]
    private static partial Regex OwnTool();

    // The start of an item in LessonText.Format.
    [GeneratedRegex(@"- lesson (\w{8}) \(")]
    private static partial Regex LessonHeader();

    // Gemini CLI reports a command's failure only in the last lines of the text for the model.
    [GeneratedRegex(@"\nExit Code: -?[1-9]\d*(?:\n(?:Signal|Background PIDs|Process Group PGID): .*)*(?:\n</untrusted_context>)?\s*\z")]
    private static partial Regex GeminiExitCode();

    // The text that Claude Code and Gemini CLI put before a command's output.
    [GeneratedRegex(@"\A(?:Exit code \d+|(?:<untrusted_context>\n)?Output: (?:\(empty\))?)")]
    private static partial Regex OutputHeader();
}
