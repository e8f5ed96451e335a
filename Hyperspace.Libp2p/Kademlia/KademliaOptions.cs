using Hyperspace.Libp2p.ContentRouting;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>The DHT mode, which determines whether a peer stores records for other peers.</summary>
public enum KademliaMode
{
    /// <summary>The peer serves requests, stores records and provider records, and appears in other peers' routing tables.</summary>
    Server,

    /// <summary>The peer only sends requests.</summary>
    Client,
}

/// <summary>Options and limits for <see cref="KademliaService"/>. Where libp2p defines a default, the same value is used.</summary>
public sealed record KademliaOptions
{
    /// <summary>The protocol id. Peers with different protocol ids form separate DHTs.</summary>
    public string ProtocolId { get; init; } = "/hyperspace/kad/1.0.0";

    /// <summary>The DHT mode: server or client.</summary>
    public KademliaMode Mode { get; init; } = KademliaMode.Server;

    /// <summary>
    /// The record validators by namespace, for example <c>hyperspace</c> for keys that start with <c>/hyperspace/</c>. Other namespaces use
    /// <see cref="DefaultValidator"/>.
    /// </summary>
    public IReadOnlyDictionary<string, IRecordValidator> Validators { get; init; } = new Dictionary<string, IRecordValidator>();

    /// <summary>The validator for namespaces that are not in <see cref="Validators"/>, or null to reject their records.</summary>
    public IRecordValidator? DefaultValidator { get; init; }

    /// <summary>k: the bucket size, and the number of closest peers that store each record.</summary>
    public int K { get; init; } = 20;

    /// <summary>α: the maximum number of concurrent requests per query.</summary>
    public int Alpha { get; init; } = 10;

    /// <summary>
    /// d: the number of independent search paths per query. The paths query different peers, so a malicious peer on one path cannot misdirect the whole query.
    /// A value of 1 gives standard Kademlia.
    /// </summary>
    public int DisjointPaths { get; init; } = 3;

    /// <inheritdoc cref="KademliaLimits.MaxConcurrentQueries"/>
    public int MaxConcurrentQueries { get; init; } = KademliaLimits.MaxConcurrentQueries;

    /// <inheritdoc cref="KademliaLimits.MaxConcurrentRequests"/>
    public int MaxConcurrentRequests { get; init; } = KademliaLimits.MaxConcurrentRequests;

    /// <summary>How long an idle stream remains available for reuse by another request. js-libp2p closes idle streams after 10 s.</summary>
    public TimeSpan StreamReuseTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <inheritdoc cref="KademliaLimits.RpcTimeout"/>
    public TimeSpan RpcTimeout { get; init; } = KademliaLimits.RpcTimeout;

    /// <inheritdoc cref="KademliaLimits.QueryTimeout"/>
    public TimeSpan QueryTimeout { get; init; } = KademliaLimits.QueryTimeout;

    /// <summary>
    /// How long a query for a value or a peer's addresses keeps looking for a better result after the first result. On slow links, the period is extended
    /// to three round trips.
    /// </summary>
    public TimeSpan ResultGracePeriod { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The number of peers that must return a value before a search for that value can end early.</summary>
    public int Quorum { get; init; } = 16;

    /// <summary>The interval between maintenance rounds, and the delay before a server's first routing table refresh. Most later rounds send nothing.</summary>
    public TimeSpan RefreshInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>The interval at which this peer republishes its own records and provider records.</summary>
    public TimeSpan RepublishInterval { get; init; } = TimeSpan.FromHours(22);

    /// <summary>The time for which a provider record is stored after its announcement.</summary>
    public TimeSpan ProviderTimeToLive { get; init; } = TimeSpan.FromHours(48);

    /// <summary>The time for which a record is stored after it was put.</summary>
    public TimeSpan RecordTimeToLive { get; init; } = TimeSpan.FromHours(48);

    /// <summary>
    /// How long a peer in the routing table may go unseen before it is considered questionable. A questionable peer is pinged to check that it is alive, for
    /// example when its bucket is full.
    /// </summary>
    public TimeSpan QuestionableAfter { get; init; } = TimeSpan.FromMinutes(10);

    /// <inheritdoc cref="KademliaLimits.MaxOffenses"/>
    public int MaxOffenses { get; init; } = KademliaLimits.MaxOffenses;

    /// <summary>
    /// How long a peer stays banned after it last returned an invalid record. The peer's count of invalid records also expires after this time.
    /// </summary>
    public TimeSpan BanDuration { get; init; } = TimeSpan.FromMinutes(10);

    /// <inheritdoc cref="KademliaLimits.RequestsPerMinutePerPeer"/>
    public int RequestsPerMinutePerPeer { get; init; } = KademliaLimits.RequestsPerMinutePerPeer;

    /// <inheritdoc cref="KademliaLimits.WritesPerMinutePerPeer"/>
    public int WritesPerMinutePerPeer { get; init; } = KademliaLimits.WritesPerMinutePerPeer;

    /// <inheritdoc cref="KademliaLimits.MaxMessageBytes"/>
    public int MaxMessageBytes { get; init; } = KademliaLimits.MaxMessageBytes;

    /// <inheritdoc cref="KademliaLimits.MaxRecordBytes"/>
    public int MaxRecordBytes { get; init; } = KademliaLimits.MaxRecordBytes;

    /// <inheritdoc cref="KademliaLimits.MaxRecords"/>
    public int MaxRecords { get; init; } = KademliaLimits.MaxRecords;

    /// <inheritdoc cref="KademliaLimits.MaxProviderKeys"/>
    public int MaxProviderKeys { get; init; } = KademliaLimits.MaxProviderKeys;

    /// <inheritdoc cref="KademliaLimits.MaxAddressesPerPeer"/>
    public int MaxAddressesPerPeer { get; init; } = KademliaLimits.MaxAddressesPerPeer;
}
