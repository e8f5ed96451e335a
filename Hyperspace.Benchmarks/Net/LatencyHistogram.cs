namespace Hyperspace.Benchmarks.Net;

/// <summary>
/// A latency histogram that estimates percentiles for any number of samples in constant memory. Each bucket is 1% wider than the previous one. This type is not
/// thread-safe.
/// </summary>
internal sealed class LatencyHistogram
{
    // From 1 µs to over 1,000 s.
    private const int Buckets = 2100;
    private static readonly double LogWidth = Math.Log(1.01);
    private readonly long[] _counts = new long[Buckets];
    private long _total;

    /// <summary>The maximum recorded latency, in milliseconds.</summary>
    public double MaxMilliseconds { get; private set; }

    public void Add(double milliseconds)
    {
        MaxMilliseconds = Math.Max(MaxMilliseconds, milliseconds);
        var bucket = (int)Math.Round(Math.Log(Math.Max(milliseconds * 1000, 1)) / LogWidth);
        _counts[Math.Min(bucket, Buckets - 1)]++;
        _total++;
    }

    /// <summary>Returns the latency, in milliseconds, at the given quantile. The result is accurate to 1%. Returns null if there are no samples.</summary>
    public double? Percentile(double quantile)
    {
        var before = (long)(_total * quantile);
        for (var i = 0; _total > 0; i++)
        {
            before -= _counts[i];
            if (before < 0)
            {
                return Math.Exp(i * LogWidth) / 1000;
            }
        }

        return null;
    }
}
