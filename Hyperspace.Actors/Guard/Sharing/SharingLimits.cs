namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>Limits for the list of data that has left this peer.</summary>
internal static class SharingLimits
{
    /// <summary>The maximum number of entries of each kind. The oldest entries of that kind are deleted first, so one kind never evicts another.</summary>
    public const int MaxEntriesPerKind = 5_000;

    /// <summary>The maximum length of an entry's summary, in characters.</summary>
    public const int MaxSummaryLength = 240;

    /// <summary>The maximum number of RPC messages per method and peer that are logged individually in one batch. Further messages are only counted.</summary>
    public const int MaxCallsPerWrite = 32;

    /// <summary>The maximum number of records per topic or circle that are logged individually in one batch. Further records are only counted.</summary>
    public const int MaxRecordsPerWrite = 1_000;

    /// <summary>The maximum total size of the messages that wait to be summarized. Further messages are only counted.</summary>
    public const int MaxPendingBytes = 16 * 1024 * 1024;

    /// <summary>The maximum number of counters that wait to be written. Further traffic is counted without its recipient.</summary>
    public const int MaxPendingCounters = 4_096;

    /// <summary>The maximum time until a message with content is written to disk.</summary>
    public static readonly TimeSpan ContentWriteDelay = TimeSpan.FromSeconds(5);

    /// <summary>The maximum time until a counter is written to disk.</summary>
    public static readonly TimeSpan CounterWriteDelay = TimeSpan.FromMinutes(1);

    /// <summary>The maximum time until a counter of synchronization messages is written. Any other write includes it, so an idle disk stays idle.</summary>
    public static readonly TimeSpan RoutineWriteDelay = TimeSpan.FromDays(1);
}
