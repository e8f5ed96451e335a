using System.Diagnostics;
using System.Globalization;
using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Benchmarks.Simulation.Gossip;

/// <summary>A soak test that simulates days of traffic and churn to check that no state grows without bound.</summary>
internal sealed record GossipSoak
{
    public int Peers { get; init; } = 60;

    public double Hours { get; init; } = 24;

    public int Dials { get; init; } = 8;

    /// <summary>The interval between messages. Each message is published by a random peer.</summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromSeconds(5);

    public ChurnModel Churn { get; init; } = new(0.02);

    public NetworkModel Network { get; init; } = new() { Loss = 0.01 };

    public int Seed { get; init; } = 1;

    /// <summary>The virtual hours at which to take samples. A sample is always taken at the end.</summary>
    public IReadOnlyList<double> SampleHours { get; init; } = [1, 6, 12, 24];

    /// <summary>Runs the soak test, and reports one line per sample to <paramref name="progress"/>.</summary>
    public IReadOnlyList<SoakSample> Run(Action<string>? progress = null)
    {
        var watch = Stopwatch.StartNew();
        var simulation = new GossipSimulation(Seed, Network);
        var nodes = Enumerable
            .Range(0, Peers)
            .Select(i => (GossipNode)simulation.Join(new RouterNode(simulation, i), Math.Min(Dials, (Peers - 1) / 2)))
            .ToList();
        simulation.ConnectAtRandom(nodes, nodes);
        simulation.StartChurn(Churn);
        simulation.Run(10_000);

        var random = new Random(simulation.NextSeed());
        var samples = new List<SoakSample>();
        var figures = new DeliveryFigures();
        foreach (var hour in SampleHours.Where(h => h < Hours).Append(Hours))
        {
            while (simulation.Now < hour * 3_600_000)
            {
                Publish(simulation, random, figures);
                simulation.Run((long)Interval.TotalMilliseconds);
            }

            samples.Add(TakeSample(simulation, hour, figures));
            figures = new DeliveryFigures();
            progress?.Invoke(
                string.Create(CultureInfo.InvariantCulture, $"hour {hour:0.#}: {samples[^1].HeapMiB:0.0} MiB, after {watch.Elapsed.TotalSeconds:0} s.")
            );
        }

        return samples;
    }

    private static void Publish(GossipSimulation simulation, Random random, DeliveryFigures figures)
    {
        if (simulation.PickHonestNode(random, simulation.Now - 5000) is not { } author)
        {
            return;
        }

        var data = new byte[256];
        random.NextBytes(data);
        var track = simulation.Publish(author, data);
        simulation.Schedule(10_000, () =>
        {
            simulation.StopTracking(track);
            foreach (var node in simulation.HonestNodes.Where(n => n.JoinedAt <= track.PublishedAt - 5000 && !ReferenceEquals(n, author)))
            {
                figures.Add(track, node.Number);
            }
        });
    }

    private static SoakSample TakeSample(GossipSimulation simulation, double hour, DeliveryFigures figures)
    {
        var sizes = simulation.HonestNodes.Select(static n => n.Router.Sizes).ToList();
        return new SoakSample(
            hour,
            GC.GetTotalMemory(forceFullCollection: true) / (1024.0 * 1024),
            figures.Ratio,
            figures.Expected,
            new GossipRouterSizes(
                sizes.Max(static s => s.Peers),
                sizes.Max(static s => s.Topics),
                sizes.Max(static s => s.Seen),
                sizes.Max(static s => s.Cached),
                sizes.Max(static s => s.Promises),
                sizes.Max(static s => s.Backoffs),
                sizes.Max(static s => s.Scores)
            )
        );
    }
}

/// <summary>One sample from a gossip soak test.</summary>
/// <param name="Hour">The time of the sample, in virtual hours.</param>
/// <param name="HeapMiB">The managed memory of the whole process after a full garbage collection, in MiB.</param>
/// <param name="Delivery">The fraction of expected deliveries that succeeded since the previous sample.</param>
/// <param name="Expected">The number of deliveries expected since the previous sample.</param>
/// <param name="Largest">The maximum of each state size across all routers.</param>
internal sealed record SoakSample(double Hour, double HeapMiB, double Delivery, long Expected, GossipRouterSizes Largest)
{
    /// <summary>The table header for the rows from <see cref="ToRow"/>.</summary>
    public static string Heading =>
        """
            | hour | heap MiB | delivery | max peers | topics | seen | cached | promises | backoffs | score records |
            |--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|
            """;

    public string ToRow() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"| {Hour:0.##} | {HeapMiB:0.0} | {Delivery:0.000%} of {Expected:#,0} | {Largest.Peers} | {Largest.Topics} | {Largest.Seen} | "
                + $"{Largest.Cached} | {Largest.Promises} | {Largest.Backoffs} | {Largest.Scores} |"
        );
}
