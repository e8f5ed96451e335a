using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace circle</c>, <c>hyperspace trust</c> and <c>hyperspace block</c> commands.</summary>
internal static class CircleCommand
{
    public static IEnumerable<Command> All() =>
        [
            new Command("circle", "Manage circles, which are private groups of peers.")
            {
                Create(),
                Invite(),
                Join(),
                List(),
                Members(),
                ChangeMember("promote", "Make a member an admin.", peer => $"{peer} is now an admin."),
                ChangeMember("remove", "Remove a member and rotate the circle's key.", peer => $"Removed {peer}, rotated the key and revoked all tickets."),
                Leave(),
                Use(),
                ShareResults(),
                Review(),
            },
            SetRelation("trust", "Trust a single peer. It gets credit, and its public lessons reach your agents.", "trusted"),
            SetRelation("block", "Reject a peer's connections and records.", "blocked"),
        ];

    private static Argument<string> Name() => new("NAME") { Description = "The circle's name." };

    private static Command Create()
    {
        var name = new Argument<string>("NAME") { Description = "The circle's name: lowercase letters, digits and hyphens." };
        return new Command("create", "Create a circle with this peer as its admin.") { name }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("circle.create", new JsonObject { ["name"] = parsed.GetValue(name) }, ct),
            circle =>
                Print.Lines($"Created circle '{circle!["name"]}'. {DescribeDefault(circle)}\nTo add a peer, run: hyperspace circle invite {circle["name"]}")
        );
    }

    private static Command Invite()
    {
        var name = Name();
        var expires = new Option<string?>("--expires") { Description = "The ticket's lifetime, such as 30m, 12h or 7d (default: 24h)." };
        var reusable = new Option<bool>("--reusable") { Description = "Admit any number of peers, such as servers or CI jobs (default: one peer)." };
        return new Command("invite", "Print a ticket that admits a peer to a circle.") { name, expires, reusable }.WithApiCall(
            async (parsed, client, ct) =>
            {
                var invitation = await client.CallAsync(
                    "circle.invite",
                    new JsonObject
                    {
                        ["name"] = parsed.GetValue(name),
                        ["expiresInSeconds"] = ParseSeconds(parsed.GetValue(expires) ?? "24h"),
                        ["reusable"] = parsed.GetValue(reusable),
                    },
                    ct
                );
                var info = await client.CallAsync("node.info", null, ct);
                if (
                    info!["network"].Deserialize<Client.Api.NetworkStatus>(ApiJson.Options) is { } network
                    && NetworkText.GetTicketWarning(network, info["listen"]!.AsArray().Select(address => (string)address!)) is { } warning
                )
                {
                    await Console.Error.WriteLineAsync(warning);
                }

                return invitation;
            },
            (parsed, invitation) =>
            {
                // Only the ticket goes to stdout, so that a script can capture it.
                Console.Error.WriteLine(
                    $"This ticket admits {(parsed.GetValue(reusable) ? "any number of peers" : "one peer")} until "
                        + $"{invitation!["expiresAt"]!.GetValue<DateTimeOffset>().ToLocalTime():yyyy-MM-dd HH:mm}.\n"
                        + "Send it privately and keep this peer running. On the other machine, run: hyperspace circle join TICKET"
                );
                Print.Lines($"{invitation["ticket"]}");
            }
        );
    }

    private static Command Join()
    {
        var ticket = new Argument<string>("TICKET") { Description = "The ticket from 'hyperspace circle invite'." };
        return new Command("join", "Join a circle with a ticket.") { ticket }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("circle.join", new JsonObject { ["ticket"] = parsed.GetValue(ticket) }, ct),
            circle => Print.Lines($"Joined circle '{circle!["name"]}', which has {circle["members"]} members. {DescribeDefault(circle)}")
        );
    }

    private static Command List() =>
        new Command("list", "List this peer's circles.").WithApiCall((_, client, ct) => client.CallAsync("circle.list", null, ct), PrintCircles);

    private static Command Members()
    {
        var name = Name();
        return new Command("members", "List a circle's members.") { name }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("circle.members", new JsonObject { ["name"] = parsed.GetValue(name) }, ct),
            members => Print.Table(members, ["displayName", "role", "status", "peerId"])
        );
    }

    private static Command ChangeMember(string command, string description, Func<string, string> describeResult)
    {
        var name = Name();
        var peer = new Argument<string>("PEER") { Description = "The member's peer ID or display name." };
        return new Command(command, description) { name, peer }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync($"circle.{command}", new JsonObject { ["name"] = parsed.GetValue(name), ["peerId"] = parsed.GetValue(peer) }, ct),
            (parsed, _) => Print.Lines(describeResult(parsed.GetValue(peer)!))
        );
    }

    private static Command Leave()
    {
        var name = Name();
        return new Command("leave", "Leave a circle.") { name }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("circle.leave", new JsonObject { ["name"] = parsed.GetValue(name) }, ct),
            (parsed, circles) =>
                Print.Lines(
                    $"Left circle '{parsed.GetValue(name)}'."
                        + (
                            circles!.AsArray().Any(IsDefault)
                                ? ""
                                : " This peer has no default circle, so new text stays private unless it runs with --share public."
                        )
                )
        );
    }

    private static Command Use()
    {
        var name = new Argument<string>("NAME") { Description = "The circle's name, or 'private' to share no text." };
        var folder = new Option<string?>("--folder")
        {
            Description = "Bind only this project, with its subfolders, worktrees and clones (default: every unbound project).",
        };
        return new Command("use", "Choose the circle whose lessons and tools agents use, and that receives their text.") { name, folder }.WithApiCall(
            async (parsed, client, ct) =>
            {
                var path = parsed.GetValue(folder) is { Length: > 0 } given ? Path.GetFullPath(given) : null;
                var circles = await client.CallAsync("circle.setDefault", new JsonObject { ["name"] = parsed.GetValue(name), ["folder"] = path }, ct);
                return
                    path is null
                    || (string?)(await client.CallAsync("circle.getDefault", new() { ["folder"] = path }, ct))!["audience"] == parsed.GetValue(name)
                    ? circles
                    : throw new CommandException("The project stays private, because another clone of it is private. Run this command in that clone too.");
            },
            (parsed, _) =>
                Print.Lines(
                    $"The default audience is now '{parsed.GetValue(name)}'"
                        + (parsed.GetValue(folder) is { Length: > 0 } path ? $" in {Path.GetFullPath(path)}." : ".")
                )
        );
    }

    private static Command ShareResults()
    {
        var name = Name();
        var value = new Argument<string>("VALUE") { Description = "'on' or 'off'. A new circle starts with 'off'." }.AcceptOnlyFromAmong("on", "off");
        return new Command("share-results", "Include tool results in the runs that your agents share with a circle.") { name, value }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "circle.configure",
                    new JsonObject { ["name"] = parsed.GetValue(name), ["shareResults"] = parsed.GetValue(value) == "on" },
                    ct
                ),
            circle => Print.Lines($"Runs shared with '{circle!["name"]}' now {(circle["shareResults"]!.GetValue<bool>() ? "include" : "omit")} tool results.")
        );
    }

    private static Command Review()
    {
        var name = Name();
        var value = new Argument<string>("VALUE") { Description = "'on' or 'off'. A new circle starts with 'off'." }.AcceptOnlyFromAmong("on", "off");
        return new Command("review", "Require an admin's approval before a lesson reaches the circle's agents.") { name, value }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "circle.configure",
                    new JsonObject { ["name"] = parsed.GetValue(name), ["reviewLessons"] = parsed.GetValue(value) == "on" },
                    ct
                ),
            circle =>
                Print.Lines(
                    circle!["reviewLessons"]!.GetValue<bool>()
                        ? $"New lessons in '{circle["name"]}' now need an admin's approval. Example runs and notes are not reviewed. "
                            + "To see the lessons, run: hyperspace lessons list --status pending"
                        : $"New lessons in '{circle["name"]}' now reach agents without review."
                )
        );
    }

    private static Command SetRelation(string command, string description, string relation)
    {
        var peer = new Argument<string?>("PEER")
        {
            Description = "The peer ID. Omit it to list the trusted and blocked peers.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var undo = new Option<bool>("--undo") { Description = "Clear the setting for the peer." };
        return new Command(command, description) { peer, undo }.WithApiCall(
            (parsed, client, ct) =>
                parsed.GetValue(peer) is { } id
                    ? client.CallAsync("trust.set", new JsonObject { ["peerId"] = id, ["relation"] = parsed.GetValue(undo) ? "stranger" : relation }, ct)
                : parsed.GetValue(undo) ? throw CommandException.Usage("--undo requires a PEER.")
                : client.CallAsync("trust.list", null, ct),
            settings => Print.Table(settings, ["peerId", "relation"])
        );
    }

    private static void PrintCircles(JsonNode? circles)
    {
        if (circles!.AsArray().Count == 0)
        {
            Print.Lines("This peer is in no circle, so its runs, lessons and notes stay private. To create one, run: hyperspace circle create NAME");
            return;
        }

        Print.Table(circles, ["name", "role", "members", "isDefault", "shareResults", "reviewLessons", "folders"]);
    }

    private static bool IsDefault(JsonNode? circle) => circle!["isDefault"]!.GetValue<bool>();

    private static string DescribeDefault(JsonNode circle) =>
        IsDefault(circle)
            ? "New runs, lessons and shared notes go to its members."
            : $"To use it in a project, run 'hyperspace circle use {circle["name"]} --folder .' there. Every other project "
                + "is private until you bind it too, or choose a default with 'hyperspace circle use NAME'.";

    public static long ParseSeconds(string text)
    {
        var unitSeconds = text.LastOrDefault() switch
        {
            's' => 1L,
            'm' => 60,
            'h' => 3600,
            'd' => 86_400,
            _ => 0,
        };
        return
            unitSeconds > 0
            && int.TryParse(text[..^1], NumberStyles.None, CultureInfo.InvariantCulture, out var count)
            && count * unitSeconds is > 0 and <= 366 * 86_400
            ? count * unitSeconds
            : throw CommandException.Usage($"--expires: invalid duration '{text}'. Specify a number and a unit, such as 30m, 12h or 7d. The maximum is 366d.");
    }
}
