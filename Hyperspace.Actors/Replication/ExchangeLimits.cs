using Hyperspace.Actors.Indexing;

namespace Hyperspace.Actors.Replication;

/// <summary>The limits that apply to exchanging both matrix sums and runs through the index.</summary>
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

    /// <summary>The maximum number of subjects whose last read is remembered.</summary>
    public const int MaxSubjects = 1_024;

    /// <summary>The age, measured from signing, at which index peers drop sums, runs and lessons.</summary>
    public static readonly TimeSpan MaxRecordAge = TimeSpan.FromDays(30);
}
