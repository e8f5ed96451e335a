namespace Hyperspace.Benchmarks.Simulation;

/// <summary>A churn model in which peers leave at random times (a Poisson process) and rejoin later with the same identity and no other state.</summary>
/// <param name="PerMinute">The fraction of peers that leave per minute.</param>
internal sealed record ChurnModel(double PerMinute)
{
    /// <summary>The mean time that a peer stays offline. The time is exponentially distributed.</summary>
    public TimeSpan MeanAbsence { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>Returns the milliseconds until the next of <paramref name="population"/> peers leaves.</summary>
    public long SampleNextDeparture(int population, Random random) =>
        PerMinute <= 0 || population == 0 ? long.MaxValue / 2 : Exponential(60_000 / (PerMinute * population), random);

    /// <summary>Returns the milliseconds until a peer that left rejoins.</summary>
    public long SampleAbsence(Random random) => Exponential(MeanAbsence.TotalMilliseconds, random);

    private static long Exponential(double mean, Random random) => (long)Math.Ceiling(-mean * Math.Log(1 - random.NextDouble()));
}
