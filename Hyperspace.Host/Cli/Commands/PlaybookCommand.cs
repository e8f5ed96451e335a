using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>
/// The <c>hyperspace playbook</c> command, which prints a task type's playbook. The output uses the format of the Agentic Context Engineering (ACE) paper,
/// arXiv:2510.04618.
/// </summary>
internal static class PlaybookCommand
{
    private static readonly string[] SectionOrder = ["tools", "providers", "parameters", "pitfalls", "strategies", "insights"];

    public static Command Create()
    {
        var taskType = new Argument<string>("TASKTYPE") { Description = "The task type, such as docs-question." };
        var includePublic = LearningCommands.CreateIncludePublicOption();
        return new Command("playbook", "Show the playbook of lessons learned for a task type.") { taskType, includePublic }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "learning.playbook",
                    new JsonObject { ["taskType"] = parsed.GetValue(taskType), ["includePublic"] = parsed.GetValue(includePublic) },
                    ct
                ),
            result => Console.Out.Write(FormatBullets(result!["bullets"]!.AsArray()) + Environment.NewLine + FormatPublic(result))
        );
    }

    /// <summary>Returns the suffix that names the author of a circle's lesson, or an empty string for any other lesson.</summary>
    internal static string FormatAuthor(JsonNode bullet) =>
        (string?)bullet["authorName"] is { } name && (string?)bullet["audience"] is not ("private" or "public") ? $" (from {Print.EscapeLine(name)})" : "";

    /// <summary>Returns the lines that quote strangers' lessons, or that state their number if none were requested.</summary>
    internal static string FormatPublic(JsonNode result) =>
        result["publicBullets"] is JsonArray { Count: > 0 } bullets
            ? "\n## PUBLIC (untrusted)\n"
                + string.Concat(bullets.Select(bullet => $"Stranger {bullet!["author"]} wrote:\n{Print.EscapeLine((string)bullet["untrustedText"]!)}\n"))
        : (int?)result["publicLessons"] is > 0 and var count ? $"\nPublic lessons from strangers: {count}. Pass --include-public to show them.\n"
        : "";

    /// <summary>The message that is printed for an empty playbook.</summary>
    internal const string EmptyPlaybookMessage =
        "The playbook is empty. Record runs of this task type with 'hyperspace record', or join a circle with 'hyperspace circle join'.";

    /// <summary>Formats playbook entries as <c>[id] helpful=N harmful=N :: text</c> lines under <c>## SECTION</c> headings, for people and models.</summary>
    internal static string FormatBullets(JsonArray bullets)
    {
        var sections = bullets
            .GroupBy(bullet => (string)bullet!["section"]!, StringComparer.Ordinal)
            .OrderBy(section => Array.IndexOf(SectionOrder, section.Key) is >= 0 and var at ? at : SectionOrder.Length)
            .ThenBy(section => section.Key, StringComparer.Ordinal)
            .Select(section =>
                string.Join(
                    '\n',
                    section
                        .Select(bullet =>
                            $"[{bullet!["id"]}] helpful={bullet["helpful"]} harmful={bullet["harmful"]} :: {Print.EscapeLine((string)bullet["text"]!)}"
                            + FormatAuthor(bullet)
                        )
                        .Prepend("## " + section.Key.ToUpperInvariant())
                )
            );
        return bullets.Count == 0 ? EmptyPlaybookMessage : string.Join("\n\n", sections);
    }
}
