namespace Hyperspace.Benchmarks.Inference;

/// <summary>A load on the backend.</summary>
/// <param name="Part">The name for <c>--only</c>.</param>
/// <param name="Name">The name in the report.</param>
/// <param name="Streams">The number of concurrent clients.</param>
/// <param name="Requests">The number of sequential requests of each client.</param>
/// <param name="Tokens">The tokens of each response.</param>
/// <param name="IntervalMs">The time between two tokens, or 0 for no pause.</param>
internal sealed record InferenceLoad(string Part, string Name, int Streams, int Requests, int Tokens, int IntervalMs);

/// <summary>The result of one load on one route. The array has one value per process of the route.</summary>
internal sealed record LoadResult(double FirstTokenMs, double TokensPerSecond, double[] CpuMicrosecondsPerToken, double DiskBytesPerToken)
{
    /// <summary>Returns the median of each value over several rounds.</summary>
    public static LoadResult GetMedians(IReadOnlyList<LoadResult> rounds) =>
        new(
            Median(rounds.Select(r => r.FirstTokenMs)),
            Median(rounds.Select(r => r.TokensPerSecond)),
            [.. rounds[0].CpuMicrosecondsPerToken.Select((_, i) => Median(rounds.Select(r => r.CpuMicrosecondsPerToken[i])))],
            Median(rounds.Select(r => r.DiskBytesPerToken))
        );

    public static double Median(IEnumerable<double> values)
    {
        var sorted = values.Order().ToList();
        return sorted[sorted.Count / 2];
    }
}
