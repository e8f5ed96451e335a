using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The top-level commands that inspect the running peer and its relations with other peers.</summary>
internal static class PeerCommands
{
    public static Command Dashboard()
    {
        var noOpen = new Option<bool>("--no-open") { Description = "Print the link without opening a browser." };
        return new ApiCommand<DashboardLink>("dashboard", "Open the running peer's dashboard in a browser.") { noOpen }.Runs(
            (cli, request) => OpenDashboardAsync(cli, request, opensBrowser: !cli.Get(noOpen))
        );
    }

    public static Command Peers() => new ApiCommand<NodePeers>("peers", "List connected peers with their path and round-trip time.").Shows(PrintPeers);

    public static Command Connect() =>
        new ApiCommand<NodeConnect>("connect", "Connect to another peer and save its address. 'hyperspace status' on that peer shows it under 'listen'.").Shows(
            peer => $"Connected to {PeerNames.Annotate(peer.PeerId)}."
        );

    public static Command Trust() =>
        SetRelation(
            "trust",
            "Trust a single peer. It gets credit and can receive your tasks and prompts. For its lessons alone, use 'playbook follow'.",
            "trusted"
        );

    public static Command Block() => SetRelation("block", "Reject a peer's connections and records.", "blocked");

    public static Command Reputation() =>
        new ApiCommand<ReputationExplain>("reputation", "Show a peer's reputation and the reasons for it.").Shows(view =>
        {
            var quarantine = view.Quarantined ? ", quarantined" : "";
            Print.Rows([
                new("peer", view.PeerId),
                new("reputation", $"{Quantities.Score(view.Reputation)} of 1{quarantine}"),
                new("its reports", $"count with weight {Quantities.Score(view.Weight)}"),
            ]);

            var reasons = view.Reasons!.Select(r => $"+{Quantities.Score(r.For)} -{Quantities.Score(r.Against)}  {Print.EscapeLine(r.Text)}");
            Print.Lines("\n" + string.Join('\n', reasons.DefaultIfEmpty("There is no evidence about this peer.")));
        });

    public static Command Rate() =>
        new ApiCommand<ReputationRate>(
            "rate",
            "Rate a peer's service. A rating with a payment receipt is shared: with the circle if the provider is a member, and otherwise publicly."
        )
            .With(r => r.PeerId, r => r.SessionId, r => r.RequestId)
            .Runs(RateAsync);

    public static Command Shared() =>
        new ApiCommand<SharedList>("shared", "List the data that has left this peer, and its recipients.")
            .Argument(r => r.Query, "TEXT")
            .With(r => r.Kind, r => r.To, r => r.All, r => r.Limit)
            .Option(r => r.Since, help: "The first local date to show, such as 2026-12-31.", parse: text => Values.Date(text, DateTimeKind.Local))
            .Runs((cli, r) => cli.ShowAsync(r, items => PrintShared(items, r.Limit)));

    private static Task RateAsync(CommandContext cli, ReputationRate request)
    {
        string?[] subjects = [request.PeerId, request.SessionId, request.RequestId];
        if (subjects.Count(id => id is not null) != 1)
        {
            throw CommandException.Usage("Specify exactly one of --peer, --session or --request.");
        }

        return cli.ShowAsync(request, Print.Fields);
    }

    private static async Task OpenDashboardAsync(CommandContext cli, DashboardLink request, bool opensBrowser)
    {
        // A follower also serves the dashboard, on its own port, so point the link at the process that was called.
        var link = await cli.CallAsync(request);
        var issued = new Uri(link.Url);
        var url = new Uri(cli.Api.Address.Url, issued.PathAndQuery + issued.Fragment).ToString();
        await cli.ReportAsync(link with { Url = url }, url);
        if (!cli.IsJson)
        {
            var isOpen = opensBrowser && Browser.TryOpen(url);
            Print.Notices(isOpen ? "Opened in your browser." : "Open this link in a browser on this machine. The link works once and expires in two minutes.");
        }
    }

    private static void PrintPeers(IReadOnlyList<ConnectedPeer> peers) =>
        new Table<ConnectedPeer>("No peers are connected. To find the cause, run 'hyperspace doctor'.")
            .Label("PEER", peer => PeerNames.Replace(peer.PeerId))
            .Label("RELATION", peer => peer.Relation)
            .Label("PATH", NetworkText.DescribePath)
            .Number("PING", peer => Quantities.Milliseconds(peer.LatencyMs) ?? "-")
            .Optional("VERSION", peer => peer.AgentVersion)
            .Optional("MEMBER ID", peer => peer.DisplayName is null ? null : peer.PeerId)
            .Print([.. peers.OrderBy(peer => peer.DisplayName is null).ThenBy(peer => peer.DisplayName, StringComparer.OrdinalIgnoreCase)]);

    private static Command SetRelation(string name, string description, string relation)
    {
        var peer = new Argument<string?>("PEER")
        {
            Description = "A member's name or a peer ID. Omit it to list the settings.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var undo = new Option<bool>("--undo") { Description = "Clear the setting for the peer." };
        var table = new Table<TrustSetting>("No peer is trusted or blocked.")
            .Label("PEER", setting => PeerNames.Replace(setting.PeerId))
            .Label("RELATION", setting => setting.Relation);
        return new ApiCommand<TrustSet>(name, description) { peer, undo }.Runs(cli =>
            cli.Get(peer) switch
            {
                { } id => cli.TableAsync(new TrustSet(id, cli.Get(undo) ? "stranger" : relation), table),
                null when cli.Get(undo) => throw CommandException.Usage("--undo requires a PEER."),
                null => cli.TableAsync(new TrustList(), table),
            }
        );
    }

    private static void PrintShared(IReadOnlyList<SharedItem> items, int limit)
    {
        new Table<SharedItem>("No matching data has left this peer.")
            .Label("WHEN", item => item.At)
            .Label("KIND", item => item.Kind)
            .Label("TO", DescribeRecipient)
            .Text("CONTENT", item => item.Count > 1 ? $"({item.Count} times) {item.Summary}" : item.Summary)
            .Optional("ID", item => item.Id)
            .Print(items);
        if (items.Count == limit)
        {
            Print.Notices($"Showing the newest {items.Count} entries. To see more, raise --limit or add a filter.");
        }
    }

    private static string DescribeRecipient(SharedItem item) =>
        item.RecipientType is "circle" or "peer" ? $"{item.RecipientType} {PeerNames.Replace(item.Recipient)}" : item.Recipient;
}
