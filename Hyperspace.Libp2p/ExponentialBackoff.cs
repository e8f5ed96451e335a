namespace Hyperspace.Libp2p;

/// <summary>Computes delays that double with each attempt. The results never overflow.</summary>
public static class ExponentialBackoff
{
    /// <summary>Returns the delay of an attempt.</summary>
    /// <param name="initial">The delay of attempt 0.</param>
    /// <param name="attempt">The number of doublings. A negative number counts as 0.</param>
    /// <param name="max">The maximum delay, or null for <see cref="TimeSpan.MaxValue"/>.</param>
    public static TimeSpan GetDelay(TimeSpan initial, int attempt, TimeSpan? max = null)
    {
        var limit = max ?? TimeSpan.MaxValue;
        var ticks = Math.ScaleB(initial.Ticks, Math.Max(attempt, 0));
        return ticks < limit.Ticks ? TimeSpan.FromTicks((long)ticks) : limit;
    }

    /// <summary>Returns twice a delay, for a caller that keeps the delay instead of counting attempts.</summary>
    /// <param name="previous">The previous delay, or zero if there was none.</param>
    /// <param name="max">The maximum delay.</param>
    /// <param name="initial">The delay that follows zero.</param>
    public static TimeSpan GetNext(TimeSpan previous, TimeSpan max, TimeSpan initial = default) =>
        previous == TimeSpan.Zero ? GetDelay(initial, 0, max) : GetDelay(previous, 1, max);
}
