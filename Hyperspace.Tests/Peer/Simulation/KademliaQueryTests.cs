using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Hyperspace.Benchmarks.Simulation.Dht;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Tests.Libp2p.Kademlia;

namespace Hyperspace.Tests.Simulation;

public class KademliaQueryTests
{
    private static readonly QueryLimits Limits = new()
    {
        K = 4,
        Alpha = 3,
        MaxRequests = 40,
        MaxPeers = 60,
    };

    [Fact]
    public void Lookup_among_200_peers_finds_the_closest_peers_in_few_hops()
    {
        var net = new DhtNetwork(1);
        net.Join(200);
        var random = new Random(2);
        var (exact, hops) = (0, 0);
        for (var i = 0; i < 100; i++)
        {
            var key = RandomKey(random);
            var from = net.PickRandomNode();
            var found = net.Run(net.CreateLookup(from, key));
            var truth = net.GetTrueClosest(from, key);
            exact += found.Closest.SequenceEqual(truth) ? 1 : 0;
            hops = Math.Max(hops, found.Hops);
            Assert.True(found.Closest.Intersect(truth).Count() >= 18);
            Assert.InRange(found.Requests, 20, 80);
        }

        Assert.True(exact >= 95, $"Only {exact} of 100 lookups found exactly the 20 closest peers.");
        Assert.InRange(hops, 1, 5);
    }

