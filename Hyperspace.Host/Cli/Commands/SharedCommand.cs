using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace shared</c> command.</summary>
internal static class SharedCommand
{
    public static Command Create()
    {
        var query = new Argument<string?>("TEXT")
        {
            Description = "Only show entries whose summary or ID contains this text.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var kind = new Option<string?>("--kind") { Description = "Only show one kind of data, such as run, lesson, note, call, result or payment." };
        var to = new Option<string?>("--to") { Description = "Only show one recipient: public, a circle, a peer ID, a display name or a URL." };
        var since = new Option<DateOnly?>("--since")
        {
            Description = "Only show data that was sent on or after this local date, such as 2026-12-31 (default: all time).",
            CustomParser = ToolsCommand.ParseDate,
        };
        var all = new Option<bool>("--all") { Description = "Include routine protocol traffic." };
        var limit = new Option<int>("--limit") { Description = ApiHelp.For<SharedList>(nameof(SharedList.Limit)), DefaultValueFactory = _ => 50 };
        return new Command("shared", "List the data that has left this peer, and its recipients.") { query, kind, to, since, all, limit }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "shared.list",
                    new JsonObject
                    {
                        ["query"] = parsed.GetValue(query),
                        ["kind"] = parsed.GetValue(kind),
                        ["to"] = parsed.GetValue(to),
                        ["since"] = parsed.GetValue(since)?.ToDateTime(TimeOnly.MinValue, DateTimeKind.Local),
                        ["all"] = parsed.GetValue(all),
                        ["limit"] = parsed.GetValue(limit),
                    },
                    ct
                ),
            (parsed, result) =>
            {
                var items = result.Deserialize<IReadOnlyList<SharedItem>>(ApiJson.Options)!;
                PrintItems(items);
                if (items.Count == parsed.GetValue(limit))
                {
                    Console.Error.WriteLine($"Showing the newest {items.Count} entries. To see more, raise --limit or add a filter.");
                }
            }
        );
    }

    // Two lines per entry, because a table with a peer ID and a summary does not fit a terminal.
    private static void PrintItems(IReadOnlyList<SharedItem> items)
    {
        if (items.Count == 0)
        {
            Print.Lines("No matching data has left this peer.");
        }

        foreach (var item in items)
        {
            var recipient = item.RecipientType is "circle" or "peer" ? $"{item.RecipientType} {PeerNames.Replace(item.Recipient)}" : item.Recipient;
            var count = item.Count > 1 ? $", {item.Count} times since {Format(item.FirstAt)}" : "";
            Print.Lines($"{Format(item.At)}  {item.Kind} to {recipient}{count}{(item.Id is null ? "" : $"  {item.Id}")}\n    {item.Summary}");
        }
    }

    private static string Format(DateTimeOffset time) => time.ToLocalTime().ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture);
}
