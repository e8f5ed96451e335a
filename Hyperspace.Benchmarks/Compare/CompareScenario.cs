using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Compare;

/// <summary>Measures two builds alternately, so that background load on the machine affects both equally.</summary>
internal static class CompareScenario
{
    /// <summary>Measures both builds and returns the median of each figure.</summary>
    /// <param name="baseline">The program of the baseline build.</param>
    /// <param name="program">The program to compare with the baseline, or null for the current build.</param>
    /// <param name="parts">A subset of <see cref="LoopScenario.PartNames"/>, or an empty collection for all parts.</param>
    /// <param name="rounds">The number of times to measure each build.</param>
    /// <param name="duration">The duration of each throughput measurement.</param>
    /// <param name="progress">Receives progress messages.</param>
    /// <param name="cancellationToken">Cancels the benchmark.</param>
    public static async Task<FigureReport> RunAsync(
        string baseline,
        string? program,
        IReadOnlyCollection<string> parts,
        int rounds,
        TimeSpan duration,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        var (ours, theirs) = (new List<IReadOnlyList<Figure>>(), new List<IReadOnlyList<Figure>>());
        var all = parts.Count == 0 ? LoopScenario.PartNames : parts;
        var alternatingParts = all.Where(part => part is not (LoopScenario.ToolCalls or LoopScenario.Gossip or LoopScenario.Idle)).ToList();
        for (var round = 0; round < rounds && alternatingParts.Count > 0; round++)
        {
            // Alternate the order, because the second build runs with warm disk caches and sometimes a throttled CPU.
            foreach (var isBaseline in round % 2 == 0 ? new[] { true, false } : [false, true])
            {
                var name = isBaseline ? "baseline" : "this build";
                (isBaseline ? theirs : ours).Add(
                    await LoopScenario.MeasureAsync(
                        isBaseline ? baseline : program,
                        alternatingParts,
                        duration,
                        what => progress($"round {round + 1} of {rounds}, {name}: {what}"),
                        cancellationToken
                    )
                );
            }
        }

        var figures = Compare(ours, theirs);
        if (all.Contains(LoopScenario.ToolCalls))
        {
            progress($"{rounds} rounds, both builds: {LoopScenario.ToolCalls}");
            var calls = await CallFigures.MeasureAsync([program, baseline], rounds, duration, cancellationToken);
            figures = figures.Concat(Compare([calls[0]], [calls[1]]));
        }

        if (all.Contains(LoopScenario.Gossip))
        {
            var gossip = new List<IReadOnlyList<IReadOnlyList<Figure>>>();
            for (var round = 0; round < rounds; round++)
            {
                progress($"round {round + 1} of {rounds}, both builds: {LoopScenario.Gossip}");
                gossip.Add(await MeasureGossipAsync([program, baseline], cancellationToken));
            }

            figures = figures.Concat(Compare([.. gossip.Select(round => round[0])], [.. gossip.Select(round => round[1])]));
        }

        if (all.Contains(LoopScenario.Idle))
        {
            progress($"single round, both builds: {LoopScenario.Idle}");
            var idle = await Task.WhenAll(IdleFigures.MeasureAsync(program, cancellationToken), IdleFigures.MeasureAsync(baseline, cancellationToken));
            figures = figures.Concat(Compare([idle[0]], [idle[1]]));
        }

        return new FigureReport([.. figures]);
    }

    /// <summary>Measures gossip with both builds running concurrently, alternating between them after every message.</summary>
    private static async Task<IReadOnlyList<IReadOnlyList<Figure>>> MeasureGossipAsync(IReadOnlyList<string?> programs, CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-");
        var (peers, pairs) = (new List<ChildPeer>(), new List<GossipFigures.GossipPair>());
        try
        {
            foreach (var (build, program) in programs.Index())
            {
                async Task<ChildPeer> StartAsync(string name, string? bootstrap)
                {
                    var options = new ChildPeerOptions(name, Path.Combine(directory.FullName, $"{name}-{build}"), bootstrap) { Program = program };
                    peers.Add(await ChildPeer.StartAsync(options, cancellationToken));
                    return peers[^1];
                }

                var publisher = await StartAsync("publisher", null);
                pairs.Add(await GossipFigures.SubscribeAsync(publisher, await StartAsync("subscriber", publisher.Listen), cancellationToken));
            }

            return await GossipFigures.MeasureAsync(pairs, cancellationToken);
        }
        finally
        {
            pairs.ForEach(pair => pair.Dispose());
            await Task.WhenAll(peers.Select(peer => peer.DisposeAsync().AsTask()));
            directory.Delete(recursive: true);
        }
    }

    private static IEnumerable<Figure> Compare(List<IReadOnlyList<Figure>> ours, List<IReadOnlyList<Figure>> theirs) =>
        ours.Count == 0
            ? []
            : ours[0]
                .DistinctBy(figure => figure.Name)
                .Select(figure => figure with { Value = GetMedian(ours, figure.Name), Peer = GetMedian(theirs, figure.Name), PeerName = "baseline" });

    private static double GetMedian(IEnumerable<IReadOnlyList<Figure>> rounds, string name)
    {
        var sorted = rounds.SelectMany(figures => figures).Where(figure => figure.Name == name).Select(figure => figure.Value).Order().ToList();
        return (sorted[(sorted.Count - 1) / 2] + sorted[sorted.Count / 2]) / 2;
    }
}