    [Fact]
    public void Lookup_finds_the_closest_live_peers_when_a_third_of_the_network_is_down()
    {
        var net = new DhtNetwork(3);
        net.Join(150);
        var random = new Random(4);
        for (var i = 0; i < 50; i++)
        {
            net.PickRandomNode().IsOnline = false;
        }

        net.Refresh();
        for (var i = 0; i < 20; i++)
        {
            var key = RandomKey(random);
            var from = net.PickRandomNode();
            var found = net.Run(net.CreateLookup(from, key));
            Assert.True(found.Closest.Intersect(net.GetTrueClosest(from, key)).Count() >= 18);
            Assert.All(found.Closest, p => Assert.True(net.Find(p)!.IsOnline));
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Poisoned_closer_peers_that_do_not_exist_cannot_extend_a_query_past_its_limits(int paths)
    {
        var net = new DhtNetwork(5, options: new() { DisjointPaths = paths });
        net.Join(30);
        var invented = 0;
        foreach (var node in net.Nodes.Skip(1))
        {
            // Each response lists 30 nonexistent peers, 10 more than the limit.
            node.FakeResponder = _ => [.. Enumerable.Range(0, 30).Select(_ => DhtTestPeers.Number(1000 + (invented++ % 600)))];
        }

        var start = net.Time.Now;
        var found = net.Run(net.CreateLookup(net.Nodes[0], "key"u8.ToArray()));
        Assert.True(found.Requests <= new QueryLimits().MaxRequests);
        Assert.True(net.Time.Now - start <= new QueryLimits().QueryTimeout.TotalMilliseconds);
        Assert.NotEmpty(found.Closest);
        Assert.All(found.Closest, p => Assert.NotNull(net.Find(p)));
    }

    /// <summary>
    /// Colluding peers near the target return only each other. With one path, they displace the peers that honest peers return. With disjoint paths, the honest
    /// response is followed to the end.
    /// </summary>
    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public void Poisoned_closer_peers_on_one_path_do_not_end_another_path(int paths, bool reached)
    {
        var now = DhtTestPeers.Start;
        var byDistance = Enumerable.Range(1, 300).Select(DhtTestPeers.Number).OrderBy(p => DhtKey.From(p).DistanceTo(default)).ToList();
        var (colluders, holder, poisoner, honest) = (byDistance.Take(30).ToList(), byDistance[100], byDistance[150], byDistance[200]);
        var query = new KademliaQuery(default, DhtTestPeers.Number(0), Limits with { DisjointPaths = paths }, now);
        var open = new Queue<PeerId>();
        var asked = new HashSet<PeerId>();
        Perform(query.Start([poisoner, honest], now));
        while (open.TryDequeue(out var peer))
        {
            List<PeerId> named =
                colluders.Contains(peer) || peer == poisoner ? [.. colluders.Take(20)]
                : peer == honest ? [holder]
                : [];
            Perform(query.Handle(new QueryEvent.Responded(peer, named), now));
        }

        Assert.True(query.IsFinished);
        Assert.Equal(reached, asked.Contains(holder));

        void Perform(IReadOnlyList<QueryEffect> effects)
        {
            foreach (var ask in effects.OfType<QueryEffect.SendRequest>())
            {
                open.Enqueue(ask.Peer);
                asked.Add(ask.Peer);
            }
        }
    }

    [Fact]
    public void Only_the_first_K_peers_of_a_response_are_used()
    {
        var now = DhtTestPeers.Start;
        var query = new KademliaQuery(default, DhtTestPeers.Number(0), Limits with { Alpha = 100, MaxPeers = 600, MaxRequests = 600 }, now);
        query.Start([DhtTestPeers.Number(1)], now);
        var named = Enumerable.Range(2, 500).Select(DhtTestPeers.Number).ToList();
        var asked = query.Handle(new QueryEvent.Responded(DhtTestPeers.Number(1), named), now).OfType<QueryEffect.SendRequest>().Select(a => a.Peer);
        Assert.Subset(named.Take(Limits.K).ToHashSet(), asked.ToHashSet());
    }

    /// <summary>Checks the query's invariants for any sequence of responses, failures, ticks and duplicates, on one to five paths.</summary>
    [Property(MaxTest = 200)]
    public Property Query_contacts_each_peer_once_respects_alpha_and_returns_the_closest_responders() =>
        Prop.ForAll(Gen.Choose(0, int.MaxValue).ToArbitrary(), seed =>
        {
            var random = new Random(seed);
            var now = DhtTestPeers.Start;
            var self = DhtTestPeers.Number(0);
            var target = DhtKey.From(BitConverter.GetBytes(seed));
            var limits = Limits with { DisjointPaths = random.Next(1, 6) };
            var query = new KademliaQuery(target, self, limits, now);
            var (asked, open, answered) = (new HashSet<PeerId>(), new List<PeerId>(), new HashSet<PeerId>());

            var ends = 0;
            Perform(query.Start(Some(random), now));
            for (var step = 0; ends == 0; step++)
            {
                Assert.True(step < 2000, "The query did not terminate.");
                Assert.InRange(open.Count, 1, limits.Alpha);
                var peer = open[random.Next(open.Count)];
                now += TimeSpan.FromMilliseconds(random.Next(0, 2000));
                QueryEvent e = random.Next(6) switch
                {
                    0 => new QueryEvent.Failed(peer),
                    1 => new QueryEvent.Tick(),
                    2 => new QueryEvent.Responded(DhtTestPeers.Number(random.Next(300)), Some(random)),
                    _ => new QueryEvent.Responded(peer, Some(random)),
                };
                if (e is QueryEvent.Responded(var from, _) && open.Remove(from))
                {
                    answered.Add(from);
                }
                else if (e is QueryEvent.Failed)
                {
                    open.Remove(peer);
                }

                Perform(query.Handle(e, now));
            }

            Assert.Empty(query.Handle(new QueryEvent.Tick(), now));
            return ends == 1
                && open.Count == 0
                && asked.Count <= limits.MaxRequests
                && asked.Count == query.Requests
                && !asked.Contains(self)
                && query.Closest.SequenceEqual(answered.OrderBy(p => DhtKey.From(p).DistanceTo(target)).Take(limits.K));

            void Perform(IReadOnlyList<QueryEffect> effects)
            {
                foreach (var effect in effects)
                {
                    switch (effect)
                    {
                        case QueryEffect.SendRequest(var peer):
                            Assert.True(asked.Add(peer));
                            open.Add(peer);
                            break;
                        case QueryEffect.CancelRequest(var peer):
                            Assert.True(open.Remove(peer));
                            break;
                        case QueryEffect.Finished:
                            ends++;
                            break;
                    }
                }
            }
        });

    /// <summary>
    /// Each path has its own set of peers, and responses list only peers from that set. A path that crossed into another set would query the wrong peer.
    /// </summary>
    [Property(MaxTest = 100)]
    public Property Disjoint_paths_share_no_peers_and_follow_only_their_own_responses() => Prop.ForAll(Gen.Choose(0, int.MaxValue).ToArbitrary(), seed =>
        {
            var random = new Random(seed);
            var now = DhtTestPeers.Start;
            const int Paths = 3;
            var target = DhtKey.From(BitConverter.GetBytes(seed));
            var query = new KademliaQuery(target, DhtTestPeers.Number(0), Limits with { DisjointPaths = Paths, Alpha = 4 }, now);
            var seeds = Enumerable.Range(1, 9).Select(DhtTestPeers.Number).OrderBy(p => DhtKey.From(p).DistanceTo(target)).ToList();
            var pathOf = seeds.Select((p, i) => (Peer: p, Path: i % Paths)).ToDictionary(p => p.Peer, p => p.Path);
            var open = new List<PeerId>();
            var asked = new int[Paths];
            var ended = Perform(query.Start(seeds, now));
            while (!ended)
            {
                var waiting = open.GroupBy(p => pathOf[p]).ToList();
                Assert.All(waiting, path => Assert.True(path.Count() <= 2, "A path exceeded its share of alpha."));
                var peer = open[random.Next(open.Count)];
                open.Remove(peer);

                // On every path, a peer returns only peers from that path's own set.
                var named = Enumerable.Range(0, 5).Select(_ => DhtTestPeers.Number(10 + (random.Next(60) * Paths) + pathOf[peer])).ToList();
                named.ForEach(p => pathOf.TryAdd(p, (NumberOf(p) - 10) % Paths));
                ended = Perform(query.Handle(new QueryEvent.Responded(peer, named), now));
            }

            // Each path runs to completion, even if another path found closer peers.
            return asked.All(n => n >= Limits.K);

            bool Perform(IReadOnlyList<QueryEffect> effects)
            {
                foreach (var ask in effects.OfType<QueryEffect.SendRequest>())
                {
                    open.Add(ask.Peer);
                    asked[pathOf[ask.Peer]]++;
                }

                return effects.OfType<QueryEffect.Finished>().Any();
            }
        });

    [Fact]
    public void Unresponsive_peers_and_the_query_time_out_independently()
    {
        var now = DhtTestPeers.Start;
        var query = new KademliaQuery(default, DhtTestPeers.Number(0), Limits with { QueryTimeout = TimeSpan.FromSeconds(15) }, now);
        Assert.Equal(3, query.Start(Enumerable.Range(1, 9).Select(DhtTestPeers.Number), now).OfType<QueryEffect.SendRequest>().Count());
        Assert.Equal(now.AddSeconds(10), query.NextTick);
        Assert.Empty(query.Handle(new QueryEvent.Tick(), now.AddSeconds(9)));
        var effects = query.Handle(new QueryEvent.Tick(), now.AddSeconds(10));
        Assert.Equal((3, 3), (effects.OfType<QueryEffect.CancelRequest>().Count(), effects.OfType<QueryEffect.SendRequest>().Count()));
        effects = query.Handle(new QueryEvent.Tick(), now.AddSeconds(15));
        Assert.Equal(QueryEndReason.TimedOut, Assert.IsType<QueryEffect.Finished>(effects[^1]).Reason);
    }

    [Fact]
    public void Query_without_peers_finishes_immediately()
    {
        var query = new KademliaQuery(default, DhtTestPeers.Number(0), Limits, DhtTestPeers.Start);
        Assert.Equal(
            QueryEndReason.Converged,
            Assert.IsType<QueryEffect.Finished>(Assert.Single(query.Start([DhtTestPeers.Number(0)], DhtTestPeers.Start))).Reason
        );
    }

    private static List<PeerId> Some(Random random) => [.. Enumerable.Range(0, random.Next(0, 9)).Select(_ => DhtTestPeers.Number(random.Next(300)))];

    private static byte[] RandomKey(Random random)
    {
        var key = new byte[34];
        random.NextBytes(key);
        return key;
    }

    private static int NumberOf(PeerId peer) => Enumerable.Range(0, 400).First(n => DhtTestPeers.Number(n) == peer);
}
