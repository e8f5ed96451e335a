using System.Diagnostics;
using System.Text.Json;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Libp2p;

/// <summary>
/// Measures gossip of 256 B messages among processes in a full mesh: latency at a low rate, the maximum sustained rate, and CPU time per message.
/// </summary>
internal static class GossipScenario
{
    private const string Topic = "bench";
    private const int Size = 256;
    private const int LatencyRounds = 3;
    private const int LatencyMessages = 120;
    private const int LatencyRate = 20;
    private const int CpuRate = 1000;
    private const int StepSeconds = 2;
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>One step of a rate ramp.</summary>
    /// <param name="Rate">The total messages per second across all publishers.</param>
    /// <param name="P99">The 99th percentile latency of the slowest receiver, in milliseconds.</param>
    private sealed record Step(int Rate, double P99);

    public static async Task<IReadOnlyList<Comparison>> RunPairAsync(
        Libp2pImplementation ours,
        Libp2pImplementation theirs,
        CancellationToken cancellationToken
    )
    {
        await using var us = await StartAsync(ours, 2, cancellationToken);
        await using var them = await StartAsync(theirs, 2, cancellationToken);
        List<(double P50, double P99)> ourLatency = [],
            jsLatency = [];
        for (var round = 0; round < LatencyRounds; round++)
        {
            ourLatency.Add(await MeasureLatencyAsync(us, cancellationToken));
            jsLatency.Add(await MeasureLatencyAsync(them, cancellationToken));
        }

        // Uses one publisher. Warm up first, so that a slow first second does not affect either result.
        await MeasureCpuAsync(us, cancellationToken);
        await MeasureCpuAsync(them, cancellationToken);
        var (ourCpu, jsCpu) = (await MeasureCpuAsync(us, cancellationToken), await MeasureCpuAsync(them, cancellationToken));
        int[] rates = [1000, 2000, 3000, 4000, 6000, 8000, 12_000, 16_000, 20_000, 24_000, 32_000, 48_000];
        var js = await RampAsync(them, rates, publishers: 1, cancellationToken);
        var our = await RampAsync(us, rates, publishers: 1, cancellationToken);
        var jsBest = js[^1];
        var ourBest = our.LastOrDefault(s => s.P99 <= jsBest.P99) ?? our[0];
        return
        [
            new Comparison(
                "gossip, two processes, 256 B at 20/s, p50",
                "ms",
                Comparison.Median(ourLatency.Select(l => l.P50)),
                Comparison.Median(jsLatency.Select(l => l.P50)),
                0.5
            ),
            new Comparison(
                "gossip, two processes, 256 B at 20/s, p99",
                "ms",
                Comparison.Median(ourLatency.Select(l => l.P99)),
                Comparison.Median(jsLatency.Select(l => l.P99))
            ),
            new Comparison("gossip, two processes, CPU per message, publish + receive, at 1,000/s", "µs", ourCpu, jsCpu, 0.5),
            new Comparison("gossip, two processes, maximum sustained rate at equal or better p99", "msg/s", ourBest.Rate, jsBest.Rate, 3, MoreIsBetter: true),
            new Comparison("p99 at that rate", "ms", ourBest.P99, jsBest.P99, 1),
            new Comparison("gossip, two processes, maximum sustained rate", "msg/s", our[^1].Rate, jsBest.Rate, MoreIsBetter: true),
        ];
    }

    public static async Task<IReadOnlyList<Comparison>> RunMeshAsync(
        Libp2pImplementation ours,
        Libp2pImplementation theirs,
        CancellationToken cancellationToken
    )
    {
        const int Nodes = 5;
        int[] rates = [100, 200, 300, 400, 600, 800, 1200, 1600, 2400, 3200, 4800, 6400, 9600];
        var results = new List<Step>();
        foreach (var implementation in (Libp2pImplementation[])[theirs, ours])
        {
            await using var group = await StartAsync(implementation, Nodes, cancellationToken);
            await RunStepAsync(group, 100, Nodes, cancellationToken);
            results.Add((await RampAsync(group, rates, Nodes, cancellationToken))[^1]);
        }

        return
        [
            new Comparison("gossip, five processes in a full mesh, maximum sustained rate", "msg/s", results[1].Rate, results[0].Rate, 3, MoreIsBetter: true),
            new Comparison("p99 at that rate", "ms", results[1].P99, results[0].P99),
        ];
    }

    private static async Task<PeerGroup> StartAsync(Libp2pImplementation implementation, int count, CancellationToken cancellationToken)
    {
        var group = await implementation.StartAsync(count);
        await group.DialAllAsync();
        await group.JoinTopicAsync(Topic, cancellationToken);
        return group;
    }

