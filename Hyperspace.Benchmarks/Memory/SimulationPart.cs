using System.Globalization;
using System.Text;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Benchmarks.Memory;

/// <summary>Simulates 1,000 peers under churn, and reports data loss, load balance and replication cost.</summary>
internal static class SimulationPart
{
    private const int WarmUpDays = 3;
    private const int Days = 2;

    // The data written by each of the 1,000 peers, which gives the copies a size.
    private const double MegabytesPerPeer = 1;
    private static readonly TimeSpan AnnounceInterval = TimeSpan.FromMinutes(5);

    private static readonly PeerKind Servers = new(1, TimeSpan.FromDays(7), TimeSpan.Zero);
    private static readonly PeerKind Laptops = new(1, TimeSpan.FromHours(4), TimeSpan.FromMinutes(20));
    private static readonly PeerKind Visitors = new(1, TimeSpan.FromHours(4), TimeSpan.FromHours(12));
    private static readonly PeerKind[] Mixed = [Servers with { Share = 0.2 }, Laptops with { Share = 0.2 }, Visitors with { Share = 0.6 }];

    private static readonly Scenario[] Scenarios =
    [
        new("servers: online for 7 days, then leave permanently", [Servers], PlacementPolicy.Production) { ExpectedMaxLoadRatio = 3.9 },
        new("laptops: 4 h on, 20 min off", [Laptops], PlacementPolicy.Production)
        {
            ExpectedMaxLoadRatio = 3.9,
            ExpectedUnreachable = "0.001%",
            ExpectedCopied = "0.33",
        },
        new("laptops, if only replicas retained a copy", [Laptops], PlacementPolicy.ReplicasOnly),
        new("visitors: 4 h on, 12 h off", [Visitors], PlacementPolicy.Production) { ExpectedCopied = "3.5–5" },
        new("20% servers, 20% laptops, 60% visitors; all peers are replicas", Mixed, PlacementPolicy.AllPeers),
        new("20% servers, 20% laptops, 60% visitors; only proven peers are replicas", Mixed, PlacementPolicy.Production),
    ];

    /// <summary>Runs all scenarios.</summary>
    public static IReadOnlyList<(Scenario Scenario, RingOutcome Outcome)> Run(Action<string> progress) =>
        [
            .. Scenarios
                .AsParallel()
                .AsOrdered()
                .Select(scenario =>
                {
                    var outcome = RingSimulation.Run(scenario.Kinds, scenario.Policy, seed: 1, WarmUpDays, Days);
                    progress($"{scenario.Name}: done");
                    return (scenario, outcome);
                }),
        ];

    /// <summary>Formats the results as a Markdown table.</summary>
    public static string ToMarkdown(IReadOnlyList<(Scenario Scenario, RingOutcome Outcome)> rows)
    {
        var text = new StringBuilder(
            "| 1,000 peers (expected values in parentheses) | ring members | vnodes lost | time without a reachable copy | maximum / mean load | "
                + "full data copies per day | copies, MB per peer per day | announcements, MB per peer per day |\n|---|--:|--:|--:|--:|--:|--:|--:|\n"
        );
        foreach (var (scenario, outcome) in rows)
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"| {scenario.Name} | {outcome.Members:0} | {outcome.Lost} | "
                    + $"{outcome.Unreachable:0.0000%}{FormatExpected(scenario.ExpectedUnreachable)} | "
                    + $"{outcome.MaxLoadRatio:0.0}{FormatExpected(scenario.ExpectedMaxLoadRatio)} | "
                    + $"{outcome.CopiedPerDay:0.00}{FormatExpected(scenario.ExpectedCopied)} | {outcome.CopiedPerDay * MegabytesPerPeer:0.0} | "
                    + $"{GetAnnouncementMegabytesPerDay(outcome):0} |\n"
            );
        }

        return text.ToString();
    }

    /// <summary>Converts the results to figures.</summary>
    public static IEnumerable<Figure> ToFigures(IReadOnlyList<(Scenario Scenario, RingOutcome Outcome)> rows) =>
        rows.SelectMany(row =>
        {
            var name = row.Scenario.Name;
            return new[]
            {
                new Figure($"{name}: vnodes lost", row.Outcome.Lost, ""),
                new Figure($"{name}: time without a reachable copy", 100 * row.Outcome.Unreachable, "%"),
                new Figure($"{name}: maximum / mean load", row.Outcome.MaxLoadRatio, ""),
                new Figure($"{name}: full data copies per day", row.Outcome.CopiedPerDay, "×"),
                new Figure($"{name}: announcements per peer per day", GetAnnouncementMegabytesPerDay(row.Outcome), "MB"),
            };
        });

    private static string FormatExpected(object? expected) => expected is null ? "" : string.Create(CultureInfo.InvariantCulture, $" ({expected})");

    /// <summary>Returns the megabytes of announcements that a peer receives per day, counting each announcement once.</summary>
    private static double GetAnnouncementMegabytesPerDay(RingOutcome outcome)
    {
        using var keys = KeyPair.FromSeed(new byte[32]);
        var held = (int)Math.Round(MemoryLimits.VnodeCount * MemoryLimits.ReplicationFactor / outcome.Online);
        var announcement = ReplicaAnnouncements.Seal(
            new PeerIdentity(keys, Secp256k1Wallet.FromPrivateKey([.. Enumerable.Repeat((byte)1, 32)]), new IdentityBinding()),
            Enumerable.Range(0, held).Select(i => KeyValuePair.Create(i * 100 % MemoryLimits.VnodeCount, new VnodeContent(1000, ulong.MaxValue))),
            [Multiaddr.Parse("/ip4/203.0.113.7/tcp/7420")],
            new HybridTime(1_800_000_000_000, 0)
        );
        return outcome.Online * (TimeSpan.FromDays(1) / AnnounceInterval) * announcement.Bytes.Length / 1e6;
    }

    /// <summary>One churn scenario, shown as one table row. The expected values come from a separate model that predates this code.</summary>
    /// <param name="Name">A description of the peers' behavior.</param>
    /// <param name="Kinds">The classes of peers to simulate.</param>
    /// <param name="Policy">The policy that selects the peers that store vnodes.</param>
    internal sealed record Scenario(string Name, IReadOnlyList<PeerKind> Kinds, PlacementPolicy Policy)
    {
        public double? ExpectedMaxLoadRatio { get; init; }

        public string? ExpectedUnreachable { get; init; }

        public string? ExpectedCopied { get; init; }
    }
}
