using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Libp2p;

/// <summary>Compares Hyperspace's libp2p with js-libp2p 3 in one run on one machine.</summary>
internal static class Libp2pScenario
{
    private const int JsMajorVersion = 3;

    private static readonly (
        string Name,
        Func<Libp2pImplementation, Libp2pImplementation, CancellationToken, Task<IReadOnlyList<Comparison>>> RunAsync
    )[] Parts =
    [
        ("pair", PairScenario.RunAsync),
        ("gossip", GossipScenario.RunPairAsync),
        ("mesh", GossipScenario.RunMeshAsync),
        ("dht", DhtScenario.RunAsync),
        ("memory", IdleMemoryScenario.RunAsync),
    ];

    /// <summary>The names of the parts, in execution order.</summary>
    public static IEnumerable<string> PartNames => Parts.Select(p => p.Name);

    /// <param name="only">The parts to run, or an empty collection for all parts.</param>
    /// <param name="progress">Receives progress messages.</param>
    /// <param name="cancellationToken">Cancels the benchmark and stops all of its processes.</param>
    /// <exception cref="InvalidOperationException">js-libp2p cannot be installed on this machine.</exception>
    public static async Task<ComparisonReport> RunAsync(IReadOnlyCollection<string> only, Action<string> progress, CancellationToken cancellationToken)
    {
        if (await NpmFolder.InstallAsync($"libp2p-{JsMajorVersion}") is { } missing)
        {
            throw new InvalidOperationException(missing);
        }

        var figures = new List<Comparison>();
        foreach (var (name, runAsync) in Parts.Where(p => only.Count == 0 || only.Contains(p.Name)))
        {
            progress(name);
            figures.AddRange(await runAsync(Libp2pImplementation.Hyperspace, Libp2pImplementation.Js(JsMajorVersion), cancellationToken));
        }

        return new ComparisonReport(figures);
    }
}
