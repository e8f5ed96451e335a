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

    /// <summary>The number of top hits per search for which other authors' sums are fetched.</summary>
    public const int CandidatesPerSearch = 5;

    /// <summary>The maximum time that a search with a stranger's match waits for competing providers, and then for their sums and ratings.</summary>
    public static readonly TimeSpan ComparisonWait = TimeSpan.FromSeconds(3);

    /// <summary>The maximum size of the sums that one read returns for a capability, in bytes.</summary>
    public const int MaxFetchBytes = 16 * 1024;

    /// <summary>The daily budget for fetching sums, in bytes.</summary>
    public const int FetchBytesPerDay = 5_000_000;
}
