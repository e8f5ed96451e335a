using Hyperspace.Benchmarks.Simulation;
using Hyperspace.Benchmarks.Simulation.Gossip;
using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Tests.Simulation;

[Nightly]
public class GossipSimulationTests
{
    private const int Peers = 50;

    [Theory]
    [InlineData(1, true)]
    [InlineData(2, false)]
    public void All_fifty_peers_receive_every_message(int seed, bool floodPublish)
    {
        var parameters = new GossipSubParameters { FloodPublish = floodPublish };
        var network = CreateNetwork(seed, parameters);
        Assert.All(network.HonestNodes, n => Assert.InRange(n.Router.GetMesh(GossipSimulation.Topic).Count, parameters.Dlo, parameters.Dhi));
        AssertAllArrived(network, Publish(network, 100));
    }

    [Fact]
    public void Mesh_membership_is_symmetric()
    {
        var network = CreateNetwork(3);
        foreach (var a in network.HonestNodes)
        {
            foreach (var b in a.Router.GetMesh(GossipSimulation.Topic))
            {
                Assert.Contains(a.Id, network.HonestNodes.Single(n => n.Id == b).Router.GetMesh(GossipSimulation.Topic));
            }
        }
    }

    [ThoroughFact]
    public void Lazy_pull_recovers_messages_when_a_third_of_all_rpcs_are_lost()
    {
        var network = CreateNetwork(4, new GossipSubParameters { FloodPublish = false });
        network.Model = network.Model with { Loss = 0.35 };
        var tracks = Publish(network, 100);
        Assert.InRange(tracks.Sum(t => network.HonestNodes.Count(n => t.GetLatency(n.Number) is not null)), 0.999 * 100 * Peers, 100 * Peers);
        Assert.All(network.HonestNodes, n => Assert.Equal(0, n.Router.Rejected));
    }

    [ThoroughFact]
    public void Mesh_recovers_after_a_third_of_the_peers_leave()
    {
        var network = CreateNetwork(5);
        foreach (var node in network.Nodes.Take(Peers / 3).ToList())
        {
            network.Leave(node);
        }

        network.Run(3000);
        AssertAllArrived(network, Publish(network, 20));
        Assert.Equal(Peers - (Peers / 3), network.HonestNodes.Count());
    }

    [ThoroughFact]
    public void Rejoining_peer_receives_new_messages_but_not_earlier_in_flight_ones()
    {
        var network = CreateNetwork(6);
        var away = network.Nodes[7];
        network.Publish((RouterNode)network.Nodes[0], [1]);
        network.Leave(away);
        network.Run(30_000);
        Assert.All(network.HonestNodes, n => Assert.DoesNotContain(away.Id, n.Links.Keys));

        var back = network.Join(new RouterNode(network, away.Number), targetOutboundCount: 5);
        network.Run(5000);
        Assert.Equal(0, back.Router.Delivered);
        Assert.True(back.Links.Count >= 5);
        AssertAllArrived(network, Publish(network, 10, from: 0));
        Assert.Equal(10, back.Router.Delivered);
    }

    [ThoroughFact]
    public void Partition_isolates_the_two_halves_and_delivery_resumes_after_it_heals()
    {
        var network = CreateNetwork(7, dials: 10);
        network.Partition(static n => n.Number % 2);
        network.Run(40_000);
        var during = Publish(network, 10, from: 0);
        Assert.All(during, t => Assert.All(network.HonestNodes, n => Assert.Equal(n.Number % 2 == 0, t.GetLatency(n.Number) is not null)));

        network.Heal();
        network.Run(15_000);
        AssertAllArrived(network, Publish(network, 10, from: 0));
    }

    [ThoroughFact]
    public void Push_traffic_per_peer_scales_with_the_mesh_degree_not_the_connection_count()
    {
        var network = CreateNetwork(8, new GossipSubParameters { FloodPublish = false }, dials: 20);
        network.Run(70_000);
        var before = network.Traffic;
        AssertAllArrived(network, Publish(network, 100));
        Assert.InRange((double)(network.Traffic - before).Messages / (100 * Peers), 1, 12);
    }

    [ThoroughFact]
    public void Hops_and_latency_are_measured_for_the_first_copy()
    {
        var network = new GossipSimulation(
            1,
            new NetworkModel
            {
                MedianLatency = 40,
                Spread = 0,
                Jitter = 0,
            }
        );
        var chain = Enumerable.Range(0, 4).Select(i => network.Join(new RouterNode(network, i))).ToList();
        for (var i = 1; i < chain.Count; i++)
        {
            network.Connect(chain[i - 1], chain[i]);
        }

        network.Run(3000);
        var track = network.Publish(chain[0], [1, 2, 3]);
        network.Run(1000);
        for (var i = 0; i < chain.Count; i++)
        {
            Assert.Equal(i, track.GetHops(i));
            Assert.Equal(40 * i, track.GetLatency(i));
        }
    }

    [ThoroughFact]
    public void Run_is_determined_by_its_seed()
    {
        static GossipReport Run(int seed) =>
            new GossipScenario
            {
                Peers = 60,
                Messages = 20,
                Seed = seed,
                Network = new NetworkModel { Loss = 0.05 },
                Churn = new ChurnModel(0.5),
            }.Run() with
            {
                WallSeconds = 0,
                MemoryMiB = 0,
            };

        Assert.Equal(Run(1), Run(1));
        Assert.NotEqual(Run(1) with { Seed = 2 }, Run(2));
    }

    [ThoroughFact]
    public void Delivery_is_99_percent_with_loss_and_churn_and_nearly_complete_without()
    {
        var quiet = new GossipScenario { Peers = 200, Messages = 40 }.Run();
        Assert.True(quiet.Delivery >= 0.999, quiet.ToRow());
        Assert.InRange(quiet.Hops, 1, Math.Log(200, 6) + 2);
        Assert.Equal(40 * 199, quiet.Expected);

        var rough = new GossipScenario
        {
            Peers = 200,
            Messages = 40,
            Network = new NetworkModel { Loss = 0.05 },
            Churn = new ChurnModel(0.1),
        }.Run();
        Assert.True(rough.Delivery >= 0.99, rough.ToRow());
        Assert.True(rough.Expected < quiet.Expected, "No peer left the network.");
    }

    private static GossipSimulation CreateNetwork(int seed, GossipSubParameters? parameters = null, int dials = 5)
    {
        var network = new GossipSimulation(seed, parameters: parameters);
        var nodes = Enumerable.Range(0, Peers).Select(i => (GossipNode)network.Join(new RouterNode(network, i), dials)).ToList();
        network.ConnectAtRandom(nodes, nodes);
        network.Run(10_000);
        return network;
    }

    private static List<MessageTrack> Publish(GossipSimulation network, int messages, int? from = null)
    {
        var authors = network.HonestNodes.ToList();
        var tracks = new List<MessageTrack>();
        for (var i = 0; i < messages; i++)
        {
            tracks.Add(network.Publish(from is { } one ? (RouterNode)network.Nodes[one] : authors[i % authors.Count], BitConverter.GetBytes(i)));
            network.Run(20);
        }

        network.Run(8000);
        return tracks;
    }

    private static void AssertAllArrived(GossipSimulation network, List<MessageTrack> tracks) =>
        Assert.All(tracks, t => Assert.All(network.HonestNodes, n => Assert.NotNull(t.GetLatency(n.Number))));
}
