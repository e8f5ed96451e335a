namespace Hyperspace.Actors.Runtime.Retention;

/// <summary>The limits on deleting old records.</summary>
public static class RetentionLimits
{
    /// <summary>The maximum number of persistence ids per journal that one sweep handles.</summary>
    public const int MaxEntitiesPerSweep = 100_000;

    /// <summary>The share of the disk limit for the payments journal. Above it, the oldest payments are compacted into totals early.</summary>
    public const double MaxPaymentsShare = 0.1;

    /// <summary>The interval between sweeps.</summary>
    public static readonly TimeSpan SweepInterval = TimeSpan.FromHours(1);

    /// <summary>
    /// The minimum retention period, which applies even when the disk limit is exceeded. A retry with an idempotency key is safe for at least this long.
    /// </summary>
    public static readonly TimeSpan MinPeriod = TimeSpan.FromDays(1);

    /// <summary>The maximum finite retention period.</summary>
    public static readonly TimeSpan MaxPeriod = TimeSpan.FromDays(3650);

    /// <summary>The maximum downtime that counts toward the age of records. A longer gap cannot be distinguished from a wrong clock.</summary>
    public static readonly TimeSpan MaxDowntime = TimeSpan.FromDays(7);
}
