namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Limits on the traffic and the state of tool discovery.</summary>
internal static class DiscoveryLimits
{
    /// <summary>The lifetime of a capability record. An unchanged record is signed again after half of this time.</summary>
    public static readonly TimeSpan RecordLifetime = TimeSpan.FromDays(7);

    /// <summary>The interval at which a provider renews its record with a digest.</summary>
    public static readonly TimeSpan DigestInterval = TimeSpan.FromHours(1);

    /// <summary>
    /// How long a provider counts as online after its last digest, new record or direct response. After this time, its tools are omitted from search
    /// results.
    /// </summary>
    public static readonly TimeSpan DigestLifetime = TimeSpan.FromMinutes(150);

    /// <summary>The clock difference up to which a disconnected circle member's digest counts as new, and a trusted peer's public record is accepted.</summary>
    public static readonly TimeSpan MaxMemberClockSkew = TimeSpan.FromHours(3);

    /// <summary>The daily budget for the digests on one provider's gossip topic, in bytes.</summary>
    public const int TopicBytesPerDay = 100_000;

    /// <summary>The lifetime of a term list.</summary>
    public static readonly TimeSpan TermListLifetime = TimeSpan.FromHours(48);

    /// <summary>
    /// The interval at which an unchanged term list is signed and published again. The interval is shorter than the index's own republish interval, so the
    /// index does not also republish the list.
    /// </summary>
    public static readonly TimeSpan TermListInterval = TimeSpan.FromHours(20);

    /// <summary>The minimum interval between two writes to the index. Later changes are combined.</summary>
    public static readonly TimeSpan MinIndexInterval = TimeSpan.FromSeconds(3);

    /// <summary>The maximum time that a tool change waits to be delivered to connected followers. The wait lets their next search show the change.</summary>
    public static readonly TimeSpan DeliveryWait = TimeSpan.FromSeconds(2);

    /// <summary>The maximum number of terms in a provider's term list.</summary>
    public const int MaxProviderTerms = 128;

    /// <summary>The maximum number of providers that an index peer lists for one term.</summary>
    public const int MaxProvidersPerTerm = 128;

    /// <summary>The maximum number of terms that one search looks up.</summary>
    public const int MaxQueryTerms = 4;

    /// <summary>The maximum number of providers whose records a search reads with one request.</summary>
    public const int MaxProvidersPerRead = 5;

    /// <summary>The maximum number of reads per search. A search reads again only if all providers of the previous read were offline.</summary>
    public const int MaxReadsPerSearch = 3;

    /// <summary>The minimum interval between index lookups of a query that has results.</summary>
    public static readonly TimeSpan RefreshInterval = TimeSpan.FromMinutes(10);

    /// <summary>The maximum number of background lookups per day, for searches that were answered from the cache.</summary>
    public const int MaxRefreshesPerDay = 48;

    /// <summary>The period after startup during which a search without a match waits for the first neighbor to connect.</summary>
    public static readonly TimeSpan StartupWait = TimeSpan.FromSeconds(5);

    /// <summary>The maximum number of cached public records.</summary>
    public const int MaxCachedRecords = 4096;

    /// <summary>The interval at which a follower renews its registration with a provider.</summary>
    public static readonly TimeSpan FollowInterval = TimeSpan.FromHours(2);

    /// <summary>The maximum number of strangers that this peer follows only because they are connected.</summary>
    public const int MaxFollowedNeighbors = 32;

    /// <summary>
    /// The maximum number of neighbors that are followed as soon as they connect. Beyond this number, a stranger is followed only after it has been
    /// connected for a minute.
    /// </summary>
    public const int MaxImmediateNeighbors = 12;

    /// <summary>The daily traffic budget for following strangers that are connected but not in use, in bytes.</summary>
    public const int NeighborBytesPerDay = 2_000_000;

    /// <summary>The maximum number of bytes per day for following providers in use, bootstrap peers and peers on limited circuits.</summary>
    public const int PreferredBytesPerDay = 8_000_000;

    /// <summary>How long a provider counts as in use after the last call to it.</summary>
    public static readonly TimeSpan InUseDuration = TimeSpan.FromDays(1);

    /// <summary>The maximum number of providers in use that this peer follows.</summary>
    public const int MaxProvidersInUse = 16;

    /// <summary>The number of most recently used providers for which this peer protects the connection and subscribes to the gossip topic.</summary>
    public const int MaxProtectedProviders = 8;

    /// <summary>The maximum number of followers that a provider notifies directly, apart from trusted peers.</summary>
    public const int MaxFollowers = 512;

    /// <summary>The maximum number of disconnected trusted peers whose records are read from the index per <c>FollowInterval</c>.</summary>
    public const int MaxTrustedReads = 16;
}
