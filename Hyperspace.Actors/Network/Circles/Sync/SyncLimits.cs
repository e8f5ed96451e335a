namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>The limits of exchanging records with the members of a circle.</summary>
internal static class SyncLimits
{
    /// <summary>The size at which a message takes no further records, in bytes.</summary>
    public const int MaxBatchBytes = 512 * 1024;

    /// <summary>The same size for a member that is reached through a public relay, in bytes.</summary>
    public const int MaxRelayedBatchBytes = 64 * 1024;

    /// <summary>The size at which a message of a comparison takes no further ranges, in bytes.</summary>
    public const int MaxRangesBytes = 64 * 1024;

    /// <summary>The maximum number of records in a member's queue. Beyond it, the queue is emptied, and the member fetches the records with one sync.</summary>
    public const int MaxQueuedRecords = 4_096;

    /// <summary>The time for which writes wait for a member's confirmation. No write waits for that member again until the pending call has ended.</summary>
    public static readonly TimeSpan ConfirmationTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The time without progress after which a call fails. It is long, because the calls to all members share one uplink.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The maximum duration of one call.</summary>
    public static readonly TimeSpan MaxCallDuration = TimeSpan.FromMinutes(2);

    /// <summary>The time after which a sync lets the circle's waiting syncs take their turns.</summary>
    public static readonly TimeSpan TurnDuration = TimeSpan.FromSeconds(20);

    /// <summary>The maximum duration of one sync. The next sync fetches the remaining records.</summary>
    public static readonly TimeSpan MaxSyncDuration = TimeSpan.FromMinutes(30);

    /// <summary>The number of records by which the middle of a member's set can trail this peer's before the member counts as catching up.</summary>
    public const int MaxLead = 256;

    /// <summary>The time without progress after which a member no longer counts as catching up.</summary>
    public static readonly TimeSpan CatchUpTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The maximum number of records that one request asks for.</summary>
    public const int MaxIdsPerRequest = 1_024;

    /// <summary>The number of replaced, evicted and rejected records that a peer remembers for each circle, so that it does not fetch them again.</summary>
    public const int MinSkippedIds = 65_536;
}
