using Hyperspace.Actors.Indexing;

namespace Hyperspace.Actors.Matrix;

/// <summary>The limits on publishing and fetching public success and failure counts (sums).</summary>
internal static class MatrixExchangeLimits
{
    /// <summary>The maximum size of a public record with sums, in bytes.</summary>
    public const int MaxRecordBytes = 16 * 1024;

    /// <summary>The maximum number of authors whose sums an index peer stores for one capability.</summary>
    public const int MaxRecordsPerCapability = 64;

    /// <summary>
    /// The number of outcomes at which a record reaches the highest priority in the index. An author therefore cannot evict earlier records by claiming
    /// more outcomes.
    /// </summary>
    public const int MaxPriorityOutcomes = 16;

    /// <summary>The time for which outcomes are batched before their sums are published.</summary>
    public static readonly TimeSpan PublishDelay = TimeSpan.FromSeconds(1.5);

    /// <summary>The daily budget for publishing sums, in bytes.</summary>
    public const int PublishBytesPerDay = 3_000_000;

    /// <summary>The number of most recently used capabilities whose sums are published again after a restart.</summary>
    public const int RepublishedCapabilities = 8;

    /// <summary>The number of top hits per search for which other authors' sums are fetched.</summary>
    public const int CandidatesPerSearch = 5;

    /// <summary>The maximum number of concurrent reads. A burst of searches would otherwise overload the index peers, and make writes time out too.</summary>
    public const int MaxConcurrentReads = 2;

    /// <summary>The maximum number of capabilities in one read. The IDs of all their known records fit in one request.</summary>
    public const int MaxCapabilitiesPerRead = IndexLimits.MaxKnownIds / MaxRecordsPerCapability;

    /// <summary>The maximum number of capabilities that wait for a read. Further capabilities are fetched by a later search.</summary>
    public const int MaxQueuedCapabilities = 256;

    /// <summary>The maximum size of the sums that one read returns for a capability, in bytes.</summary>
    public const int MaxFetchBytes = 16 * 1024;

    /// <summary>The daily budget for fetching sums, in bytes.</summary>
    public const int FetchBytesPerDay = 5_000_000;

    /// <summary>
    /// The maximum number of records that are queued for merging after this peer has stored them as an index peer. Further records are not merged.
    /// </summary>
    public const int MaxQueuedRecords = 1_024;
}
