using Hyperspace.Actors.Network.Indexing;

namespace Hyperspace.Actors.Network.Replication;

/// <summary>The limits that apply to exchanging every kind of public record.</summary>
internal static class ExchangeLimits
{
    /// <summary>The bytes charged for each index read or publication. Each such request opens about ten connections.</summary>
    public const int RequestBytes = 40_000;

    /// <summary>The bytes charged for each index read or publication in a small network, where the index peers are already connected.</summary>
    public const int SmallNetworkRequestBytes = 2_000;

    /// <summary>The number of connections below which the network counts as small.</summary>
    public const int SmallNetworkPeers = 16;

    /// <summary>The number of times that a published record's size is charged: once for each index peer that stores it.</summary>
    public const int PublishedCopies = IndexLimits.Replicas;

    /// <summary>The number of times that a fetched record's size is charged: once for each index peer that a read asks.</summary>
    public const int FetchedCopies = IndexLimits.Quorum + 1;

    /// <summary>The number of times that a subject can be published before the backoff starts.</summary>
    public const int UndelayedPublications = 4;

    /// <summary>The initial backoff for a repeated publication or a failed read. The backoff doubles each time, up to the refresh interval.</summary>
    public static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(1);

    /// <summary>The maximum number of subjects of one kind whose last read, or last publication, is remembered.</summary>
    public const int MaxSubjects = 1_024;

    /// <summary>The daily budget for publishing the records of one kind, in bytes.</summary>
    public const int PublishBytesPerDay = 3_000_000;

    /// <summary>The maximum number of records in one publication, for each of the subject's keys.</summary>
    public const int MaxBatchRecords = 8;

    /// <summary>The maximum number of runs, or of votes and credits, that wait for publication under one key. The worst is skipped.</summary>
    public const int MaxPendingRecords = 32;

    /// <summary>The number of other authors with equally good records at which this peer does not write a run, vote or credit to the index.</summary>
    public const int SaturationAuthors = 8;

    /// <summary>The maximum size of the records that a saturation check reads, in bytes.</summary>
    public const int MaxProbeBytes = 16 * 1024;

    /// <summary>The minimum interval between saturation checks. Another author's record can be older by this much and still count as equally good.</summary>
    public static readonly TimeSpan SaturationInterval = TimeSpan.FromDays(1);

    /// <summary>The number of this peer's latest public records of each envelope type that are published again after a restart.</summary>
    public const int MaxRepublishedRecords = 256;

    /// <summary>
    /// The number of subjects of one kind that are published immediately after a restart. Older subjects follow, one in each refresh interval.
    /// </summary>
    public const int RepublishedSubjects = 16;

    /// <summary>The maximum number of concurrent background reads of one kind. A burst of searches would otherwise overload the index peers.</summary>
    public const int MaxBackgroundReads = 2;

    /// <summary>The maximum number of concurrent reads of one kind that requests wait for.</summary>
    public const int MaxRequestedReads = 16;

    /// <summary>The maximum number of subjects in one read.</summary>
    public const int MaxSubjectsPerRead = 8;

    /// <summary>The maximum number of unrequested records of one kind that wait for their subscribers. Further records are left to the next read.</summary>
    public const int MaxQueuedRecords = 1_024;

    /// <summary>The maximum number of authors whose gossiped records of one kind are accepted in a minute.</summary>
    public const int MaxGossipAuthors = 4_096;

    /// <summary>The age, measured from signing, at which index peers drop sums, runs and lessons.</summary>
    public static readonly TimeSpan MaxRecordAge = TimeSpan.FromDays(30);
}
