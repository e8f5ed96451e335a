using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Parses the lines of a Claude Code transcript. <c>user</c> lines hold user input, tool results and notifications, and <c>assistant</c> lines hold model
/// output and tool calls. The format is undocumented, so unrecognized content is skipped.
/// </summary>
internal sealed partial class ClaudeCodeTranscriptParser(RunCollector runs)
{
    // A slash command is a request only if the model responds to it. Local commands, such as /compact, leave the current run open.
    private (string Text, DateTimeOffset? At)? _command;

    public void Read(JsonElement line)
    {
        // Skip subagents, because their requests come from the agent and not from the user.
        if (line.IsTrue("isSidechain"))
        {
            return;
        }

        runs.AddFolder(line.FindString("cwd"));
        var at = line.FindTimestamp("timestamp");
        switch (line.FindString("type"), line.FindMember("message"))
        {
            case ("user", { } message) when !line.IsTrue("isCompactSummary"):
                ReadUser(line, message.FindMember("content"), at);
                break;
            case ("assistant", { } message):
                ReadAssistant(line, message, at);
                break;
            case ("attachment", _) when line.FindMember("attachment") is { } queued && queued.FindString("type") == "queued_command":
                ReadNotification(queued.FindMember("prompt").JoinTextBlocks(), at);
                break;
        }
    }

    private void ReadUser(JsonElement line, JsonElement? content, DateTimeOffset? at)
    {
        var results = content.EnumerateItems().Where(block => block.FindString("type") == "tool_result").ToList();
        results.ForEach(result => ReadResult(line, result, at));
        var text = content.JoinTextBlocks().Trim();
        if (text.StartsWith("[Request interrupted by user", StringComparison.Ordinal))
        {
            runs.End(TranscriptRunOutcome.Interrupted);
        }
        else if (IsNotification(text))
        {
            ReadNotification(text, at);
            _command = null;
        }
        else if (IsStartedByTimerOrAgent(line))
        {
            _command = null;
            runs.Break();
        }
        else if (results.Count == 0 && !line.IsTrue("isMeta"))
        {
            ReadRequest(content, text, at);
        }
    }

    private static bool IsStartedByTimerOrAgent(JsonElement line)
    {
        var origin = line.FindMember("origin")?.FindString("kind");
        if (origin is not (null or "human"))
        {
            return true;
        }

        return line.IsTrue("isMeta") && line.FindString("turnOrigin") is not null;
    }

    private void ReadRequest(JsonElement? content, string text, DateTimeOffset? at)
    {
        var blocks = content is { ValueKind: JsonValueKind.Array } ? content.EnumerateItems().Select(block => block.FindString("text") ?? "") : [text];
        var request = string.Join('\n', blocks.Select(InjectedText.Remove).Where(written => written.Length > 0));
        if (text.StartsWith("<command-", StringComparison.Ordinal))
        {
            _command = (string.Join(' ', CommandPart().Matches(text).Select(part => part.Groups[1].Value)).Trim(), at);
        }
        // A message that has only an image or a selection is still a new request.
        else if (request.Length > 0 || !LocalOutput().IsMatch(text))
        {
            _command = null;
            runs.AddRequest(request, at);
        }
    }

    private void ReadResult(JsonElement line, JsonElement result, DateTimeOffset? at)
    {
        var id = result.FindString("tool_use_id") ?? "";
        var details = line.FindMember("toolUseResult") ?? default;
        var isError = result.IsTrue("is_error");

        // A subagent's report is wrapped in instructions for the model, but the details have the report alone.
        var content = details.FindString("agentId") is null ? result.FindMember("content") : details.FindMember("content");
        var text = Markup().Replace(content.JoinTextBlocks(), "");
        if (isError && (line.FindString("toolDenialKind") is not null || Denial().IsMatch(text)))
        {
            runs.Deny(id);
        }
        // The result of a background task arrives later, in a notification.
        else if (details.FindString("backgroundTaskId") is null && !details.IsTrue("isAsync"))
        {
            runs.AddToolResult(id, text, ok: !isError && !details.IsTrue("interrupted"), at);
        }
    }

    private static bool IsNotification(string text) => text.StartsWith("<task-notification>", StringComparison.Ordinal);

    /// <summary>Records the result of a background task. Ignores text that is not a task notification.</summary>
    private void ReadNotification(string text, DateTimeOffset? at)
    {
        if (!IsNotification(text))
        {
            return;
        }

        var fields = NotificationField().Matches(text).ToLookup(field => field.Groups[1].Value, field => field.Groups[2].Value);
        var status = fields["status"].FirstOrDefault();
        if (status is "completed" or "failed")
        {
            runs.AddToolResult(fields["tool-use-id"].FirstOrDefault() ?? "", fields["summary"].FirstOrDefault() ?? "", ok: status == "completed", at);
        }
    }

    private void ReadAssistant(JsonElement line, JsonElement message, DateTimeOffset? at)
    {
        // Claude Code writes synthetic messages itself, for example when it resumes an unfinished turn.
        var isError = line.IsTrue("isApiErrorMessage");
        if (!isError && message.FindString("model") == "<synthetic>")
        {
            return;
        }

        if (_command is { } command)
        {
            runs.AddRequest(command.Text, command.At);
            _command = null;
        }

        if (isError)
        {
            runs.End(TranscriptRunOutcome.Failed);
            return;
        }

        foreach (var block in message.FindMember("content").EnumerateItems())
        {
            if (block.FindString("type") == "tool_use" && block.FindString("name") is { } name && TranscriptTools.IsWork(name))
            {
                runs.AddToolCall(block.FindString("id") ?? "", name, block.FindMember("input") ?? default, at);
            }
            else if (block.FindString("type") == "text" && message.FindString("stop_reason") != "tool_use")
            {
                runs.AddReply(block.FindString("text") ?? "");
            }
        }
    }

    [GeneratedRegex(@"<command-(?:name|args)>/?([^<]*)", RegexOptions.CultureInvariant)]
    private static partial Regex CommandPart();

    [GeneratedRegex(@"^<(?:local-command-|bash-|system-reminder|user-prompt-submit-hook|user-memory-input)", RegexOptions.CultureInvariant)]
    private static partial Regex LocalOutput();

    [GeneratedRegex(@"</?tool_use_error>|\s*<system-reminder>.*?(?:</system-reminder>|\z)", RegexOptions.Singleline | RegexOptions.CultureInvariant)]
    private static partial Regex Markup();

    // Older versions do not write toolDenialKind.
    [GeneratedRegex(@"^(?:The user doesn't want to |Claude requested permissions |Permission to use |\[Request interrupted)", RegexOptions.CultureInvariant)]
    private static partial Regex Denial();

    [GeneratedRegex(@"<(tool-use-id|status|summary)>([^<]*)", RegexOptions.CultureInvariant)]
    private static partial Regex NotificationField();
}
