namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>A token bucket that starts full and refills in one day. A cost that is known only afterwards may overdraw it. Not thread-safe.</summary>
internal sealed class DailyAllowance(int perDay)
{
    private DateTimeOffset _fullAt = DateTimeOffset.MinValue;

    /// <summary>Returns whether the allowance covers an amount.</summary>
    public bool Covers(int amount, DateTimeOffset now) => GetFullTime(amount, now) <= now + TimeSpan.FromDays(1);

    /// <summary>Deducts an amount.</summary>
    public void Spend(int amount, DateTimeOffset now) => _fullAt = GetFullTime(amount, now);

    private DateTimeOffset GetFullTime(int amount, DateTimeOffset now) =>
        (_fullAt > now ? _fullAt : now) + TimeSpan.FromTicks(TimeSpan.TicksPerDay / perDay * amount);
}
