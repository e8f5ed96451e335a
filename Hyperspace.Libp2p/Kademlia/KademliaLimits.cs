namespace Hyperspace.Libp2p.Kademlia;

/// <summary>The DHT's storage, concurrency and rate limits.</summary>
public static class KademliaLimits
{
    /// <summary>The maximum number of concurrent queries. Further queries wait.</summary>
    public const int MaxConcurrentQueries = 16;

    /// <summary>The maximum number of in-flight requests across all queries. Each request uses a stream. Further requests wait.</summary>
    public const int MaxConcurrentRequests = 256;

    /// <summary>The maximum number of idle streams pooled for reuse, with at most one per peer.</summary>
    public const int MaxIdleStreams = 128;

    /// <summary>The timeout for one peer's response. The query continues with other peers in the meantime.</summary>
    public static readonly TimeSpan RpcTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The timeout for a whole query.</summary>
    public static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(180);

    /// <summary>
    /// The maximum time that a remote peer may leave a request stream idle. The same limit applies to the time that the peer takes to read a response.
    /// </summary>
    public static readonly TimeSpan StreamIdleTimeout = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The maximum number of peers from one IPv4 /16 or IPv6 /32 in the routing table. This prevents an attacker with one network from controlling all peers
    /// closest to a key (an eclipse attack). Loopback, private and link-local addresses are exempt.
    /// </summary>
    public const int MaxPeersPerIpGroup = 3;

    /// <summary>The maximum number of peers from one IPv4 /16 or IPv6 /32 in one routing table bucket.</summary>
    public const int MaxPeersPerIpGroupPerBucket = 2;

    /// <summary>
    /// The number of invalid records that a peer may return before it is banned. A few are tolerated because even an honest peer may hold some invalid records.
    /// </summary>
    public const int MaxOffenses = 4;

    /// <summary>
    /// The maximum number of requests served per peer per minute, which is also the burst size. Normal queries need only a small fraction of this rate. If a
    /// request exceeds the limit, its stream is reset.
    /// </summary>
    public const int RequestsPerMinutePerPeer = 6000;

    /// <summary>
    /// The maximum number of records and provider announcements processed per peer per minute. This value is also the burst size. The rate is limited because
    /// each record or announcement may require a signature check.
    /// </summary>
    public const int WritesPerMinutePerPeer = 1200;

    /// <summary>The maximum message size, in bytes. Large enough for a record and 20 peers with their addresses.</summary>
    public const int MaxMessageBytes = 512 * 1024;

    /// <summary>The maximum size of a record's value, in bytes.</summary>
    public const int MaxRecordBytes = 128 * 1024;

    /// <summary>The maximum key length, in bytes.</summary>
    public const int MaxKeyBytes = 512;

    /// <summary>The maximum number of records stored for other peers. The records whose keys are farthest from this peer's key are evicted first.</summary>
    public const int MaxRecords = 16 * 1024;

    /// <summary>The maximum total size of the records stored for other peers, in bytes.</summary>
    public const long MaxRecordStoreBytes = 64 * 1024 * 1024;

    /// <summary>
    /// The maximum number of records stored on behalf of one remote peer. This is one sixteenth of the limit for all peers together, so that one peer cannot
    /// evict all other records.
    /// </summary>
    public const int MaxRecordsPerPeer = 1024;

    /// <summary>
    /// The maximum total size of the records stored on behalf of one remote peer, in bytes. This is one eighth of the limit for all peers together.
    /// </summary>
    public const long MaxRecordBytesPerPeer = 8 * 1024 * 1024;

    /// <summary>The maximum number of keys for which provider records are stored.</summary>
    public const int MaxProviderKeys = 4096;

    /// <summary>The maximum number of providers stored per key, so that one key cannot fill the store.</summary>
    public const int MaxProvidersPerKey = 64;

    /// <summary>The maximum number of keys stored for one provider. The value is one quarter of the total that can be stored for all providers.</summary>
    public const int MaxKeysPerProvider = 1024;

    /// <summary>The maximum number of usable addresses read per peer in a message. Further addresses are ignored.</summary>
    public const int MaxAddressesPerPeer = 8;

    /// <summary>The maximum number of addresses examined per peer in a message, including those with an unsupported transport or a private scope.</summary>
    public const int MaxParsedAddressesPerPeer = 64;

    /// <summary>The maximum number of open request streams per peer. Each stream can be reused for many requests.</summary>
    public const int MaxInboundStreamsPerPeer = 32;

    /// <summary>The maximum number of peers tracked by the rate limiter. At the limit, requests from untracked peers are rejected.</summary>
    public const int MaxRateLimitedPeers = 16 * 1024;

    /// <summary>
    /// The maximum number of peers that are tracked for returning invalid records. At the limit, the peer that has gone longest without returning one is no
    /// longer tracked.
    /// </summary>
    public const int MaxOffenders = 1024;

    /// <summary>The routing table refresh interval for a stable table: a server's closest peers have not changed, or a client knows enough servers.</summary>
    public static readonly TimeSpan SettledRefreshInterval = TimeSpan.FromHours(6);

    /// <summary>
    /// The maximum routing table refresh interval for an unstable table: a server's closest peers have changed, or a client knows too few servers.
    /// </summary>
    public static readonly TimeSpan UnsettledRefreshInterval = TimeSpan.FromHours(1);

    /// <summary>The number of closest peers that a bucket refresh looks up. Also the number of servers that a client needs in its routing table.</summary>
    public const int RefreshPeers = 8;
}
