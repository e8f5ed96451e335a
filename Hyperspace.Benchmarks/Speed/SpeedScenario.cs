using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>Compares Hyperspace with single-purpose software, alternating between them in one run.</summary>
internal static class SpeedScenario
{
    private static readonly (string Name, Func<Action<string>, CancellationToken, Task<IReadOnlyList<Figure>>> RunAsync)[] Parts =
    [
        ("proxy", (_, cancellationToken) => ProxyFigures.MeasureAsync(cancellationToken)),
        ("nats", (_, cancellationToken) => NatsFigures.MeasureAsync(cancellationToken)),
        ("gossip", (_, cancellationToken) => BareGossipFigures.MeasureAsync(cancellationToken)),
        ("stream", (_, cancellationToken) => StreamFigures.MeasureAsync(cancellationToken)),
        ("growth-peers", GrowthFigures.MeasureByPeersAsync),
        ("growth-tools", GrowthFigures.MeasureByToolsAsync),
        ("growth-pay", GrowthFigures.MeasureSalesAsync),
        ("growth-stream", GrowthFigures.MeasureStreamAsync),
        ("growth-session", (_, cancellationToken) => GrowthFigures.MeasureSessionAsync(cancellationToken)),
    ];

    /// <summary>The names of the parts, in execution order.</summary>
    public static IEnumerable<string> PartNames => Parts.Select(p => p.Name);

    /// <param name="only">The parts to run, or an empty collection for all parts.</param>
    /// <param name="progress">Receives progress messages.</param>
    /// <param name="cancellationToken">Cancels the benchmark and stops all of its processes.</param>
    public static async Task<FigureReport> RunAsync(IReadOnlyCollection<string> only, Action<string> progress, CancellationToken cancellationToken)
    {
        var figures = new List<Figure>();
        foreach (var (name, runAsync) in Parts.Where(p => only.Count == 0 || only.Contains(p.Name)))
        {
            progress(name);
            figures.AddRange(await runAsync(progress, cancellationToken));
        }

        return new FigureReport(figures);
    }
}
