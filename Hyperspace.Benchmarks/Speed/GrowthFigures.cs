using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Libp2p;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Benchmarks.Payments;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>
/// Measures how a peer's performance changes with the number of connected peers and known tools. Each data point uses new processes with the same warm-up,
/// because an older process would have more optimized code and more stored data.
/// </summary>
internal static class GrowthFigures
{
    private const int ConcurrentSales = 8;
    private const int StreamRounds = 7;
    private const int StepsMeasured = 1_000;
    private static readonly int[] PeerCounts = [10, 100, 1_000];
    private static readonly int[] ToolCounts = [100, 10_000, 100_000];

    // Gives the peer time to identify its new neighbors and query their records.
    private static readonly TimeSpan SettleDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan SalesDuration = TimeSpan.FromSeconds(4);

    /// <summary>Measures calls, sessions, gossip and idle cost for each number of connected peers.</summary>
    public static Task<IReadOnlyList<Figure>> MeasureByPeersAsync(Action<string> progress, CancellationToken cancellationToken) =>
        MeasureAtEachCountAsync(PeerCounts, "connected peers", progress, async count =>
        {
            await using var subject = await GrowingPeer.StartAsync(cancellationToken);
            var figures = new List<Figure>();
            foreach (var measureAsync in subject.Parts)
            {
                // The provider counts as one connected peer.
                figures.AddRange(
                    await MeasureWithNeighborsAsync(
                        subject.Pair.Caller.Listen,
                        id => TestCircles.TrustAsync(subject.Pair.Caller.Api, id),
                        count - 1,
                        () => measureAsync(cancellationToken),
                        cancellationToken
                    )
                );
            }

            return figures;
        });

    /// <summary>Measures calls, sessions, gossip, idle cost and restart time for each number of known tools.</summary>
    public static Task<IReadOnlyList<Figure>> MeasureByToolsAsync(Action<string> progress, CancellationToken cancellationToken) =>
        MeasureAtEachCountAsync(ToolCounts, "known tools", progress, async count =>
        {
            await using var subject = await GrowingPeer.StartAsync(cancellationToken);
            await RemoteToolSeeder.SeedAsync(subject.Pair.Caller, count, cancellationToken);
            var figures = new List<Figure>();
            foreach (var measureAsync in subject.Parts)
            {
                figures.AddRange(await measureAsync(cancellationToken));
            }

            await subject.Pair.RestartCallerAsync(cancellationToken);
            return [.. figures, new Figure("startup time, existing data directory", subject.Pair.Caller.StartUp.TotalMilliseconds, "ms")];
        });

    /// <summary>Measures the cost of a sale to an mppx client for each number of connected peers and known tools.</summary>
    public static async Task<IReadOnlyList<Figure>> MeasureSalesAsync(Action<string> progress, CancellationToken cancellationToken)
    {
        var byPeers = await MeasureAtEachCountAsync(PeerCounts, "connected peers", progress, async count =>
        {
            await using var shop = await ShopFigures.StartAsync(cancellationToken);
            await SellAsync(shop);
            return await MeasureWithNeighborsAsync(
                shop.Peer.Listen,
                id => TestCircles.TrustAsync(shop.Peer.Api, id),
                count,
                () => SellAsync(shop),
                cancellationToken
            );
        });
        var byTools = await MeasureAtEachCountAsync(ToolCounts, "known tools", progress, async count =>
        {
            await using var shop = await ShopFigures.StartAsync(cancellationToken);
            await SellAsync(shop);
            await RemoteToolSeeder.SeedAsync(shop.Peer, count, cancellationToken);
            return await SellAsync(shop);
        });
        return [.. byPeers, .. byTools];

        async Task<IReadOnlyList<Figure>> SellAsync(ShopFigures shop)
        {
            var sold = await shop.SellAsync(ConcurrentSales, SalesDuration, cancellationToken);
            return [new Figure("/pay, 8 concurrent, CPU time", sold["processorMs"]!.GetValue<double>(), "ms")];
        }
    }

