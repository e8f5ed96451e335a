using System.CommandLine;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace status</c> command. Scripts run it often, so its text output uses neither the serializer nor a table.</summary>
internal static class StatusCommand
{
    private const int MaxListedPeers = 10;

    public static Command Create() => new Command("status", "Show the peer's identity and status.").Runs(RunAsync);

    private static async Task RunAsync(CommandContext cli)
    {
        var info = await cli.CallAsync(new NodeInfo());
        object today;
        try
        {
            today = await cli.CallAsync(new LedgerToday());
        }
        catch (CommandException e)
        {
            // The rest of the status is most needed when the journal cannot be read.
            today = $"unknown: {e.Message}";
        }

        var diagnosis = await cli.CallAsync(new NodeDiagnose(Quick: true));
        var health = await cli.CallAsync(new NodeHealth());
        var peers = await cli.CallAsync(new NodePeers());
        var details = new Details(health, peers, today, diagnosis.Findings, diagnosis.Disk);
        await cli.PrintAsync(cli.IsJson ? Merge(info, details) : null, _ => Print.Rows(Describe(info, details)));
    }

    private static object Merge(params object[] records) =>
        records.SelectMany(record => JsonSerializer.SerializeToNode(record, ApiJson.Options)!.AsObject()).ToDictionary();

    private static List<Field> Describe(PeerInfo info, Details details)
    {
        var (health, peers, today, findings, disk) = details;
        var usage = today as DailyUsage;
        var listed = peers.OrderByDescending(peer => peer.Relation == "member").Take(MaxListedPeers);
        return
        [
            new("name", info.DisplayName),
            new("peer ID", info.PeerId),
            new("circles", info.Circles.Count > 0 ? info.Circles : "none (run 'hyperspace circle create NAME' to share with your team)"),
            .. findings.Where(finding => finding.Part == PeerDiagnosis.Sync).Select(finding => new Field("sync", $"{finding.Problem} {finding.Remedy}")),
            new("network", NetworkText.DescribeMode(info.Network)),
            new("reachable", NetworkText.DescribeReachability(info.Network)),
            .. findings.Where(NetworkText.IsJoinFailure).Select(finding => new Field(finding.Part, $"{finding.Problem} {finding.Remedy}")),
            new("health", health.Status),
            .. DescribeParts(health),
            .. SummarizeFindings(findings),
            .. findings
                .Where(finding => finding.Part is SharingFindings.Held or SharingFindings.ToolLessons or SharingFindings.Repositories or PlaybookFindings.Name)
                .Select(finding => new Field(finding.Part, $"{finding.Problem} {finding.Remedy}")),
            new("connections", info.ConnectedPeers),
            .. listed.Select(DescribePeer),
            new("more peers", peers.Count > MaxListedPeers ? $"{peers.Count - MaxListedPeers} (run 'hyperspace peers' to list all)" : null),
            new("wallet", info.WalletAddress),
            .. info.Listen.Select(address => new Field("listen", address)),
            new("akka", info.Akka?.Address),
            new("version", info.AgentVersion),
            new("profile", info.Profile),
            new("uptime", Quantities.Duration(TimeSpan.FromSeconds(info.UptimeSeconds))),
            new("memory used", ByteSize.Format(info.MemoryBytes)),
            new("process", info.ProcessId),
            new("today", usage is null ? today : $"{usage.Spent} of {usage.DailyLimit} USDC spent"),
            new("strangers", usage is null ? null : DescribeStrangers(usage)),
            new("disk", disk is null ? null : StorageReport.Describe(disk)),
            new("retention", disk is null ? null : StorageReport.DescribeRetention(disk)),
            new("underway", info.Underway.Count > 0 ? LongRunningWork.Format(info.Underway) : null),
            .. NetworkText.DescribeTraffic(info.Traffic),
        ];
    }

    private static IEnumerable<Field> DescribeParts(Health health)
    {
        if (health.Parts is null)
        {
            yield break;
        }

        foreach (var (name, part) in health.Parts)
        {
            yield return new Field(name, part is { Reason: not null } ? $"{part.Status}: {part.Reason}" : null);
        }
    }

    internal static IEnumerable<Field> SummarizeFindings(IReadOnlyList<Finding> findings) =>
        findings
            .GroupBy(finding => finding.Severity == "warning" ? "warnings" : "problems")
            .Select(group => new Field(group.Key, $"{group.Count()} (run 'hyperspace doctor' for details)"));

    private static Field DescribePeer(ConnectedPeer peer, int index)
    {
        var name = PeerNames.FindOther(peer.PeerId) ?? peer.PeerId;
        return new Field($"peer {index + 1}", $"{name}: {NetworkText.DescribeConnection(peer)}");
    }

    private static string DescribeStrangers(DailyUsage usage) =>
        $"{usage.StrangerCreditUsed} of {usage.StrangerCredit} USDC credit and {usage.StrangerCallsUsed} of {usage.StrangerCalls} free calls used today";

    private sealed record Details(Health Health, IReadOnlyList<ConnectedPeer> Peers, object Today, IReadOnlyList<Finding> Findings, DiskUse? Disk);
}
