namespace Hyperspace.Actors.Network.Indexing;

/// <summary>The limits and intervals of the index.</summary>
internal static class IndexLimits
{
    /// <summary>The number of index peers that store a key's records.</summary>
    public const int Replicas = 8;

    /// <summary>
    /// The number of a key's closest index peers that must respond to a read or write. One extra peer is queried, so that a single unresponsive peer causes
    /// no delay.
    /// </summary>
    public const int Quorum = 4;

    /// <summary>The minimum number of known DHT servers. If fewer are known, neighbors also serve the index.</summary>
    public const int MinServers = 3;

    /// <summary>The maximum number of keys in a request.</summary>
    public const int MaxKeys = 256;

    /// <summary>The maximum number of terms in a term list.</summary>
    public const int MaxTerms = 256;

    /// <summary>The maximum number of envelope IDs that a read can exclude.</summary>
    public const int MaxKnownIds = 512;

    /// <summary>The maximum number of postings returned per prefix. Rare terms are returned completely, and common terms are sampled.</summary>
    public const int MaxPostingsPerPrefix = 1024;

    /// <summary>The maximum size of the envelopes in a response, in bytes.</summary>
    public const int MaxReplyBytes = 512 << 10;

    /// <summary>The maximum number of records in a write.</summary>
    public const int MaxPutRecords = 64;

    /// <summary>The maximum size of a batch of records in one write, in bytes. A batch of this size fits through a limited circuit.</summary>
    public const int MaxPutBytes = 48 << 10;

    /// <summary>The maximum number of IDs in a sync request or response.</summary>
    public const int MaxSyncIds = 256;

    /// <summary>The maximum number of requests in one sync with one peer.</summary>
    public const int MaxSyncRequests = 128;

    /// <summary>The maximum number of requests that a lookup sends for one key.</summary>
    public const int MaxRequestsPerKey = 40;

    /// <summary>The maximum number of requests that are served for one peer or public address block per minute.</summary>
    public const int RequestsPerMinute = 1200;

    /// <summary>The daily traffic allowance shared by all strangers in one public address block, in bytes of requests and responses.</summary>
    public const int CallerBytesPerDay = 64_000_000;

    /// <summary>The number of bytes charged against <see cref="CallerBytesPerDay"/> for each second of processing time.</summary>
    public const int CallerBytesPerSecondOfWork = 1_000_000;

    /// <summary>The maximum number of peers and address blocks whose requests are tracked.</summary>
    public const int MaxTrackedCallers = 4096;

    /// <summary>The maximum number of own records that are republished. The oldest is dropped first.</summary>
    public const int MaxPublications = 2048;

    /// <summary>
    /// The average number of this peer's records of one type that are republished per interval. If there are more records, the interval grows in
    /// proportion.
    /// </summary>
    public const int MaxRepublishedPerType = 8;

    /// <summary>The timeout of one request.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The timeout of a read, including all steps of its lookup.</summary>
    public static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(20);

    /// <summary>The timeout of a write. A term list is written to up to <see cref="MaxTerms"/> shards in turn.</summary>
    public static readonly TimeSpan WriteTimeout = TimeSpan.FromMinutes(10);

    /// <summary>The interval at which own records are written again.</summary>
    public static readonly TimeSpan RepublishInterval = TimeSpan.FromHours(22);

    /// <summary>The interval at which this peer's records are republished in a small network, where all index peers may restart at the same time.</summary>
    public static readonly TimeSpan SmallNetworkRepublishInterval = TimeSpan.FromHours(1);

    /// <summary>The interval at which an index peer copies new records from one of its nearest index peers.</summary>
    public static readonly TimeSpan SyncInterval = TimeSpan.FromMinutes(15);
}