    /// <summary>
    /// Measures single-stream throughput for each number of connected peers. The stream is served by the bare peer, which has no tool registry.
    /// </summary>
    public static Task<IReadOnlyList<Figure>> MeasureStreamAsync(Action<string> progress, CancellationToken cancellationToken) =>
        MeasureAtEachCountAsync(PeerCounts, "connected peers", progress, async count =>
        {
            await using var peers = await Libp2pImplementation.Hyperspace.StartAsync(2);
            await peers.DialAllAsync();
            await StreamAsync(peers);
            return await MeasureWithNeighborsAsync($"{peers[1].Addresses[0]}", _ => Task.CompletedTask, count - 1, () => StreamAsync(peers), cancellationToken);
        });

    /// <summary>
    /// Measures calls with idempotency keys in a session that is evicting its oldest cached results, compared with the same calls in a new session.
    /// </summary>
    public static async Task<IReadOnlyList<Figure>> MeasureSessionAsync(CancellationToken cancellationToken)
    {
        await using var pair = await PeerPair.StartAsync(cancellationToken);
        var tool = await pair.RegisterEchoAsync(pair.Caller, cancellationToken);
        async Task<double> MedianAsync(int calls)
        {
            var latencies = new Latencies();
            for (var i = 0; i < calls; i++)
            {
                var start = Stopwatch.GetTimestamp();
                await pair.CallAsync(tool, new JsonObject { ["text"] = new string('x', 500) }, cancellationToken, hasKey: true);
                latencies.Add(Stopwatch.GetElapsedTime(start));
            }

            return latencies.Percentile(0.5);
        }

        await MedianAsync(PeerPair.CallsPerSession - StepsMeasured);
        var (late, early) = (await MedianAsync(StepsMeasured), await MedianAsync(StepsMeasured));
        return
        [
            new Figure(
                "tool.invoke, local, with an idempotency key and 500 characters, after 8,000 calls in the session, p50",
                late,
                "ms",
                early,
                "new session"
            ),
        ];
    }

    private static async Task<IReadOnlyList<Figure>> StreamAsync(PeerGroup peers)
    {
        var (up, down) = (new List<double>(), new List<double>());
        for (var round = 0; round < StreamRounds; round++)
        {
            up.Add(await PairScenario.PerfAsync(peers, PairScenario.Bytes, 0, "uploadMs"));
            down.Add(await PairScenario.PerfAsync(peers, 0, PairScenario.Bytes, "downloadMs"));
        }

        return [new Figure("one stream, upload", Comparison.Median(up), "MiB/s"), new Figure("one stream, download", Comparison.Median(down), "MiB/s")];
    }

    /// <summary>
    /// Runs a measurement while the given number of neighbors are connected to an address. If any neighbors disconnected, the count is added to each figure's
    /// name.
    /// </summary>
    private static async Task<IReadOnlyList<Figure>> MeasureWithNeighborsAsync(
        string address,
        Func<string, Task> trustAsync,
        int count,
        Func<Task<IReadOnlyList<Figure>>> measureAsync,
        CancellationToken cancellationToken
    )
    {
        await using var neighbours = await GossipingPeers.ConnectAsync(address, trustAsync, count, cancellationToken);
        await Task.Delay(SettleDelay, cancellationToken);
        var figures = await measureAsync();
        var disconnected = count - neighbours.ConnectedCount;
        return disconnected == 0
            ? figures
            : [.. figures.Select(figure => figure with { Name = $"{figure.Name} ({disconnected} peers disconnected before the end)" })];
    }

    /// <summary>Runs a measurement at each count, using the results at the first count as the baseline.</summary>
    private static async Task<IReadOnlyList<Figure>> MeasureAtEachCountAsync(
        int[] counts,
        string of,
        Action<string> progress,
        Func<int, Task<IReadOnlyList<Figure>>> measureAsync
    )
    {
        var points = new List<(string With, IReadOnlyList<Figure> Figures)>();
        foreach (var count in counts)
        {
            var with = string.Create(CultureInfo.InvariantCulture, $"{count:N0} {of}");
            progress(with);
            points.Add((with, await measureAsync(count)));
        }

        return
        [
            .. points.SelectMany(
                (point, at) =>
                    point.Figures.Zip(points[0].Figures, (figure, first) =>
                        figure with
                        {
                            Name = $"{figure.Name}, {point.With}",
                            Peer = at == 0 ? null : first.Value,
                            PeerName = points[0].With,
                        }
                    )
            ),
        ];
    }
}
