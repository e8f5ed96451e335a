namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Checks whether a time is due, even if the system clock was set back.</summary>
internal static class DueTimes
{
    // Covers jitter and a time that was read shortly before the due time was set.
    private static readonly TimeSpan Margin = TimeSpan.FromMinutes(5);

    /// <summary>
    /// Returns whether a due time has been reached. Also returns true if the due time is more than the maximum delay away, which means that the clock has
    /// since been set back.
    /// </summary>
    public static bool HasReached(this DateTimeOffset now, DateTimeOffset dueAt, TimeSpan maxDelay) => now >= dueAt || dueAt - now - Margin > maxDelay;

    /// <summary>Returns the time on the monotonic clock, which is never adjusted. The value is comparable only with other results of this method.</summary>
    public static DateTimeOffset GetMonotonicNow(this TimeProvider time) => DateTimeOffset.MinValue + time.GetElapsedTime(0);
}
