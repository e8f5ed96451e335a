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

    /// <summary>The maximum number of a task type's records that a read excludes because an earlier read returned them.</summary>
    public const int MaxKnownIds = 256;

    /// <summary>The daily budget for publishing runs and lessons, in bytes.</summary>
    public const int PublishBytesPerDay = 3_000_000;

    /// <summary>The maximum number of runs, and of lessons, in one publication of a task type. A restart publishes one such batch again.</summary>
    public const int MaxBatchRecords = 8;

    /// <summary>The maximum number of a task type's runs, and of its lessons, that wait for publication. The lowest priority is dropped.</summary>
    public const int MaxPendingRecords = 32;

    /// <summary>The number of other authors with equally good records at which this peer no longer publishes a run, a vote or a credit.</summary>
    public const int SaturationAuthors = 8;

    /// <summary>The maximum size of the records that the read before a publication returns, in bytes.</summary>
    public const int MaxProbeBytes = 16 * 1024;

    /// <summary>The time after which a task type is read again before a publication. A record this much older still counts as equally good.</summary>
    public static readonly TimeSpan SaturationInterval = TimeSpan.FromDays(1);

    /// <summary>The daily budget for the messages of one task type's topic, in bytes, without duplicates. The peer leaves the topic when it is spent.</summary>
    public const int TopicBytesPerDay = 250_000;

    /// <summary>The daily budget for the messages of all task types' topics, in bytes, without duplicates.</summary>
    public const int AllTopicsBytesPerDay = 1_000_000;

    /// <summary>The time without use after which the peer leaves a task type's topic.</summary>
    public static readonly TimeSpan TopicIdleTimeout = TimeSpan.FromHours(6);
}
