namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>Options for deleting old records. Notes, lessons and account balances never expire.</summary>
public sealed record RetentionOptions
{
    /// <summary>
    /// The retention period of runs, trace payloads, idle sessions and threads, and ended tasks, or <see cref="TimeSpan.MaxValue"/> for no limit. The default
    /// is 30 days.
    /// </summary>
    public TimeSpan Traces { get; init; } = TimeSpan.FromDays(30);

    /// <summary>
    /// The time after which individual payments are compacted into totals, or <see cref="TimeSpan.MaxValue"/> for no limit, which is the default.
    /// </summary>
    public TimeSpan Ledger { get; init; } = TimeSpan.MaxValue;

    /// <summary>
    /// The limit on the total size of all stores, in bytes. Above the limit, the <see cref="Traces"/> retention period is shortened. Use
    /// <see cref="long.MaxValue"/> for no limit. The default is 10 GB.
    /// </summary>
    public long MaxDiskBytes { get; init; } = 10_000_000_000;
}
