namespace Hyperspace.Benchmarks.Learn;

/// <summary>The settings that determine the size of the learning experiments.</summary>
/// <param name="Data">The queries and tools.</param>
/// <param name="Seeds">The number of repetitions. Each uses a different data split and different random choices.</param>
/// <param name="Peers">The number of peers in the network.</param>
/// <param name="Runs">The number of runs per peer.</param>
/// <param name="Recorded">The number of runs per peer to record as trajectories. The rest are reported only to the matrix.</param>
/// <param name="EvaluatedQueries">The number of held-out queries that each peer is evaluated on.</param>
/// <param name="Simulated">The number of peers in the simulated network.</param>
/// <param name="Attacks">A subset of <see cref="PoisonPart.AttackNames"/>, or an empty collection for all attacks.</param>
internal sealed record LearnSettings(
    ToolQueries Data,
    int Seeds,
    int Peers,
    int Runs,
    int Recorded,
    int EvaluatedQueries,
    int Simulated,
    IReadOnlyCollection<string> Attacks
)
{
    private static readonly int[] DefaultCheckpoints = [0, 16, 32, 64, 120, 240, 480, 960];

    /// <summary>The maximum number of tools that an agent tries for one query in the parts with full peers.</summary>
    public int Tries { get; init; } = 1;

    /// <summary>The run counts per peer at which accuracy is evaluated.</summary>
    public IReadOnlyList<int> Checkpoints => [.. DefaultCheckpoints.Where(r => r < Runs).Append(Runs)];

    /// <summary>Runs a function for each seed, with one seed per CPU in parallel, and returns the results in seed order.</summary>
    public IReadOnlyList<T> RunForEachSeed<T>(Func<int, T> run) =>
        [
            .. Enumerable
                .Range(1, Seeds)
                .AsParallel()
                .AsOrdered()
                .WithMergeOptions(ParallelMergeOptions.FullyBuffered)
                .WithExecutionMode(ParallelExecutionMode.ForceParallelism)
                .Select(run),
        ];
}
