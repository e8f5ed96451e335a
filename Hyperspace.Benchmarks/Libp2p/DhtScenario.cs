using System.Globalization;

namespace Hyperspace.Benchmarks.Libp2p;

/// <summary>
/// Measures DHT latency among ten fully connected processes. One peer stores records and another retrieves them. Each query runs to completion.
/// </summary>
internal static class DhtScenario
{
    private const int Nodes = 10;
    private const int Warmup = 10;
    private const int Records = 40;

    public static async Task<IReadOnlyList<Comparison>> RunAsync(Libp2pImplementation ours, Libp2pImplementation theirs, CancellationToken cancellationToken)
    {
        var (us, js) = (await MeasureAsync(ours, cancellationToken), await MeasureAsync(theirs, cancellationToken));
        return [new Comparison("DHT put, ten processes, p50", "ms", us.Put, js.Put), new Comparison("DHT get, ten processes, p50", "ms", us.Get, js.Get, 0.3)];
    }

    private static async Task<(double Put, double Get)> MeasureAsync(Libp2pImplementation implementation, CancellationToken cancellationToken)
    {
        await using var group = await implementation.StartAsync(Nodes);
        await group.DialAllAsync();

        // js-libp2p pings a peer once before adding it to the routing table, and does not retry if that ping fails on a busy machine.
        await group.WaitUntilAsync("stats", new { }, r => r.GetProperty("dhtPeers").GetInt32() >= Nodes - 3, cancellationToken);
        List<double> puts = [],
            gets = [];
        for (var i = 0; i < Warmup + Records; i++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var key = string.Create(CultureInfo.InvariantCulture, $"/hyperspace/bench/{i}");
            puts.Add((await group[0].CallAsync("dht.put", new { key, value = $"value {i}" })).GetProperty("ms").GetDouble());
            var response = await group[Nodes / 2].CallAsync("dht.get", new { key });
            if (response.GetProperty("value").GetString() != $"value {i}")
            {
                throw new InvalidOperationException($"{implementation.Name} lost a DHT record.");
            }

            gets.Add(response.GetProperty("ms").GetDouble());
        }

        return (Comparison.Median(puts.Skip(Warmup)), Comparison.Median(gets.Skip(Warmup)));
    }
}
