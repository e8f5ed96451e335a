namespace Hyperspace.Actors.Runtime.Identity;

/// <summary>A hybrid logical timestamp: Unix milliseconds and a counter that orders events within the same millisecond.</summary>
public readonly record struct HybridTime(ulong WallMs, uint Counter) : IComparable<HybridTime>
{
    /// <summary>The value of <see cref="SignedEnvelope.MaxClockSkew"/> in milliseconds.</summary>
    public static ulong MaxSkewMs => (ulong)SignedEnvelope.MaxClockSkew.TotalMilliseconds;

    /// <summary>Returns whether this timestamp is so far in the future that other peers would reject a record that carries it.</summary>
    public bool IsInFuture(DateTimeOffset now) => WallMs > (ulong)now.ToUnixTimeMilliseconds() + MaxSkewMs;

    /// <summary>
    /// Returns the next timestamp for the wall clock time <paramref name="wallMs"/>. The result is always greater than this timestamp, even if the wall clock
    /// moved backward.
    /// </summary>
    public HybridTime Next(ulong wallMs) => wallMs > WallMs ? new HybridTime(wallMs, 0) : new HybridTime(WallMs, Counter + 1);

    /// <inheritdoc/>
    public int CompareTo(HybridTime other) => (WallMs, Counter).CompareTo((other.WallMs, other.Counter));
}

/// <summary>
/// A hybrid logical clock that generates strictly increasing timestamps. As an exception, the clock resets to the wall clock if that is set back by more
/// than <see cref="SignedEnvelope.MaxClockSkew"/>. Other peers would otherwise reject its timestamps as too far in the future. This type is thread-safe.
/// </summary>
/// <param name="time">The wall clock.</param>
/// <param name="after">A lower bound. Timestamps are greater than this value, even if the wall clock is slightly behind it.</param>
public sealed class HybridClock(TimeProvider time, HybridTime after = default)
{
    private readonly Lock _gate = new();
    private HybridTime _last = after;

    /// <summary>Makes later timestamps exceed one that this peer signed before it restarted. The wall clock may have been set back since.</summary>
    public void Observe(HybridTime signed)
    {
        lock (_gate)
        {
            if (signed.CompareTo(_last) > 0 && !signed.IsInFuture(time.GetUtcNow()))
            {
                _last = signed;
            }
        }
    }

    /// <summary>Returns the next timestamp.</summary>
    public HybridTime Next()
    {
        lock (_gate)
        {
            var now = time.GetUtcNow();
            var previous = _last.IsInFuture(now) ? default : _last;
            _last = previous.Next((ulong)now.ToUnixTimeMilliseconds());
            return _last;
        }
    }
}
