using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace circle</c> command.</summary>
internal static class CircleCommand
{
    private const string TicketVariable = "HYPERSPACE_TICKET";

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(1);

    private static string? TicketFromEnvironment => Terminal.GetVariable(TicketVariable) is { Length: > 0 } ticket ? ticket : null;

    public static Command Create()
    {
        var ticket = new Argument<string?>("TICKET") { Description = $"The invitation (default: {TicketVariable}).", Arity = ArgumentArity.ZeroOrOne };
        return new("circle", "Manage circles, which are private groups of peers.")
        {
            new ApiCommand<CircleCreate>("create", "Create a circle with this peer as its admin.").Shows(DescribeCreated),
            new ApiCommand<CircleInvite>("invite", "Print a ticket that admits a peer to a circle.")
                .Option(r => r.ExpiresInSeconds, "--expires", "The ticket's lifetime, such as 30m, 12h or 7d (default: 24h).", Values.Seconds)
                .Option(r => r.GuestSeconds, "--guest", "Admit any number of guests, such as CI jobs, each for this duration, such as 6h.", Values.Seconds)
                .With(r => r.Reusable, r => r.Role, r => r.DeviceOf)
                .Runs(InviteAsync),
            new ApiCommand<CircleJoin>("join", "Join a circle with a ticket, and fetch its lessons.") { ticket }.Runs(async cli =>
            {
                var secret = cli.Get(ticket) ?? TicketFromEnvironment ?? throw CommandException.Usage($"Pass a TICKET, or set {TicketVariable}.");
                var circle = await JoinAsync(cli.Api, new(secret), cli.Token);
                await cli.ReportAsync(circle, DescribeJoined(circle));
            }),
            new ApiCommand<CircleList>("list", "List this peer's circles.").Shows(PrintCircles),
            new ApiCommand<CircleMembers>("members", "List a circle's members.").Shows(PrintMembers),
            new ApiCommand<CirclePromote>("promote", "Make a member an admin, or give it another role.").Option(r => r.Role, "--to").Shows(PrintChange),
            new ApiCommand<CircleRemove>("remove", "Remove a person, or retire a device.")
                .With(r => r.Compromised, r => r.AllDevices, r => r.Device)
                .Shows(PrintChange),
            new ApiCommand<CircleTickets>("tickets", "List a circle's open tickets.").Shows(PrintTickets),
            new ApiCommand<CircleRevoke>("revoke", "Revoke a ticket and the access of its guests.").Runs(
                (cli, r) => cli.ShowAsync(r, _ => $"Revoked ticket {r.TicketId}.")
            ),
            new ApiCommand<CircleRecover>("recover", "Become an admin with the recovery key, which is read from standard input.")
                .Argument(r => r.Name)
                .With(r => r.From)
                .Runs(RecoverAsync),
            new ApiCommand<CircleReplaceRecoveryKey>("replace-recovery-key", "Replace a lost or disclosed recovery key.").Shows(PrintChange),
            new ApiCommand<CircleLeave>("leave", "Leave a circle, or cancel a pending join.").Runs(LeaveAsync),
            new ApiCommand<CircleSetDefault>("use", "Choose the circle whose lessons and tools agents use, and that receives their text.")
                .Option(r => r.Folder, help: "Bind only this project, with its worktrees and clones (default: every unbound project).", parse: Values.FullPath)
                .Runs(UseAsync),
            RepositoryCommands.CreateList(),
            RepositoryCommands.CreateAdd(),
            RepositoryCommands.CreateRemove(),
            Switch(
                "share-results",
                "Include tool results in the runs that your agents share with a circle.",
                (r, isOn) => r with { ShareResults = isOn },
                circle => $"Runs shared with '{circle.Name}' now {(circle.ShareResults ? "include" : "omit")} tool results."
            ),
            Switch(
                "review",
                "Require an admin's approval before lessons, notes, runs and tools reach the circle's agents.",
                (r, isOn) => r with { ReviewLessons = isOn },
                circle =>
                    circle.ReviewLessons
                        ? $"New lessons in '{circle.Name}' now need an admin's approval. So do notes, runs and tools. See 'hyperspace lessons pending'."
                        : $"New lessons in '{circle.Name}' now reach agents without review."
            ),
        };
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
                var circle = await JoinAsync(client, new(ticket), cancellationToken);
                Print.Notices($"Joined circle '{circle.Name}' as a {circle.Role}.");
            }
        }
        catch (CommandException e)
        {
            Print.Notices($"Warning: continuing without the circle in {TicketVariable}. {Print.EscapeLine(e.Message)}");
        }
    }

    /// <summary>Joins a circle, and shows the progress and any problems.</summary>
    public static async Task<Circle> JoinAsync(ApiClient client, CircleJoin request, CancellationToken cancellationToken)
    {
        var known = await client.CallAsync(new CircleList(), cancellationToken);
        var before = known.Sum(circle => circle.Records);
        var join = client.CallAsync(request, cancellationToken);
        await ShowProgressAsync(client, join, before, cancellationToken);

        var joined = await join;
        if (known is [{ Members: 1 } unused] && await client.CallAsync(new CircleList(), cancellationToken) is [{ Members: > 1 }])
        {
            Print.Notices($"The circle replaces '{unused.Name}', in which you were alone, and ends its tickets.");
        }

        Print.Notices(joined.Problems);
        return joined;
    }

    /// <summary>Returns the message that confirms a join.</summary>
    public static string DescribeJoined(Circle circle) => $"Joined circle '{circle.Name}', which has {circle.Members} members. {DescribeDefault(circle)}";

    private static async Task ShowProgressAsync(ApiClient client, Task join, int recordsBefore, CancellationToken cancellationToken)
    {
        using var progress = ProgressIndicator.Start("Contacting a member");
        if (progress is null)
        {
            return;
        }

        while (await Task.WhenAny(join, Task.Delay(ProgressInterval, RealTime.Clock, cancellationToken)) != join)
        {
            var circles = await client.CallAsync(new CircleList(), cancellationToken);
            var received = circles.Sum(circle => circle.Records) - recordsBefore;
            if (received > 0)
            {
                progress.Message = $"Receiving and indexing records ({received} so far)";
            }
        }
    }

    private static Command Switch(string name, string description, Func<CircleConfigure, bool, CircleConfigure> apply, Func<Circle, string> format)
    {
        var value = new Argument<string>("VALUE") { Description = "'on' or 'off'. A new circle starts with 'off'." }.AcceptOnlyFromAmong("on", "off");
        var command = new ApiCommand<CircleConfigure>(name, description).Runs((cli, r) => cli.ShowAsync(apply(r, cli.Get(value) == "on"), format));
        command.Add(value);
        return command;
    }

    private static async Task InviteAsync(CommandContext cli, CircleInvite request)
    {
        var invitation = await cli.CallAsync(request);
        var info = await cli.CallAsync(new NodeInfo());
        Print.Notices(NetworkText.GetTicketWarning(info.Network, info.Listen));
        await cli.PrintAsync(invitation, _ =>
        {
            var stay = cli.Parsed.GetValue<string>("--guest");
            var peers = request.Reusable || stay is not null ? "any number of peers" : "one peer";
            var next = stay is null
                ? "On the other machine, run: hyperspace setup TICKET"
                : $"Each stays for {stay} as a {request.Role ?? "reader"}. Set {TicketVariable} in the job, then start its peer.";

            // Only the ticket goes to stdout, so that a script can capture it.
            Print.Notices($"This ticket admits {peers} until {invitation.ExpiresAt.ToLocalTime():yyyy-MM-dd HH:mm}.");
            Print.Notices($"Send it privately. Any member that is online can honor it. {next}");
            var isReader = request.Role == "reader" || (stay is not null && request.Role is null);
            Print.Notices(isReader ? "A reader's own lessons stay private. To let it share them, pass --role member." : null);
            Print.Lines(invitation.Ticket);
        });
    }

    private static void PrintChange(Circle circle)
    {
        foreach (var effect in circle.Effects ?? [])
        {
            Print.Lines(effect);
        }

        if (circle.RecoveryKey is { } key)
        {
            Print.Lines($"Replaced the recovery key. The new key is: {key}\nStore this key away from this machine. It is shown only once.");
        }
    }

    private static async Task LeaveAsync(CommandContext cli, CircleLeave request)
    {
        var left = (await cli.CallAsync(new CircleList())).FirstOrDefault(circle => circle.Name == request.Name);
        IEnumerable<OpenTicket> revoked = [];
        if (left is { Role: "admin", Members: > 1 })
        {
            revoked = await ListEndingTicketsAsync(cli, request.Name);
        }

        var circles = await cli.CallAsync(request);
        Print.Notices(revoked.Select(ticket => $"Revoked ticket {ticket.Id}, which this peer issued. Another admin must replace it."));
        var effect = left is not null ? $"Left circle '{request.Name}'." : $"Canceled the join with ticket {request.Name}.";
        const string NoDefault = "This peer has no default circle, so new text stays private unless it runs with --share public.";
        await cli.ReportAsync(circles, circles.Any(circle => circle.IsDefault) ? effect : $"{effect} {NoDefault}");
    }

    // A device's tickets outlive its departure only if its owner stays.
    private static async Task<IEnumerable<OpenTicket>> ListEndingTicketsAsync(CommandContext cli, string circle)
    {
        var members = await cli.CallAsync(new CircleMembers(circle));
        var self = members.Single(member => member.Status == "this peer");
        var isLastDevice = members.Count(member => member.Person == self.Person) == 1;
        var tickets = await cli.CallAsync(new CircleTickets(circle));
        return tickets.Where(ticket => isLastDevice && ticket.IssuedBy == self.DisplayName);
    }

    // The key is not an argument, which would stay in the shell's history.
    private static async Task RecoverAsync(CommandContext cli, CircleRecover request)
    {
        if (!Terminal.IsInputRedirected)
        {
            await Terminal.Error.WriteAsync("Recovery key: ");
        }

        var key = await Task.Run(UserFile.ReadInputLine, cli.Token).WaitAsync(cli.Token);
        var circle = await cli.CallAsync(request with { RecoveryKey = key ?? "" });
        var use = circle.IsDefault ? "" : $"\n{DescribeDefault(circle)}";
        await cli.ReportAsync(circle, $"This peer is now an admin. To check the other members, run: hyperspace circle members {circle.Name}{use}");
    }

    private static async Task UseAsync(CommandContext cli, CircleSetDefault request)
    {
        var circles = await cli.CallAsync(request);
        if (request.Folder is not null && (await cli.CallAsync(new CircleGetDefault(request.Folder))).Audience != request.Name)
        {
            throw new CommandException("The project stays private, because another clone of it is private. Run this command in that clone too.");
        }

        var place = request.Folder is null ? "" : $" in {request.Folder}";
        await cli.ReportAsync(circles, $"The default audience is now '{request.Name}'{place}.");
    }

    private static void PrintCircles(IReadOnlyList<Circle> circles)
    {
        new Table<Circle>("This peer is in no circle, so its runs, lessons and notes stay private. To create one, run: hyperspace circle create NAME")
            .Label("NAME", circle => circle.Name)
            .Label("ROLE", circle => circle.Role)
            .Number("MEMBERS", circle => circle.Members)
            .Label("DEFAULT", circle => circle.IsDefault)
            .Label("SHARES RESULTS", circle => circle.ShareResults)
            .Label("REVIEW", circle => circle.ReviewLessons)
            .Label("FOLDERS", circle => circle.Folders)
            .Print(circles);
        Print.Notices(circles.SelectMany(circle => circle.Problems));
    }

    private static void PrintMembers(IReadOnlyList<CircleMember> members) =>
        new Table<CircleMember>()
            .Label("NAME", member => member.DisplayName)
            .Label("ROLE", member => member.Role)
            .Label("STATUS", member => member.Status)
            .Label("LAST SYNC", member => member.LastSync)
            .Label("DEVICE OF", member => member.Person == member.DisplayName ? null : member.Person)
            .Label("EXPIRES", member => member.ExpiresAt)
            .Optional("VERSION", member => member.Version)
            .Optional("PEER ID", member => member.PeerId)
            .Print(members);

    private static void PrintTickets(IReadOnlyList<OpenTicket> tickets) =>
        new Table<OpenTicket>("The circle has no open tickets.")
            .Label("ID", ticket => ticket.Id)
            .Label("ROLE", ticket => ticket.Guests ? $"guest {ticket.Role}" : ticket.Role)
            .Label("REUSABLE", ticket => ticket.Reusable)
            .Label("ISSUED BY", ticket => ticket.IssuedBy)
            .Label("EXPIRES", ticket => ticket.ExpiresAt)
            .Print(tickets);

    /// <summary>Returns the message that confirms a new circle and shows its recovery key.</summary>
    public static string DescribeCreated(Circle circle) =>
        $"Created circle '{circle.Name}'. {DescribeDefault(circle)}\nRecovery key: {circle.RecoveryKey}\n"
        + "Store this key away from this machine. It is shown only once, and restores the circle if its admins are lost.\n"
        + $"To add a peer, run: hyperspace circle invite {circle.Name}";

    private static string DescribeDefault(Circle circle) =>
        circle switch
        {
            { IsDefault: true, Role: "reader" } => "This peer can read its lessons, but cannot write.",
            { IsDefault: true } => "New runs, lessons and shared notes go to its members. Coding agents share only from 'hyperspace circle repos'.",
            _ => $"Your default has not changed. To use the circle in a project, run 'hyperspace circle use {circle.Name} --folder .' there. "
                + $"To make it the default, run 'hyperspace circle use {circle.Name}'.",
        };
}
