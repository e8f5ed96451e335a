using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Telemetry;

/// <summary>
/// Measures telemetry overhead on pairs of peer processes. Half of the pairs are configured through environment variables to export everything to a collector,
/// and the other half export nothing. The pairs are called in short alternating turns, so that background load on the machine affects all of them equally.
/// </summary>
internal static class TelemetryScenario
{
    // Two processes of the same program differ by a few percent. Using several pairs of each kind averages this out.
    private const int PairsPerKind = 3;

    // The export code runs only a few times per second, so the runtime takes a long time to optimize it.
    private const int WarmUpTurns = 80;

    // About one minute, which is the export interval for metrics.
    private const int Turns = 240;
    private const int CallsPerTurn = 50;
    private const double MaxRatio = 1.03;
    private const string Exported = "exported";
    private const string NotExported = "not exported";

    /// <summary>Measures in rounds with new processes for each round, because two processes of the same program differ in speed.</summary>
    public static async Task<IReadOnlyList<Figure>> RunAsync(string? program, int rounds, Action<string> progress, CancellationToken cancellationToken)
    {
        await using var collector = await CollectorProcess.StartAsync();
        List<CallMeasurement> all = [];
        for (var round = 0; round < rounds; round++)
        {
            progress($"round {round + 1} of {rounds}");
            var measured = await MeasureAsync(program, collector.Url, round, cancellationToken);
            measured.ToList().ForEach(one => progress($"  {one.Call}, {one.Export}: {one.Median:0.000} ms, CPU {one.CpuTime:0.000} ms"));
            all.AddRange(measured);
        }

        return await collector.StopAsync() > 0
            ? [.. all.GroupBy(one => one.Call).SelectMany(GetFigures)]
            : throw new InvalidOperationException("The collector received no telemetry, so the measurement is invalid.");
    }

    private static IEnumerable<Figure> GetFigures(IGrouping<string, CallMeasurement> call)
    {
        var exports = call.ToLookup(one => one.Export);
        yield return Compare("p50", one => one.Median);
        yield return Compare("CPU time", one => one.CpuTime);

        Figure Compare(string metricName, Func<CallMeasurement, double> value) =>
            new(
                $"{call.Key}, {metricName}, {Exported}",
                exports[Exported].Average(value),
                "ms",
                exports[NotExported].Average(value),
                NotExported,
                RatioAtMost: MaxRatio
            );
    }

    private static async Task<IReadOnlyList<CallMeasurement>> MeasureAsync(string? program, Uri collector, int round, CancellationToken cancellationToken)
    {
        var export = new Dictionary<string, string>
        {
            ["OTEL_EXPORTER_OTLP_ENDPOINT"] = collector.ToString(),
            ["OTEL_EXPORTER_OTLP_PROTOCOL"] = "http/protobuf",
        };
        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-telemetry-");
        List<TelemetryPeerPair> pairs = [];
        try
        {
            for (var i = 0; i < 2 * PairsPerKind; i++)
            {
                // Alternate which kind starts first in each round.
                var exports = (i + round) % 2 == 0;
                pairs.Add(
                    await TelemetryPeerPair.StartAsync(
                        exports ? Exported : NotExported,
                        directory.CreateSubdirectory($"{i}"),
                        exports ? export : [],
                        program,
                        cancellationToken
                    )
                );
            }

            List<CallMeasurement> measured = [];
            foreach (var isRemote in (bool[])[false, true])
            {
                await MeasureInterleavedAsync(WarmUpTurns);
                var before = pairs.Select(pair => pair.CpuTime).ToList();
                var latencies = await MeasureInterleavedAsync(Turns);
                measured.AddRange(
                    pairs.Select(
                        (pair, i) =>
                            new CallMeasurement(
                                $"tool.invoke, {(isRemote ? "remote" : "local")}, free",
                                pair.Name,
                                latencies[i].Percentile(0.5),
                                (pair.CpuTime - before[i]).TotalMilliseconds / (Turns * CallsPerTurn)
                            )
                    )
                );

                async Task<List<Latencies>> MeasureInterleavedAsync(int turns)
                {
                    var latencies = pairs.Select(_ => new Latencies()).ToList();
                    for (var turn = 0; turn < turns * pairs.Count; turn++)
                    {
                        var pair = turn % pairs.Count;
                        for (var i = 0; i < CallsPerTurn; i++)
                        {
                            latencies[pair].Add(await pairs[pair].CallAsync(isRemote, cancellationToken));
                        }
                    }

                    return latencies;
                }
            }

            return measured;
        }
        finally
        {
            foreach (var pair in pairs)
            {
                await pair.DisposeAsync();
            }

            directory.Delete(recursive: true);
        }
    }

    /// <summary>The cost of one kind of call on one pair in one round, in milliseconds.</summary>
    /// <param name="Call">The name of the call.</param>
    /// <param name="Export">The pair's export configuration.</param>
    /// <param name="Median">The median latency observed by the agent.</param>
    /// <param name="CpuTime">The CPU time of both peers per call, including their background work.</param>
    private sealed record CallMeasurement(string Call, string Export, double Median, double CpuTime);
}
