namespace Hyperspace.Libp2p;

/// <summary>A token bucket that limits how many traces can start in this process. This type is thread-safe.</summary>
/// <param name="time">The time provider.</param>
public sealed class TraceRateLimiter(TimeProvider time)
{
    /// <summary>The maximum number of traces in a burst.</summary>
    public const int Burst = 600;

    /// <summary>
    /// The number of tokens added per <see cref="Interval"/>. This allows 30 new traces per minute, which is half of the 60 calls per minute that a remote peer
    /// traces for one caller. The other half remains available for traces that agents start themselves.
    /// </summary>
    public const int PerInterval = 10;

    /// <summary>
    /// The interval at which a batch of tokens is added. Batching helps traces to start at the beginning of a call. A token that was added alone would just as
    /// likely be taken in the middle of a call.
    /// </summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(20);

    private readonly Lock _gate = new();
    private readonly long _started = time.GetTimestamp();
    private long _intervals;
    private long _tokens = Burst;

    /// <summary>Whether a trace can start now.</summary>
    public bool HasTokens => Volatile.Read(ref _tokens) > 0 || Intervals > Volatile.Read(ref _intervals);

    private long Intervals => time.GetElapsedTime(_started).Ticks / Interval.Ticks;

    /// <summary>Takes one token. Returns false if none is available.</summary>
    public bool TryTake()
    {
        lock (_gate)
        {
            var intervals = Intervals;
            var tokens = Math.Min(Burst, _tokens + ((intervals - _intervals) * PerInterval));
            (_intervals, _tokens) = (intervals, Math.Max(0, tokens - 1));
            return tokens > 0;
        }
    }
}
