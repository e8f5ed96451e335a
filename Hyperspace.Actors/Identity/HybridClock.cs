namespace Hyperspace.Actors.Identity;

/// <summary>A hybrid logical timestamp: Unix milliseconds and a counter that orders events within the same millisecond.</summary>
public readonly record struct HybridTime(ulong WallMs, uint Counter) : IComparable<HybridTime>
{
    /// <summary>
    /// Returns the next timestamp for the wall clock time <paramref name="wallMs"/>. The result is always greater than this timestamp, even if the wall clock
    /// moved backward.
    /// </summary>
    public HybridTime Next(ulong wallMs) => wallMs > WallMs ? new HybridTime(wallMs, 0) : new HybridTime(WallMs, Counter + 1);

    /// <inheritdoc/>
    public int CompareTo(HybridTime other) => (WallMs, Counter).CompareTo((other.WallMs, other.Counter));
}

/// <summary>A hybrid logical clock that generates strictly increasing timestamps. This type is thread-safe.</summary>
/// <param name="time">The wall clock.</param>
/// <param name="after">A lower bound. Every generated timestamp is greater than this value, even if the wall clock is behind it.</param>
public sealed class HybridClock(TimeProvider time, HybridTime after = default)
{
    private readonly Lock _gate = new();
    private HybridTime _last = after;

    /// <summary>Returns a timestamp that is greater than all previous timestamps.</summary>
    public HybridTime Next()
    {
        lock (_gate)
        {
            return _last = _last.Next((ulong)time.GetUtcNow().ToUnixTimeMilliseconds());
        }
    }
}
