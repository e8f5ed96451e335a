namespace Hyperspace.Actors.Learning.Exchange;

/// <summary>The limits on publishing and receiving the public runs and lessons of task types.</summary>
internal static class RunExchangeLimits
{
    /// <summary>The maximum number of records of one envelope type that an index peer stores for a task type.</summary>
    public const int MaxRecordsPerKey = 256;

    /// <summary>The maximum size of the records that one read returns for a task type, in bytes. Runs and lessons each get half.</summary>
    public const int MaxPullBytes = 64 * 1024;

    /// <summary>The daily budget for reading task types, in bytes.</summary>
    public const int PullBytesPerDay = 5_000_000;

    /// <summary>The maximum number of record IDs that are remembered per task type, so that a read can skip the records that earlier reads returned.</summary>
    public const int MaxKnownIds = 256;

    /// <summary>The daily budget for publishing runs and lessons, in bytes.</summary>
    public const int PublishBytesPerDay = 3_000_000;

    /// <summary>
    /// The maximum number of runs in one published batch of a task type. The same limit applies separately to lessons. After a restart, one batch is
    /// published again.
    /// </summary>
    public const int MaxBatchRecords = 8;

    /// <summary>
    /// The maximum number of a task type's runs that are queued for publication. The same limit applies separately to lessons. Above the limit, the record
    /// with the lowest priority is dropped.
    /// </summary>
    public const int MaxPendingRecords = 32;

    /// <summary>
    /// The saturation threshold. This peer does not publish a run, vote or credit if the index already has equally good records from this many other
    /// authors.
    /// </summary>
    public const int SaturationAuthors = 8;

    /// <summary>
    /// The maximum size of the records returned by a saturation check, in bytes. The check reads other authors' records from the index before this peer
    /// publishes.
    /// </summary>
    public const int MaxProbeBytes = 16 * 1024;

    /// <summary>
    /// The minimum interval between saturation checks, which read other authors' records from the index before this peer publishes. Another author's record
    /// can be older by this much and still count as equally good.
    /// </summary>
    public static readonly TimeSpan SaturationInterval = TimeSpan.FromDays(1);

    /// <summary>
    /// The daily budget for the messages on one task type's topic, in bytes. Duplicates are not counted. The peer unsubscribes when the budget is
    /// exhausted.
    /// </summary>
    public const int TopicBytesPerDay = 250_000;

    /// <summary>The daily budget for the messages on the topics of all task types, in bytes. Duplicates are not counted.</summary>
    public const int AllTopicsBytesPerDay = 1_000_000;

    /// <summary>The idle time after which the peer unsubscribes from a task type's topic.</summary>
    public static readonly TimeSpan TopicIdleTimeout = TimeSpan.FromHours(6);
}
