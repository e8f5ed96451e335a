using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Parses the lines of a Claude Code transcript. <c>user</c> lines hold user input and tool results, and <c>assistant</c> lines hold model output and tool
/// calls. The format is undocumented, so unrecognized content is skipped.
/// </summary>
internal static partial class ClaudeCodeLines
{
    public static void Read(JsonElement line, RunCollector runs)
    {
        // Skip subagents, because their requests come from the agent and not from the user.
        if (line.IsTrue("isSidechain"))
        {
            return;
        }

        runs.Place(line.Text("cwd"));
        var at = line.Time("timestamp");
        var content = line.Member("message")?.Member("content");
        switch (line.Text("type"))
        {
            case "user" when !line.IsTrue("isMeta") && !line.IsTrue("isCompactSummary"):
                ReadUser(content, at, runs);
                break;
            case "assistant":
                ReadAssistant(content, at, runs);
                if (line.IsTrue("isApiErrorMessage"))
                {
                    runs.End(PastEnding.Failed);
                }

                break;
        }
    }

    private static void ReadUser(JsonElement? content, DateTimeOffset? at, RunCollector runs)
    {
        foreach (var result in content.Items().Where(block => block.Text("type") == "tool_result"))
        {
            runs.Result(result.Text("tool_use_id") ?? "", WithoutTags(result.Member("content").Texts()), !result.IsTrue("is_error"), at);
        }

        var text = content.Texts().Trim();
        if (text.StartsWith("[Request interrupted by user", StringComparison.Ordinal))
        {
            runs.End(PastEnding.Interrupted);
        }
        else if (text.StartsWith("<command-", StringComparison.Ordinal))
        {
            runs.Request(string.Join(' ', Command().Matches(text).Select(part => part.Groups[1].Value)).Trim(), at);
        }
        // Other tags contain text that Claude Code inserted.
        else if (text.Length > 0 && !Tag().IsMatch(text[..Math.Min(text.Length, 64)]))
        {
            runs.Request(text, at);
        }
    }

    private static string WithoutTags(string output) =>
        output.Replace("<tool_use_error>", "", StringComparison.Ordinal).Replace("</tool_use_error>", "", StringComparison.Ordinal);

    private static void ReadAssistant(JsonElement? content, DateTimeOffset? at, RunCollector runs)
    {
        foreach (var block in content.Items())
        {
            if (block.Text("type") == "tool_use")
            {
                runs.Call(block.Text("id") ?? "", block.Text("name") ?? "", block.Member("input") ?? default, at);
            }
            else if (block.Text("type") == "text")
            {
                runs.Answer(block.Text("text") ?? "");
            }
        }
    }

    [GeneratedRegex(@"<command-(?:name|args)>/?([^<]*)", RegexOptions.CultureInvariant)]
    private static partial Regex Command();

    [GeneratedRegex(@"^<[a-z]+(?:-[a-z]+)+>", RegexOptions.CultureInvariant)]
    private static partial Regex Tag();
}
