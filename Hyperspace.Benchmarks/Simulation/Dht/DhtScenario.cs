using System.Diagnostics;
using System.Text;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Benchmarks.Simulation.Dht;

/// <summary>
/// A DHT simulation. After the network forms, random peers store records and other peers look them up, and the cost of the lookups is measured.
/// </summary>
internal sealed record DhtScenario
{
    /// <summary>The interval between lookups, in virtual milliseconds.</summary>
    private const int IntervalMs = 500;

    public int Peers { get; init; } = 1000;

    public int Lookups { get; init; } = 1000;

    public int Seed { get; init; } = 1;

    public NetworkModel Network { get; init; } = new();

    public ChurnModel? Churn { get; init; }

    public KademliaOptions Options { get; init; } = new();

    /// <summary>Runs the simulation, and periodically reports its status to <paramref name="progress"/>.</summary>
    public DhtReport Run(Action<string>? progress = null)
    {
        var watch = Stopwatch.StartNew();
        var network = new DhtNetwork(Seed, Network, Options);
        for (var joined = 0; joined < Peers; joined += 1000)
        {
            network.Join(Math.Min(1000, Peers - joined));
            progress?.Invoke($"{network.Nodes.Count} of {Peers} peers joined, {watch.Elapsed.TotalSeconds:0.0} s.");
        }

        network.Refresh();
        progress?.Invoke($"All peers refreshed their routing tables, {watch.Elapsed.TotalSeconds:0.0} s.");
        var random = new Random(Seed);
        if (Churn is { } churn)
        {
            ScheduleDeparture(network, churn, random);
            network.Time.Run(60_000);
        }

        var (gets, requests) = (new List<DhtLookup>(), network.Requests);
        var (puts, stored, running) = (0, 0, 0);
        for (var i = 0; i < Lookups; i++)
        {
            byte[] key = [.. "/sim/"u8, .. Encoding.ASCII.GetBytes($"{Seed}/{i}")];
            running++;
            Put(network, key, replicas =>
            {
                puts++;
                stored += replicas;

                // Another peer looks up the record after it has been stored.
                network.Time.Schedule(IntervalMs, () => new DhtLookup(network, network.PickRandomNode(), key)
                    {
                        IsValueLookup = true,
                        OnCompleted = get =>
                        {
                            gets.Add(get);
                            running--;
                        },
                    }.Start());
            });
            network.Time.Run(IntervalMs);
            if ((i + 1) % Math.Max(1, Lookups / 5) == 0)
            {
                progress?.Invoke($"{i + 1} of {Lookups} lookups started, {watch.Elapsed.TotalSeconds:0.0} s.");
            }
        }

        // A peer that leaves during a lookup never completes it. Its query has timed out by this deadline.
        network.Time.RunUntil(network.Time.Now + (2 * (long)Options.QueryTimeout.TotalMilliseconds), () => running == 0);
        var times = gets.Select(g => g.Milliseconds).Order().ToList();
        var first = gets.Where(g => g.FirstValueMs is not null).Select(g => g.FirstValueMs!.Value).Order().ToList();
        return new DhtReport
        {
            Peers = Peers,
            Lookups = Lookups,
            Seed = Seed,
            Loss = Network.Loss,
            Churn = Churn?.PerMinute ?? 0,
            DisjointPaths = Options.DisjointPaths,
            Success = (double)first.Count / Lookups,
            Hops = gets.Select(g => (double)g.Hops).DefaultIfEmpty().Average(),
            MaxHops = gets.Select(g => g.Hops).DefaultIfEmpty().Max(),
            Messages = gets.Select(g => 2.0 * g.Requests).DefaultIfEmpty().Average(),
            Holders = puts == 0 ? 0 : (double)stored / puts,
            P50Ms = Percentile(times, 0.5),
            P99Ms = Percentile(times, 0.99),
            FirstValueP50Ms = Percentile(first, 0.5),
            TableSize = network.Nodes.Where(n => n.IsOnline).Average(n => n.Server.Table.Count),
            WallSeconds = watch.Elapsed.TotalSeconds,
            MemoryMiB = GC.GetTotalMemory(false) / (1024.0 * 1024),
        };
    }

    private static double Percentile(List<long> sorted, double share) => sorted.Count == 0 ? 0 : sorted[(int)Math.Ceiling(share * sorted.Count) - 1];

    private static void Put(DhtNetwork network, byte[] key, Action<int> done)
    {
        var from = network.PickRandomNode();
        new DhtLookup(network, from, key)
        {
            OnCompleted = found =>
            {
                var replicas = 0;
                foreach (var peer in found.Closest)
                {
                    network.Send(
                        from,
                        peer,
                        remote => remote.Server.Put(key, "value"u8.ToArray(), from.Id, network.Time.GetUtcNow()).Refusal is null,
                        isStored => replicas += isStored ? 1 : 0
                    );
                }

                network.Time.Schedule((long)network.Options.RpcTimeout.TotalMilliseconds, () => done(replicas));
            },
        }.Start();
    }

    private void ScheduleDeparture(DhtNetwork network, ChurnModel churn, Random random)
    {
        network.Time.Schedule(churn.SampleNextDeparture(network.Nodes.Count(n => n.IsOnline), random), () =>
        {
            var node = network.PickRandomNode();
            node.IsOnline = false;
            network.Time.Schedule(churn.SampleAbsence(random), () => network.Rejoin(node));
            ScheduleDeparture(network, churn, random);
        });
    }
}
