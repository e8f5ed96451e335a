namespace Hyperspace.Actors.Learning.Sharing;

/// <summary>The limits on receiving the public runs and lessons of task types.</summary>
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

    /// <summary>
    /// The daily budget for the messages on one task type's topic, in bytes. Duplicates are not counted. The peer unsubscribes when the budget is
    /// exhausted.
    /// </summary>
    public const int TopicBytesPerDay = 250_000;

    /// <summary>The daily budget for the messages on the topics of all task types, in bytes. Duplicates are not counted.</summary>
    public const int AllTopicsBytesPerDay = 1_000_000;

    /// <summary>The idle time after which the peer unsubscribes from a task type's topic.</summary>
    public static readonly TimeSpan TopicIdleTimeout = TimeSpan.FromHours(6);

    /// <summary>The maximum time that a context waits for the first read of its task type.</summary>
    public static readonly TimeSpan CatchUpTimeout = TimeSpan.FromSeconds(4);
}
