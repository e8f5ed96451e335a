namespace Hyperspace.Libp2p.Rendezvous;

/// <summary>The limits of peer discovery through the public DHT.</summary>
public static class RendezvousLimits
{
    /// <summary>The number of neighbors at which a peer stops looking for strangers.</summary>
    public const int EnoughNeighbors = 8;

    /// <summary>The number of these neighbors that the peer must have dialed itself, so that inbound connections alone cannot end the search.</summary>
    public const int MinDialedNeighbors = 3;

    /// <summary>The number of connected DHT servers below which a peer dials more. They observe its external address and may relay for it.</summary>
    public const int MinServers = 3;

    /// <summary>The number of connections to DHT servers and relays above which the idle ones are closed.</summary>
    public const int MaxIdleServers = 4;

    /// <summary>The time without a new stream after which a connection to a DHT server or relay is idle.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The maximum number of DHT servers that are saved for the next start.</summary>
    public const int MaxSavedServers = 64;

    /// <summary>The number of DHT servers that store an announcement. A lookup queries half of them.</summary>
    public const int Replicas = 8;

    /// <summary>The number of these servers, chosen at random, at which an unchanged announcement is renewed.</summary>
    public const int RenewalReplicas = 3;

    /// <summary>The time for which the servers closest to a key are cached, unless half of them fail. Finding them takes a few dozen connections.</summary>
    public static readonly TimeSpan WalkLifetime = TimeSpan.FromHours(12);

    /// <summary>The maximum interval between lookups for missing peers or relays. A peer that starts looks up this peer's announcement itself.</summary>
    public static readonly TimeSpan MaxLookupInterval = TimeSpan.FromHours(1);

    /// <summary>The maximum number of concurrent announcements and lookups.</summary>
    public const int MaxConcurrentJobs = 6;

    /// <summary>The maximum size of a DHT response, in bytes. A server returns all providers of a key, up to this size.</summary>
    public const int MaxResponseBytes = 4 * 1024 * 1024;

    /// <summary>The number of strangers that are sampled from one response. Above this number, peers with enough neighbors announce less often.</summary>
    public const int MaxSampledProviders = 64;

    /// <summary>The maximum number of addresses in an announcement.</summary>
    public const int MaxAnnouncedAddresses = 8;

    /// <summary>The maximum number of providers whose dial results are tracked.</summary>
    public const int MaxCandidates = 512;

    /// <summary>The maximum number of concurrent dials to providers.</summary>
    public const int MaxConcurrentDials = 8;
}
