namespace Hyperspace.Actors.Common;

/// <summary>Compares due times with a wall clock that can be set back.</summary>
internal static class DueTimes
{
    // Covers jitter and a time that was read shortly before the due time was set.
    private static readonly TimeSpan Margin = TimeSpan.FromMinutes(5);

    /// <summary>
    /// Returns whether a due time has been reached. A due time that is further away than the longest delay also counts, because the clock was ahead when it
    /// was set.
    /// </summary>
    public static bool HasReached(this DateTimeOffset now, DateTimeOffset dueAt, TimeSpan maxDelay) => now >= dueAt || dueAt - now - Margin > maxDelay;

    /// <summary>Returns a time on the monotonic clock, which is never set. It is comparable only with other results of this method.</summary>
    public static DateTimeOffset GetMonotonicNow(this TimeProvider time) => DateTimeOffset.MinValue + time.GetElapsedTime(0);
}
