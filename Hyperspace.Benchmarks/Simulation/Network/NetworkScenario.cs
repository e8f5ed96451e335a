using System.Diagnostics;
using Hyperspace.Actors.Network.Indexing;

namespace Hyperspace.Benchmarks.Simulation.Network;

/// <summary>The parameters of a <see cref="NetworkScenario"/>.</summary>
/// <param name="Peers">The number of online peers.</param>
/// <param name="Hours">The duration, in virtual hours.</param>
/// <param name="Reachable">The fraction of peers that are publicly reachable, and therefore index peers.</param>
/// <param name="Dropping">The fraction of index peers that drop requests. Half of them never respond, and half respond with nothing.</param>
/// <param name="Churn">The fraction of peers that leave per hour. A peer with a new identity and no state replaces each one.</param>
/// <param name="Seed">The random seed.</param>
internal sealed record NetworkSettings(int Peers, double Hours, double Reachable, double Dropping, double Churn, int Seed);

/// <summary>Simulates a network in which every peer has the same workload, starting from the state that some weeks of operation would leave.</summary>
internal sealed class NetworkScenario
{
    private const double SellerShare = 0.1;
    private const int TaskTypes = 1000;
    private const long HourMs = 3_600_000;

    // In a large network, writing a term list takes a few minutes.
    private const long PublicationMs = 5 * 60_000;

    // The share of departed servers in the initial routing tables.
    private const double DepartedShare = 0.25;

    private readonly NetworkSettings _settings;
    private readonly SimulatedInternet _internet;
    private readonly IndexDriver _index;
    private readonly PeerWorkload _workload;
    private readonly List<SimulatedPeer> _online = [];
    private readonly List<SimulatedPeer> _servers = [];
    private readonly List<SimulatedPeer> _sellers = [];
    private readonly List<(bool IsFound, long Ms)> _searches = [];
    private readonly List<long> _priceDelays = [];

    public NetworkScenario(NetworkSettings settings)
    {
        (_settings, _internet) = (settings, new SimulatedInternet(settings.Seed));
        _index = new IndexDriver(_internet);
        _workload = new PeerWorkload(_internet, _index);
        _internet.OnIdentified = _workload.OnIdentified;
    }

    private Random Random => _internet.Random;

    public NetworkReport Run(Action<string> log)
    {
        var watch = Stopwatch.StartNew();
        Populate();
        log($"{_settings.Peers} peers are ready after {watch.Elapsed.TotalSeconds:0} s.");
        RepeatPerPeer(20, Search);
        RepeatPerPeer(10, peer => Pick(peer, (seller, tool) => _workload.Call(peer, seller, tool)));
        RepeatPerPeer(10, peer => _workload.Run(peer, _workload.SampleZipf(TaskTypes)));
        RepeatPerPeer(SellerShare, _ => _workload.ChangePrice(_sellers[Random.Next(_sellers.Count)], _priceDelays.Add));
        RepeatPerPeer(24 * _settings.Churn, Replace);
        for (var tenth = 1; tenth <= 10; tenth++)
        {
            _internet.Time.Run((long)(_settings.Hours * HourMs / 10));
            log($"{tenth}0% after {watch.Elapsed.TotalSeconds:0} s");
        }

        return NetworkReport.Create(_settings, _internet, _searches, _priceDelays, watch.Elapsed);
    }

    private void Populate()
    {
        var servers = Math.Max(1, (int)(_settings.Peers * _settings.Reachable));
        for (var i = 0; i < _settings.Peers; i++)
        {
            Add(isServer: i < servers, isSeller: i % (int)(1 / SellerShare) == 0);
        }

        var departed = Enumerable.Range(0, _settings.Churn > 0 ? (int)(servers * DepartedShare) : 0).Select(_ => _internet.Add(true, default)).ToList();
        departed.ForEach(peer => peer.LeftAt = 0);
        SimulatedPeer[] known = [.. _servers.Concat(departed).OrderBy(peer => peer.Self.DhtPosition)];
        foreach (var peer in _online)
        {
            FillTable(peer, known);
        }

        SimulatedPeer[] sorted = [.. _servers.OrderBy(peer => peer.Self.DhtPosition)];
        var shards = sorted.ToDictionary(server => server, server => server.Node.GetShard());
        var replicasByKey = new Dictionary<IndexKey, SimulatedPeer[]>();
        foreach (var seller in _sellers)
        {
            foreach (var entry in _workload.CreateOffer(seller).Concat(_workload.CreateHistory(seller)))
            {
                var replicas = entry.Positions.SelectMany(GetReplicas).Distinct();
                foreach (var replica in replicas.Where(replica => replica.Behavior == IndexBehavior.Honest))
                {
                    replica.Node.Accept(entry, entry.Envelope.Author, shards[replica]);
                }
            }

            _workload.StartRenewals(seller, isNew: false);
        }

        _online.ForEach(peer => _index.Start(peer, isNew: false));

        SimulatedPeer[] GetReplicas(IndexKey key) =>
            replicasByKey.GetValueOrDefault(key) ?? (replicasByKey[key] = [.. GetClosest(sorted, key.Value, IndexLimits.Replicas)]);
    }