    private static async Task<(double P50, double P99)> MeasureLatencyAsync(PeerGroup pair, CancellationToken cancellationToken)
    {
        await GetReceivedAsync(pair[1], reset: true);
        await PublishAsync(pair[0], LatencyMessages, LatencyRate);
        await WaitUntilReceivedAsync(pair[1], LatencyMessages, cancellationToken);
        var stats = await GetReceivedAsync(pair[1], reset: true);
        return (stats.GetProperty("p50Ms").GetDouble(), stats.GetProperty("p99Ms").GetDouble());
    }

    /// <summary>Returns the combined CPU time of both peers per message, in µs, at a rate that both implementations sustain.</summary>
    private static async Task<double> MeasureCpuAsync(PeerGroup pair, CancellationToken cancellationToken)
    {
        const int Messages = 3 * CpuRate;
        await GetReceivedAsync(pair[1], reset: true);
        var before = pair.GetCpuMilliseconds();
        await PublishAsync(pair[0], Messages, CpuRate);
        await WaitUntilReceivedAsync(pair[1], Messages, cancellationToken);
        return (pair.GetCpuMilliseconds() - before) * 1000 / Messages;
    }

    /// <summary>
    /// Increases the rate until a step is not sustained. A step is sustained if the publishers reach 95% of the rate for two seconds, every receiver has at
    /// least 99.9% of the messages one second later, and the p99 is at most 250 ms. A failed step is retried once.
    /// </summary>
    private static async Task<IReadOnlyList<Step>> RampAsync(PeerGroup group, int[] rates, int publishers, CancellationToken cancellationToken)
    {
        var steps = new List<Step>();
        foreach (var rate in rates)
        {
            if (
                (await RunStepAsync(group, rate, publishers, cancellationToken) ?? await RunStepAsync(group, rate, publishers, cancellationToken))
                is not { } step
            )
            {
                break;
            }

            steps.Add(step);
        }

        return steps.Count > 0 ? steps : throw new InvalidOperationException($"The lowest rate, {rates[0]} messages per second, was not sustained.");
    }

    private static async Task<Step?> RunStepAsync(PeerGroup group, int rate, int publishers, CancellationToken cancellationToken)
    {
        const double MinPublishRatio = 0.95;
        const double MinDeliveryRatio = 0.999;
        const double MaxP99 = 250;
        cancellationToken.ThrowIfCancellationRequested();
        foreach (var peer in group.Peers)
        {
            await GetReceivedAsync(peer, reset: true);
        }

        var each = rate * StepSeconds / publishers;
        var published = await Task.WhenAll(group.Peers.Take(publishers).Select(p => PublishAsync(p, each, (double)rate / publishers)));
        var keptUp = published.All(p => p.GetProperty("ms").GetDouble() * MinPublishRatio <= StepSeconds * 1000);
        var clock = Stopwatch.StartNew();
        var receivers = publishers == 1 ? group.Peers.Skip(1).ToList() : group.Peers;
        var expected = (long)(each * (publishers == 1 ? 1 : publishers - 1) * MinDeliveryRatio);
        var arrived = await Task.WhenAll(receivers.Select(WaitForDeliveryAsync));

        // Messages still in flight would otherwise be counted in the next step.
        await DrainAsync();
        var p99 = 0.0;
        foreach (var peer in receivers)
        {
            p99 = Math.Max(p99, (await GetReceivedAsync(peer, reset: true)).GetProperty("p99Ms").GetDouble());
        }

        return keptUp && arrived.All(a => a) && p99 <= MaxP99 ? new Step(rate, p99) : null;

        async Task<bool> WaitForDeliveryAsync(JsonLinesPeer peer)
        {
            while (await CountAsync(peer) < expected)
            {
                if (clock.Elapsed > DrainTimeout)
                {
                    return false;
                }

                await Task.Delay(50, cancellationToken);
            }

            return true;
        }

        async Task DrainAsync()
        {
            for (long before = -1, now = 0; before != now && clock.Elapsed < Timeout; )
            {
                before = now;
                await Task.Delay(200, cancellationToken);
                now = (await Task.WhenAll(receivers.Select(CountAsync))).Sum();
            }
        }
    }

    private static Task<JsonElement> PublishAsync(JsonLinesPeer peer, int count, double rate) =>
        peer.CallAsync(
            "publish",
            new
            {
                topic = Topic,
                size = Size,
                count,
                rate,
            },
            Timeout
        );

    private static Task<JsonElement> GetReceivedAsync(JsonLinesPeer peer, bool reset) => peer.CallAsync("received", new { topic = Topic, reset }, Timeout);

    private static async Task<long> CountAsync(JsonLinesPeer peer) => (await GetReceivedAsync(peer, reset: false)).GetProperty("count").GetInt64();

    private static async Task WaitUntilReceivedAsync(JsonLinesPeer peer, int count, CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        while (await CountAsync(peer) < count)
        {
            if (clock.Elapsed > Timeout)
            {
                throw new TimeoutException($"Timed out waiting for {count} messages that were published at a low rate.");
            }

            await Task.Delay(20, cancellationToken);
        }
    }
}
