namespace Hyperspace.Libp2p.Rendezvous;

/// <summary>The limits of peer discovery through the public DHT.</summary>
public static class RendezvousLimits
{
    /// <summary>The number of neighbors at which a peer stops looking for strangers.</summary>
    public const int EnoughNeighbors = 8;

    /// <summary>
    /// The minimum number of neighbors that a peer must have dialed itself before it stops looking for strangers. Inbound connections alone therefore
    /// cannot end the search.
    /// </summary>
    public const int MinDialedNeighbors = 3;

    /// <summary>The minimum number of DHT servers to stay connected to. The servers report this peer's external address and may act as its relays.</summary>
    public const int MinServers = 3;

    /// <summary>The number of connections to DHT servers and relays above which the idle ones are closed.</summary>
    public const int MaxIdleServers = 4;

    /// <summary>The time without a new stream after which a connection to a DHT server or relay is idle.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The maximum number of DHT servers that are saved for the next start.</summary>
    public const int MaxSavedServers = 64;

    /// <summary>The number of DHT servers that store an announcement. A lookup queries half of them.</summary>
    public const int Replicas = 8;

    /// <summary>
    /// The number of DHT servers at which an unchanged announcement is renewed. They are chosen at random from the servers closest to the key.
    /// </summary>
    public const int RenewalReplicas = 3;

    /// <summary>The time for which the servers closest to a key are cached, unless half of them fail. Finding them takes a few dozen connections.</summary>
    public static readonly TimeSpan WalkLifetime = TimeSpan.FromHours(12);

    /// <summary>
    /// The maximum interval between lookups for missing peers or relays. Frequent lookups are unnecessary, because a missing peer looks up this peer's
    /// announcement when it starts.
    /// </summary>
    public static readonly TimeSpan MaxLookupInterval = TimeSpan.FromHours(1);

    /// <summary>The maximum number of concurrent announcements and lookups.</summary>
    public const int MaxConcurrentJobs = 6;

    /// <summary>The maximum size of a DHT response, in bytes. A server returns all providers of a key, up to this size.</summary>
    public const int MaxResponseBytes = 4 * 1024 * 1024;

    /// <summary>
    /// The maximum number of strangers sampled from one response. If a key has more providers than this, peers that have enough neighbors announce less
    /// often.
    /// </summary>
    public const int MaxSampledProviders = 64;

    /// <summary>The maximum number of addresses in an announcement.</summary>
    public const int MaxAnnouncedAddresses = 8;

    /// <summary>The maximum number of providers whose dial results are tracked.</summary>
    public const int MaxCandidates = 512;

    /// <summary>The maximum number of concurrent dials to providers.</summary>
    public const int MaxConcurrentDials = 8;
}