    // A server has full buckets. A client knows only the servers that its lookups have met.
    private void FillTable(SimulatedPeer peer, SimulatedPeer[] known)
    {
        var position = peer.Self.DhtPosition;
        var samples = peer.IsServer
            ? Enumerable.Range(0, (int)Math.Log2(known.Length)).SelectMany(bucket => Sample(GetRange(known, position ^ (1u << (31 - bucket)), bucket + 1), 24))
            : Sample(known, 60);
        foreach (var server in GetClosest(known, position, IndexNode.BucketSize).Concat(samples))
        {
            peer.Table = peer.Table.MarkSeen(server.Self, null, _internet.Now).Table;
        }

        IEnumerable<SimulatedPeer> Sample(ArraySegment<SimulatedPeer> range, int count) =>
            range.Count <= count ? range : Enumerable.Range(0, count).Select(_ => range[Random.Next(range.Count)]);
    }

    private static IEnumerable<SimulatedPeer> GetClosest(SimulatedPeer[] sorted, uint position, int count) =>
        Enumerable
            .Range(0, 21)
            .Reverse()
            .Select(bits => GetRange(sorted, position, bits))
            .First(range => range.Count >= Math.Min(count, sorted.Length))
            .OrderBy(peer => peer.Self.DhtPosition ^ position)
            .Take(count);

    // Returns the peers whose positions start with the first bits of the given position.
    private static ArraySegment<SimulatedPeer> GetRange(SimulatedPeer[] sorted, uint position, int bits)
    {
        var start = (ulong)position >> (32 - bits) << (32 - bits);
        var first = CountBelow(start);
        return new(sorted, first, CountBelow(start + (1UL << (32 - bits))) - first);

        int CountBelow(ulong limit)
        {
            var (low, high) = (0, sorted.Length);
            while (low < high)
            {
                var middle = (low + high) / 2;
                (low, high) = sorted[middle].Self.DhtPosition < limit ? (middle + 1, high) : (low, middle);
            }

            return low;
        }
    }

    private SimulatedPeer Add(bool isServer, bool isSeller)
    {
        var behavior = isServer && Random.NextDouble() < _settings.Dropping ? (IndexBehavior)Random.Next(1, 3) : IndexBehavior.Honest;
        var peer = _internet.Add(isServer, behavior);
        _online.Add(peer);
        _servers.AddRange(isServer ? [peer] : []);
        if (isSeller)
        {
            _workload.CreateTools(peer);
            _sellers.Add(peer);
        }

        return peer;
    }

    private void Replace(SimulatedPeer leaver)
    {
        leaver.LeftAt = _internet.Time.Now;
        _online.Remove(leaver);
        _servers.Remove(leaver);
        _sellers.Remove(leaver);
        var bootstrap = _servers[Random.Next(_servers.Count)];
        var peer = Add(leaver.IsServer, leaver.Tools.Count > 0);
        peer.OfferedAt = _internet.Time.Now + PublicationMs;
        _workload.Join(peer, bootstrap);
    }

    private void Search(SimulatedPeer peer)
    {
        var started = _internet.Time.Now;
        Pick(peer, (seller, tool) => _workload.Search(peer, seller, tool, isFound => _searches.Add((isFound, _internet.Time.Now - started))));
    }

    private void Pick(SimulatedPeer peer, Action<SimulatedPeer, Contracts.Tools.ToolDefinition> use)
    {
        var candidates = Enumerable.Range(0, 100).Select(_ => _sellers[Random.Next(_sellers.Count)]);
        if (candidates.FirstOrDefault(seller => seller != peer && seller.OfferedAt <= _internet.Time.Now) is { } chosen)
        {
            use(chosen, chosen.Tools[Random.Next(chosen.Tools.Count)]);
        }
    }

    // A Poisson process, in which each online peer acts a number of times per day on average.
    private void RepeatPerPeer(double perDay, Action<SimulatedPeer> act)
    {
        var at = 0.0;
        ScheduleNext();

        void ScheduleNext()
        {
            at -= perDay > 0 ? Math.Log(1 - Random.NextDouble()) * 24 * HourMs / (perDay * _settings.Peers) : -(_settings.Hours + 1) * HourMs;
            _internet.Time.Schedule((long)at - _internet.Time.Now, () =>
            {
                act(_online[Random.Next(_online.Count)]);
                ScheduleNext();
            });
        }
    }
}
