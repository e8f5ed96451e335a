using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace status</c> command.</summary>
internal static class StatusCommand
{
    private const int MaxListedPeers = 10;

    // These fields precede the addresses and counters.
    private static readonly string[] LeadingFields =
    [
        "peerId",
        "displayName",
        "circles",
        "network",
        "reachable",
        "health",
        "problems",
        "warnings",
        "connectedPeers",
        "more peers",
    ];

    public static Command Create() =>
        new Command("status", "Show the peer's identity and status.").WithApiCall(
            async (_, client, ct) =>
            {
                var info = await client.CallAsync("node.info", null, ct);
                info!["health"] = await client.CallAsync("node.health", null, ct);
                info["peers"] = await client.CallAsync("node.peers", null, ct);
                info["today"] = await GetTodayAsync(client, ct);
                var diagnosis = await client.CallAsync(new Client.Api.NodeDiagnose(), ct);
                info["findings"] = JsonSerializer.SerializeToNode(diagnosis.Findings, ApiJson.Options);
                if (diagnosis.Disk is not null)
                {
                    info["disk"] = JsonSerializer.SerializeToNode(diagnosis.Disk, ApiJson.Options);
                }

                return info;
            },
            PrintStatus
        );

    /// <summary>
    /// Returns today's usage, or an error message on failure. A failure is not thrown, because the rest of the status is most needed when the journal
    /// cannot be read.
    /// </summary>
    private static async Task<JsonNode?> GetTodayAsync(ApiClient client, CancellationToken cancellationToken)
    {
        try
        {
            return await client.CallAsync("ledger.today", null, cancellationToken);
        }
        catch (CommandException e)
        {
            return $"unknown: {e.Message}";
        }
    }

    /// <summary>Prints the peer's status. Only unhealthy components are listed.</summary>
    private static void PrintStatus(JsonNode? info)
    {
        var health = info!["health"]!;
        var peers = info["peers"]!.AsArray();
        info.AsObject().Remove("peers");
        var network = info["network"].Deserialize<NetworkStatus>(ApiJson.Options)!;
        info["network"] = NetworkText.DescribeMode(network);
        info["reachable"] = NetworkText.DescribeReachability(network);
        info["health"] = health["status"]!.DeepClone();
        foreach (var (name, component) in health["parts"]!.AsObject().Where(component => component.Value!["reason"] is not null))
        {
            info[name] = $"{component!["status"]}: {component["reason"]}";
        }

        if (info["circles"] is JsonArray { Count: 0 })
        {
            info["circles"] = "none (run 'hyperspace circle create NAME' to share with your team)";
        }

        if (info["today"] is JsonObject today)
        {
            info["today"] = $"{today["spent"]} of {today["dailyLimit"]} USDC spent";
            info["strangers"] =
                $"{today["strangerCreditUsed"]} of {today["strangerCredit"]} USDC credit and "
                + $"{today["strangerCallsUsed"]} of {today["strangerCalls"]} free calls used today";
        }

        if (info["disk"].Deserialize<DiskUse>(ApiJson.Options) is { } disk)
        {
            info.AsObject().Remove("disk");
            info["disk"] = StorageReport.Describe(disk);
            info["retention"] = StorageReport.DescribeRetention(disk);
        }

        var inProgress = info["underway"].Deserialize<IReadOnlyList<LongWork>>(ApiJson.Options)!;
        var findings = info["findings"]!.AsArray();
        info.AsObject().Remove("underway");
        info.AsObject().Remove("findings");
        if (inProgress.Count > 0)
        {
            info["underway"] = LongRunningWork.Format(inProgress);
        }

        if (findings.Count > 0)
        {
            // A warning does not affect the health.
            var label = findings.All(finding => (string?)finding!["severity"] == "warning") ? "warnings" : "problems";
            info[label] = $"{findings.Count} (run 'hyperspace doctor' for details)";
        }

        foreach (var (index, peer) in peers.OrderBy(peer => (string?)peer!["relation"] != "member").Take(MaxListedPeers).Index())
        {
            var id = (string)peer!["peerId"]!;
            info[$"peer {index + 1}"] = $"{PeerNames.FindOther(id) ?? id}: {NetworkText.DescribeConnection(peer)}";
        }

        if (peers.Count > MaxListedPeers)
        {
            info["more peers"] = $"{peers.Count - MaxListedPeers} (run 'hyperspace peers' to list all)";
        }

        if (info["traffic"].Deserialize<TrafficStatus>(ApiJson.Options) is { } traffic)
        {
            info.AsObject().Remove("traffic");
            foreach (var (name, text) in NetworkText.DescribeTraffic(traffic))
            {
                info[name] = text;
            }
        }

        Print.Fields(new JsonObject(info.AsObject().OrderBy(field => GetRank(field.Key)).Select(f => KeyValuePair.Create(f.Key, f.Value?.DeepClone()))));

        int GetRank(string name) =>
            Array.IndexOf(LeadingFields, name) is >= 0 and var rank ? rank
            : health["parts"]![name]?["reason"] is not null ? Array.IndexOf(LeadingFields, "health")
            : name.StartsWith("peer ", StringComparison.Ordinal) ? Array.IndexOf(LeadingFields, "connectedPeers")
            : LeadingFields.Length;
    }
}
