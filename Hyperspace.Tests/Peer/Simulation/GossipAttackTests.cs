using System.Collections.Concurrent;
using Hyperspace.Benchmarks.Simulation.Attacks;
using Hyperspace.Benchmarks.Simulation.Gossip;
using Hyperspace.Libp2p.GossipSub;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Simulation;

/// <summary>
/// Simulates attacks on a few hundred peers, based on arXiv:2007.02754, libp2p's gossipsub-hardening and go-libp2p-pubsub's spam tests. Honest peers use the
/// production parameters unless a test overrides them.
/// </summary>
[Nightly]
public class GossipAttackTests(ITestOutputHelper output)
{
    /// <summary>Parameters that disable flood publishing and lazy pull, to measure how the meshes alone perform under attack.</summary>
    private static readonly GossipSubParameters MeshOnly = new()
    {
        FloodPublish = false,
        Dlazy = 0,
        GossipFactor = 0,
    };

    // Caches the runs with production parameters, because several tests use them.
    private static readonly ConcurrentDictionary<string, GossipReport> ProductionReports = new();

    public static TheoryData<string> Names => [.. AttackCatalogue.Names];

    public static TheoryData<string> PenalizedAttacks => ["colocation", "ihave-spam", "invalid-messages", "broken-promises"];

    [ThoroughTheory]
    [MemberData(nameof(Names))]
    public void Honest_peers_receive_99_percent_of_messages_under_attack(string attack)
    {
        var report = Run(attack);
        Assert.True(report.Attackers > 0);
        Assert.True(report.Delivery >= 0.99, report.ToRow());
        Assert.True(report.VictimDelivery is null or >= 0.99, report.ToRow());
    }

    [ThoroughTheory]
    [MemberData(nameof(PenalizedAttacks))]
    public void Peer_scoring_removes_attackers_from_the_meshes(string attack)
    {
        var scored = Run(attack);
        var unscored = Run(attack, Unscored.Parameters);
        Assert.True(scored.AttackerScore < 0, $"{scored.AttackerScore}");
        Assert.Equal(0, unscored.AttackerScore);
        Assert.InRange(scored.AttackersInMeshes!.Value, 0, unscored.AttackersInMeshes!.Value / 4);
    }

    [ThoroughFact]
    public void Grafting_during_backoff_lowers_the_peer_score() => Assert.True(Run("graft-spam").AttackerScore < -10);

    [ThoroughFact]
    public void Mesh_only_delivery_survives_colocation_only_with_peer_scoring()
    {
        Assert.True(Run("colocation", MeshOnly).Delivery >= 0.99);
        Assert.True(Run("colocation", MeshOnly with { Score = Unscored.Parameters.Score }).Delivery < 0.95);
    }

    [ThoroughFact]
    public void Sybil_attack_stops_delivery_without_flood_publishing_and_lazy_pull() => Assert.True(Run("sybil", MeshOnly).Delivery < 0.1);

    [ThoroughFact]
    public void Peer_is_eclipsed_without_the_outbound_quota_and_lazy_pull() =>
        Assert.True(Run("eclipse-peer", MeshOnly with { Dout = 0 }).VictimDelivery < 0.9);

    [ThoroughFact]
    public void Publisher_is_eclipsed_without_flood_publishing_the_outbound_quota_and_lazy_pull() =>
        Assert.True(Run("eclipse-publisher", MeshOnly with { Dout = 0 }).VictimDelivery < 0.9);

    [ThoroughFact]
    public void Repeated_iwant_requests_receive_a_message_only_three_times()
    {
        var network = new GossipSimulation(1);
        var peer = network.Join(new RouterNode(network, 0));
        var asking = network.Join(new IWantSpamNode(network, 1));
        network.Connect(asking, peer);
        network.Run(2000);
        asking.Wanted = network.Publish(peer, [1, 2, 3]).Message.Id;
        network.Run(20_000);
        Assert.Equal(20, asking.RequestCount, 2.0);
        Assert.Equal(3, asking.ReceivedCount);
    }

    private GossipReport Run(string attack, GossipSubParameters? parameters = null)
    {
        var report = parameters is null
            ? ProductionReports.GetOrAdd(attack, static name => Scenario(AttackCatalogue.Find(name)).Run())
            : Scenario(AttackCatalogue.Find(attack), parameters).Run();
        output.WriteLine(GossipReport.ToMarkdown([report]));
        return report;
    }

    private static GossipScenario Scenario(Attack? attack, GossipSubParameters? parameters = null) =>
        new()
        {
            Peers = 200,
            Messages = 30,
            PayloadSize = 600,
            Interval = TimeSpan.FromMilliseconds(250),
            WarmUp = TimeSpan.FromSeconds(15),
            Attack = attack,
            Parameters = parameters ?? new GossipSubParameters(),
        };

    /// <summary>A node that subscribes to no topic and requests the same message at every heartbeat.</summary>
    private sealed class IWantSpamNode(GossipSimulation network, int number) : GossipNode(network, number)
    {
        public ReadOnlyMemory<byte>? Wanted { get; set; }

        public int RequestCount { get; private set; }

        public int ReceivedCount { get; private set; }

        public override void OnJoined() { }

        public override void OnConnected(GossipLink link) { }

        public override void OnDisconnected(GossipLink link) { }

        public override void Receive(GossipLink link, SignedMessage message, int hops) => ReceivedCount++;

        public override void Receive(GossipLink link, GossipRpc control) { }

        public override void Heartbeat()
        {
            if (Wanted is { } id)
            {
                RequestCount++;
                Network.SendForged(this, Links.Keys, new GossipRpc { IWant = [id] });
            }
        }
    }
}
