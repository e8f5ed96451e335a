using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace circle</c>, <c>hyperspace trust</c> and <c>hyperspace block</c> commands.</summary>
internal static class CircleCommand
{
    private const string TicketVariable = "HYPERSPACE_TICKET";

    private static string? TicketFromEnvironment => Environment.GetEnvironmentVariable(TicketVariable) is { Length: > 0 } ticket ? ticket : null;

    public static IEnumerable<Command> All() =>
        [
            new Command("circle", "Manage circles, which are private groups of peers.")
            {
                Create(),
                Invite(),
                Join(),
                List(),
                Members(),
                Promote(),
                Remove(),
                Tickets(),
                Revoke(),
                Recover(),
                Leave(),
                Use(),
                ShareResults(),
                Review(),
            },
            SetRelation("trust", "Trust a single peer. It gets credit, and its public lessons reach your agents.", "trusted"),
            SetRelation("block", "Reject a peer's connections and records.", "blocked"),
        ];

    private static Argument<string> Name() => new("NAME") { Description = "The circle's name." };

    private static Argument<string> Member() => new("PEER") { Description = "The member's peer ID or display name." };

    private static Command Create()
    {
        var name = new Argument<string>("NAME") { Description = "The circle's name: lowercase letters, digits and hyphens." };
        return new Command("create", "Create a circle with this peer as its admin.") { name }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("circle.create", new JsonObject { ["name"] = parsed.GetValue(name) }, ct),
            circle =>
                Print.Lines(
                    $"Created circle '{circle!["name"]}'. {DescribeDefault(circle)}\n"
                        + $"Recovery key: {circle["recoveryKey"]}\n"
                        + "Store this key away from this machine. It is shown only once, and restores the circle if its admins are lost.\n"
                        + $"To add a peer, run: hyperspace circle invite {circle["name"]}"
                )
        );
    }

    private static Command Invite()
    {
        var name = Name();
        var expires = new Option<string?>("--expires") { Description = "The ticket's lifetime, such as 30m, 12h or 7d (default: 24h)." };
        var reusable = new Option<bool>("--reusable") { Description = "Admit any number of peers, such as servers (default: one peer)." };
        var guest = new Option<string?>("--guest") { Description = "Admit any number of guests, such as CI jobs, each for this duration, such as 6h." };
        var role = new Option<string?>("--role") { Description = "The role (default: reader for guests, otherwise member)." }.AcceptOnlyFromAmong(
            "member",
            "reader"
        );
        var owner = new Option<string?>("--device-of") { Description = "Link the new peer to this member, as another device of the same person." };
        return new Command("invite", "Print a ticket that admits a peer to a circle.") { name, expires, reusable, guest, role, owner }.WithApiCall(
            async (parsed, client, ct) =>
            {
                var invitation = await client.CallAsync(
                    "circle.invite",
                    new JsonObject
                    {
                        ["name"] = parsed.GetValue(name),
                        ["expiresInSeconds"] = ParseSeconds(parsed.GetValue(expires) ?? "24h"),
                        ["reusable"] = parsed.GetValue(reusable),
                        ["guestSeconds"] = parsed.GetValue(guest) is { } stay ? ParseSeconds(stay, guest.Name) : null,
                        ["role"] = parsed.GetValue(role),
                        ["deviceOf"] = parsed.GetValue(owner),
                    },
                    ct
                );
                var info = await client.CallAsync("node.info", null, ct);
                if (
                    info!["network"].Deserialize<NetworkStatus>(ApiJson.Options) is { } network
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
                    $"This ticket admits {(parsed.GetValue(reusable) || parsed.GetValue(guest) is not null ? "any number of peers" : "one peer")} until "
                        + $"{invitation!["expiresAt"]!.GetValue<DateTimeOffset>().ToLocalTime():yyyy-MM-dd HH:mm}.\n"
                        + "Send it privately and keep an admin online. "
                        + (
                            parsed.GetValue(guest) is { } stay
                                ? $"Each stays for {stay} as a {parsed.GetValue(role) ?? "reader"}. Set {TicketVariable} in the job, then start its peer."
                                : "On the other machine, run: hyperspace circle join TICKET"
                        )
                );
                Print.Lines($"{invitation["ticket"]}");
            }
        );
    }

    private static Command Join()
    {
        var ticket = new Argument<string?>("TICKET")
        {
            Description = $"The ticket from 'hyperspace circle invite' (default: {TicketVariable}).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        return new Command("join", "Join a circle with a ticket, and fetch its lessons.") { ticket }.WithApiCall(
            (parsed, client, ct) =>
                JoinAsync(
                    client,
                    parsed.GetValue(ticket) ?? TicketFromEnvironment ?? throw CommandException.Usage($"Pass a TICKET, or set {TicketVariable}."),
                    ct
                ),
            circle => Print.Lines($"Joined circle '{circle!["name"]}', which has {circle["members"]} members. {DescribeDefault(circle)}"),
            progressMessage: ""
        );
    }

    /// <summary>
    /// Joins the circle whose ticket is in the environment, if any. A failure is only a warning, so that an old ticket cannot stop a restart.
    /// </summary>
    public static async Task JoinFromEnvironmentAsync(string dataDirectory, CancellationToken cancellationToken)
    {
        try
        {
            if (TicketFromEnvironment is { } ticket)
            {
                using var client = ApiClient.ForDataDirectory(dataDirectory);
                var circle = await JoinAsync(client, ticket, cancellationToken);
                await Console.Error.WriteLineAsync($"Joined circle '{circle!["name"]}' as a {circle["role"]}.");
            }
        }
        catch (CommandException e)
        {
            await Console.Error.WriteLineAsync($"Failed to join the circle in {TicketVariable}: {Print.EscapeLine(e.Message)}");
        }
    }

    private static async Task<JsonNode?> JoinAsync(ApiClient client, string ticket, CancellationToken cancellationToken)
    {
        async Task<int> CountAsync() => (await client.CallAsync("circle.list", null, cancellationToken))!.AsArray().Sum(circle => (int)circle!["records"]!);

        var before = await CountAsync();
        var join = client.CallAsync("circle.join", new JsonObject { ["ticket"] = ticket }, cancellationToken);
        using (var progress = ProgressIndicator.Start("Contacting an admin"))
        {
            while (progress is not null && await Task.WhenAny(join, Task.Delay(TimeSpan.FromSeconds(1), RealTime.Clock, cancellationToken)) != join)
            {
                progress.Message = await CountAsync() - before is > 0 and var count ? $"Receiving and indexing records ({count} so far)" : progress.Message;
            }
        }

        PrintProblems(await join);
        return await join;
    }

    private static Command List() =>
        new Command("list", "List this peer's circles.").WithApiCall((_, client, ct) => client.CallAsync("circle.list", null, ct), PrintCircles);

    private static Command Members()
    {
        var name = Name();
        return new Command("members", "List a circle's members.") { name }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("circle.members", new JsonObject { ["name"] = parsed.GetValue(name) }, ct),
            members => Print.Table(members, ["displayName", "person", "role", "status", "lastSync", "version", "peerId"])
        );
    }

    private static Command Promote()
    {
        var (name, peer) = (Name(), Member());
        var role = new Option<string?>("--to") { Description = "The new role, which can also be lower (default: admin)." }.AcceptOnlyFromAmong(
            "admin",
            "member",
            "reader"
        );
        return new Command("promote", "Make a member an admin, or give it another role.") { name, peer, role }.WithRequest(
            parsed => new CirclePromote(parsed.GetValue(name)!, parsed.GetValue(peer)!, parsed.GetValue(role) ?? "admin"),
            (parsed, _) => $"{parsed.GetValue(peer)} now has the role '{parsed.GetValue(role) ?? "admin"}'."
        );
    }

    private static Command Remove()
    {
        var (name, peer) = (Name(), Member());
        var compromised = new Option<bool>("--compromised") { Description = "Also withdraw everything that the member wrote." };
        var all = new Option<bool>("--all-devices") { Description = "Also remove the other devices of the same person." };
        return new Command("remove", "Remove a member and rotate the circle's key.") { name, peer, compromised, all }.WithApiCall(
            async (parsed, client, ct) =>
            {
                async Task<JsonArray> ListAsync() => (await client.CallAsync("circle.members", new() { ["name"] = parsed.GetValue(name) }, ct))!.AsArray();

                var (id, before) = (parsed.GetValue(peer), await ListAsync());
                var circle = await client.CallAsync(
                    "circle.remove",
                    new()
                    {
                        ["name"] = parsed.GetValue(name),
                        ["peerId"] = id,
                        ["compromised"] = parsed.GetValue(compromised),
                        ["allDevices"] = parsed.GetValue(all),
                    },
                    ct
                );
                var person = (string?)before.FirstOrDefault(m => (string?)m!["peerId"] == id || (string?)m["displayName"] == id)?["person"];
                foreach (var device in (await ListAsync()).Where(m => (string?)m!["person"] == person && (string?)m["status"] != "this peer"))
                {
                    await Console.Error.WriteLineAsync(
                        $"The same person's device '{device!["displayName"]}' is still a member. To remove it too, pass --all-devices."
                    );
                }

                return circle;
            },
            (parsed, _) =>
                Print.Lines(
                    $"Removed {parsed.GetValue(peer)}, rotated the key and revoked all tickets, including those of CI jobs.\n"
                        + "Its records that had not reached this peer are excluded. A member that has any reports them in 'hyperspace circle list'."
                )
        );
    }

    private static Command Tickets()
    {
        var name = Name();
        return new Command("tickets", "List a circle's open tickets.") { name }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("circle.tickets", new() { ["name"] = parsed.GetValue(name) }, ct),
            tickets => Print.Table(tickets, ["id", "issuedBy", "role", "reusable", "guests", "expiresAt"])
        );
    }

    private static Command Revoke()
    {
        var (name, id) = (Name(), new Argument<string>("ID") { Description = "The ID from 'hyperspace circle tickets'." });
        return new Command("revoke", "Revoke a ticket and the access of its guests.") { name, id }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("circle.revoke", new() { ["name"] = parsed.GetValue(name), ["ticketId"] = parsed.GetValue(id) }, ct),
            (parsed, _) => Print.Lines($"Revoked ticket {parsed.GetValue(id)}.")
        );
    }

    // The key is not an argument, which would stay in the shell's history.
    private static Command Recover()
    {
        var name = Name();
        return new Command("recover", "Become an admin with the recovery key, which is read from standard input.") { name }.WithApiCall(
            async (parsed, client, ct) =>
            {
                await Console.Error.WriteAsync(Console.IsInputRedirected ? "" : "Recovery key: ");
                return await client.CallAsync(
                    "circle.recover",
                    new() { ["name"] = parsed.GetValue(name), ["recoveryKey"] = await Console.In.ReadLineAsync(ct) ?? "" },
                    ct
                );
            },
            circle => Print.Lines($"This peer is now an admin. To check the other members, run: hyperspace circle members {circle!["name"]}")
        );
    }

    private static Command Leave()
    {
        var name = Name();
        return new Command("leave", "Leave a circle.") { name }.WithRequest(
            parsed => new CircleLeave(parsed.GetValue(name)!),
            (parsed, circles) =>
                $"Left circle '{parsed.GetValue(name)}'."
                + (circles.Any(c => c.IsDefault) ? "" : " This peer has no default circle, so new text stays private unless it runs with --share public.")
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
        return new Command("share-results", "Include tool results in the runs that your agents share with a circle.") { name, value }.WithRequest(
            parsed => new CircleConfigure(parsed.GetValue(name)!, ShareResults: parsed.GetValue(value) == "on"),
            (_, circle) => $"Runs shared with '{circle.Name}' now {(circle.ShareResults ? "include" : "omit")} tool results."
        );
    }

    private static Command Review()
    {
        var name = Name();
        var value = new Argument<string>("VALUE") { Description = "'on' or 'off'. A new circle starts with 'off'." }.AcceptOnlyFromAmong("on", "off");
        return new Command("review", "Require an admin's approval before lessons, notes, runs and tools reach the circle's agents.")
        {
            name,
            value,
        }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "circle.configure",
                    new JsonObject { ["name"] = parsed.GetValue(name), ["reviewLessons"] = parsed.GetValue(value) == "on" },
                    ct
                ),
            circle =>
                Print.Lines(
                    circle!["reviewLessons"]!.GetValue<bool>()
                        ? $"New lessons in '{circle["name"]}' now need an admin's approval. So do notes, runs and tools. "
                            + "To see them, run: hyperspace lessons pending"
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
        circles.AsArray().ToList().ForEach(PrintProblems);
    }

    /// <summary>Prints why this peer no longer has the lessons of some circles.</summary>
    public static async Task ExplainRemovalsAsync(ApiClient client, CancellationToken cancellationToken)
    {
        var removed = (await client.CallAsync(new CircleList(), cancellationToken)).Where(circle => circle.Role == "removed");
        removed.SelectMany(circle => circle.Problems).ToList().ForEach(problem => Console.Error.WriteLine(Print.EscapeLine(problem)));
    }

    private static void PrintProblems(JsonNode? circle) =>
        circle!["problems"]!.AsArray().ToList().ForEach(problem => Console.Error.WriteLine(Print.EscapeLine($"{problem}")));

    private static bool IsDefault(JsonNode? circle) => circle!["isDefault"]!.GetValue<bool>();

    private static string DescribeDefault(JsonNode circle) =>
        IsDefault(circle) && (string?)circle["role"] == "reader" ? "This peer can read its lessons, but cannot write."
        : IsDefault(circle) ? "New runs, lessons and shared notes go to its members."
        : $"To use it in a project, run 'hyperspace circle use {circle["name"]} --folder .' there. Every other project "
            + "is private until you bind it too, or choose a default with 'hyperspace circle use NAME'.";

    public static long ParseSeconds(string text, string option = "--expires")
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
            : throw CommandException.Usage($"{option}: invalid duration '{text}'. Specify a number and a unit, such as 30m, 12h or 7d. The maximum is 366d.");
    }
}
