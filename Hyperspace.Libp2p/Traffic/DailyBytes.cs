namespace Hyperspace.Libp2p.Traffic;

/// <summary>A number of bytes that returns to zero on each UTC day. The caller supplies the time. This type is thread-safe.</summary>
public sealed class DailyBytes
{
    private readonly Lock _gate = new();
    private DateTime _day;
    private long _bytes;

    /// <summary>Raised when the number passes a multiple of <see cref="TrafficLimits.DailyBytesStep"/>. Handlers must not block.</summary>
    public event Action? Grown;

    /// <summary>Returns the bytes of the current day.</summary>
    public long Get(DateTimeOffset now)
    {
        lock (_gate)
        {
            return now.UtcDateTime.Date == _day ? _bytes : 0;
        }
    }

    /// <summary>Adds bytes up to a limit, and returns whether all of them fit. If not, the limit stays reached for the rest of the day.</summary>
    public bool Spend(long bytes, long limit, DateTimeOffset now)
    {
        long before;
        long added;
        lock (_gate)
        {
            before = Get(now);
            added = Math.Clamp(limit - before, 0, bytes);
            _day = now.UtcDateTime.Date;
            _bytes = before + added;
        }

        if ((before + added) / TrafficLimits.DailyBytesStep > before / TrafficLimits.DailyBytesStep)
        {
            Grown?.Invoke();
        }

        return added == bytes;
    }
}
