using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Parses the lines of a Claude Code transcript. <c>user</c> lines hold user input and tool results, and <c>assistant</c> lines hold model output and tool
/// calls. The format is undocumented, so unrecognized content is skipped.
/// </summary>
internal static partial class ClaudeCodeTranscriptParser
{
    public static void Read(JsonElement line, RunCollector runs)
    {
        // Skip subagents, because their requests come from the agent and not from the user.
        if (line.IsTrue("isSidechain"))
        {
            return;
        }

        runs.AddLocation(line.FindString("cwd"));
        var at = line.FindTimestamp("timestamp");
        var content = line.FindMember("message")?.FindMember("content");
        switch (line.FindString("type"))
        {
            case "user" when !line.IsTrue("isMeta") && !line.IsTrue("isCompactSummary"):
                ReadUser(content, at, runs);
                break;
            case "assistant":
                ReadAssistant(content, at, runs);
                if (line.IsTrue("isApiErrorMessage"))
                {
                    runs.End(TranscriptRunOutcome.Failed);
                }

                break;
        }
    }

    private static void ReadUser(JsonElement? content, DateTimeOffset? at, RunCollector runs)
    {
        foreach (var result in content.EnumerateItems().Where(block => block.FindString("type") == "tool_result"))
        {
            runs.AddToolResult(
                result.FindString("tool_use_id") ?? "",
                StripErrorTags(result.FindMember("content").JoinTextBlocks()),
                !result.IsTrue("is_error"),
                at
            );
        }

        var text = content.JoinTextBlocks().Trim();
        if (text.StartsWith("[Request interrupted by user", StringComparison.Ordinal))
        {
            runs.End(TranscriptRunOutcome.Interrupted);
        }
        else if (text.StartsWith("<command-", StringComparison.Ordinal))
        {
            runs.AddRequest(string.Join(' ', Command().Matches(text).Select(part => part.Groups[1].Value)).Trim(), at);
        }
        // Other tags contain text that Claude Code inserted.
        else if (text.Length > 0 && !Tag().IsMatch(text[..Math.Min(text.Length, 64)]))
        {
            runs.AddRequest(text, at);
        }
    }

    private static string StripErrorTags(string output) =>
        output.Replace("<tool_use_error>", "", StringComparison.Ordinal).Replace("</tool_use_error>", "", StringComparison.Ordinal);

    private static void ReadAssistant(JsonElement? content, DateTimeOffset? at, RunCollector runs)
    {
        foreach (var block in content.EnumerateItems())
        {
            if (block.FindString("type") == "tool_use")
            {
                runs.AddToolCall(block.FindString("id") ?? "", block.FindString("name") ?? "", block.FindMember("input") ?? default, at);
            }
            else if (block.FindString("type") == "text")
            {
                runs.AddReply(block.FindString("text") ?? "");
            }
        }
    }

    [GeneratedRegex(@"<command-(?:name|args)>/?([^<]*)", RegexOptions.CultureInvariant)]
    private static partial Regex Command();

    [GeneratedRegex(@"^<[a-z]+(?:-[a-z]+)+>", RegexOptions.CultureInvariant)]
    private static partial Regex Tag();
}
