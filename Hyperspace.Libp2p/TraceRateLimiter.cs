namespace Hyperspace.Libp2p;

/// <summary>A token bucket that limits how many traces can start in this process. This type is thread-safe.</summary>
/// <param name="time">The time provider.</param>
public sealed class TraceRateLimiter(TimeProvider time)
{
    /// <summary>The maximum number of traces in a burst.</summary>
    public const int Burst = 600;

    /// <summary>
    /// The number of tokens added to the token bucket per <see cref="Interval"/>. This allows 30 new traces per minute. A remote peer traces at most 60 calls
    /// per minute from one caller, so this rate uses half of that limit. The other half remains available for traces that agents start themselves.
    /// </summary>
    public const int PerInterval = 10;

    /// <summary>
    /// How often the rate limiter receives a batch of tokens, each of which allows one new trace. Batching helps traces to start at the beginning of a call. If
    /// tokens arrived singly, a trace would just as likely start in the middle of a call.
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
            _intervals = intervals;
            _tokens = Math.Max(0, tokens - 1);
            return tokens > 0;
        }
    }
}
