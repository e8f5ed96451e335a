using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace playbook</c> command, which prints a task type's playbook in the ACE format (arXiv:2510.04618).</summary>
internal static class PlaybookCommand
{
    private static readonly string[] Order = ["tools", "providers", "parameters", "pitfalls", "strategies", "insights"];

    public static Command Create()
    {
        var taskType = new Argument<string>("TASKTYPE") { Description = "The task type, such as docs-question." };
        return new Command("playbook", "Show the playbook of lessons learned for a task type.") { taskType }.Asks(
            (parsed, client, ct) => client.CallAsync("learning.playbook", new JsonObject { ["taskType"] = parsed.GetValue(taskType) }, ct),
            result => Console.Out.WriteLine(Text(result!["bullets"]!.AsArray()))
        );
    }

    /// <summary>The message that is printed for an empty playbook.</summary>
    internal const string Nothing = "The playbook is empty. Record runs of this task type with 'hyperspace record', or follow it with 'hyperspace follow'.";

    /// <summary>Formats bullets as <c>[id] helpful=N harmful=N :: text</c> lines under <c>## SECTION</c> headings, for people and models.</summary>
    internal static string Text(JsonArray bullets)
    {
        var sections = bullets
            .GroupBy(bullet => (string)bullet!["section"]!, StringComparer.Ordinal)
            .OrderBy(section => Array.IndexOf(Order, section.Key) is >= 0 and var at ? at : Order.Length)
            .ThenBy(section => section.Key, StringComparer.Ordinal)
            .Select(section =>
                string.Join(
                    '\n',
                    section
                        .Select(bullet =>
                            $"[{bullet!["id"]}] helpful={bullet["helpful"]} harmful={bullet["harmful"]} :: {Print.OnOneLine((string)bullet["text"]!)}"
                        )
                        .Prepend("## " + section.Key.ToUpperInvariant())
                )
            );
        return bullets.Count == 0 ? Nothing : string.Join("\n\n", sections);
    }
}
