namespace Hyperspace.Benchmarks.Simulation;

/// <summary>
/// A model of the network between two peers. One-way latency is log-normal. Each pair of peers has its own median, drawn around <see cref="MedianLatency"/>,
/// and each packet adds jitter. Bandwidth and processing time are not modeled.
/// </summary>
internal sealed record NetworkModel
{
    /// <summary>The median one-way latency across all pairs, in milliseconds.</summary>
    public double MedianLatency { get; init; } = 50;

    /// <summary>The standard deviation of the log latency across pairs. At 0.5, 1% of pairs are above 160 ms and 1% are below 16 ms.</summary>
    public double Spread { get; init; } = 0.5;

    /// <summary>The standard deviation of the log latency across one pair's packets.</summary>
    public double Jitter { get; init; } = 0.1;

    /// <summary>
    /// The fraction of RPCs that are lost. Unlike TCP, the model does not retransmit them, as if the sender's queue overflowed or the stream broke.
    /// </summary>
    public double Loss { get; init; }

    /// <summary>Returns the median one-way latency between two peers, in milliseconds. The value is symmetric and deterministic for a given seed.</summary>
    public double GetMedianLatency(int a, int b, int seed)
    {
        var hash = Mix(((ulong)(uint)Math.Min(a, b) << 32 | (uint)Math.Max(a, b)) + Mix((ulong)(uint)seed + 0x9E3779B97F4A7C15));
        return MedianLatency * Math.Exp(Spread * Normal(Unit(hash), Unit(Mix(hash + 0x9E3779B97F4A7C15))));
    }

    /// <summary>Returns the delay of one packet on a link with the given median latency, in milliseconds. The minimum is 1.</summary>
    public long SampleDelay(double median, Random random) =>
        Math.Max(1, (long)Math.Round(median * Math.Exp(Jitter * Normal(1 - random.NextDouble(), random.NextDouble()))));

    /// <summary>Returns whether the next RPC is lost.</summary>
    public bool ShouldDrop(Random random) => Loss > 0 && random.NextDouble() < Loss;

    // The Box-Muller transform.
    private static double Normal(double u, double v) => Math.Sqrt(-2 * Math.Log(u)) * Math.Cos(2 * Math.PI * v);

    private static double Unit(ulong hash) => ((hash >> 11) + 1) * (1.0 / ((1UL << 53) + 1.0));

    // The SplitMix64 finalizer.
    private static ulong Mix(ulong z)
    {
        z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
        z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
        return z ^ (z >> 31);
    }
}
