using Hyperspace.Actors.Indexing;

namespace Hyperspace.Actors.Replication;

/// <summary>The limits that the exchange of matrix sums and the exchange of runs have in common.</summary>
internal static class ExchangeLimits
{
    /// <summary>The bytes charged for each index read or publication, which opens about ten connections.</summary>
    public const int RequestBytes = 40_000;

    /// <summary>The bytes charged for each index read or publication in a small network, where the index peers are already connected.</summary>
    public const int SmallNetworkRequestBytes = 2_000;

    /// <summary>The number of connections below which the network counts as small.</summary>
    public const int SmallNetworkPeers = 16;

    /// <summary>The number of times that a published record's size is charged: once for each index peer that stores it.</summary>
    public const int PublishedCopies = IndexLimits.Replicas;

    /// <summary>The number of times that a fetched record's size is charged: once for each index peer that a read asks.</summary>
    public const int FetchedCopies = IndexLimits.Quorum + 1;

    /// <summary>The number of publications about one subject that are not delayed.</summary>
    public const int UndelayedPublications = 4;

    /// <summary>The first delay of a repeated publication or a failed read. It doubles each time, up to the refresh interval.</summary>
    public static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(1);

    /// <summary>The maximum number of subjects whose last read is remembered.</summary>
    public const int MaxSubjects = 1_024;

    /// <summary>The time after signing at which index peers drop sums, runs and lessons.</summary>
    public static readonly TimeSpan MaxRecordAge = TimeSpan.FromDays(30);
}
