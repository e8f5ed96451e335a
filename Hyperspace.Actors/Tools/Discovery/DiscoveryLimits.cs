namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Limits on the traffic and the state of tool discovery.</summary>
internal static class DiscoveryLimits
{
    /// <summary>The lifetime of a capability record. An unchanged record is signed again after half of this time.</summary>
    public static readonly TimeSpan RecordLifetime = TimeSpan.FromDays(7);

    /// <summary>The interval at which a provider renews its record with a digest.</summary>
    public static readonly TimeSpan DigestInterval = TimeSpan.FromHours(1);

    /// <summary>The time for which a digest, a new record or a direct response shows that a provider is online. Its tools then leave the results.</summary>
    public static readonly TimeSpan DigestLifetime = TimeSpan.FromMinutes(150);

    /// <summary>The lifetime of a term list.</summary>
    public static readonly TimeSpan TermListLifetime = TimeSpan.FromHours(48);

    /// <summary>The interval at which an unchanged term list is signed again. It is shorter than the index's republishing, which it replaces.</summary>
    public static readonly TimeSpan TermListInterval = TimeSpan.FromHours(20);

    /// <summary>The minimum interval between two writes to the index. Later changes are combined.</summary>
    public static readonly TimeSpan MinIndexInterval = TimeSpan.FromSeconds(3);

    /// <summary>The maximum time for which a change of the tools waits for connected followers, so that their next search shows it.</summary>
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

    /// <summary>The time for which a query that has results is not looked up again.</summary>
    public static readonly TimeSpan RefreshInterval = TimeSpan.FromMinutes(10);

    /// <summary>The maximum number of background lookups per day, for searches that were answered from the cache.</summary>
    public const int MaxRefreshesPerDay = 48;

    /// <summary>The maximum time after startup for which a search without a match waits for the first neighbor.</summary>
    public static readonly TimeSpan StartupWait = TimeSpan.FromSeconds(5);

    /// <summary>The maximum number of cached public records.</summary>
    public const int MaxCachedRecords = 4096;

    /// <summary>The interval at which a follower renews its registration with a provider.</summary>
    public static readonly TimeSpan FollowInterval = TimeSpan.FromHours(2);

    /// <summary>The maximum number of strangers that this peer follows only because they are connected.</summary>
    public const int MaxFollowedNeighbors = 32;

    /// <summary>The number of followed neighbors from which a further stranger is followed only after it has been connected for a minute.</summary>
    public const int MaxImmediateNeighbors = 12;

    /// <summary>The maximum number of bytes per day for following strangers that are only connected.</summary>
    public const int NeighborBytesPerDay = 2_000_000;

    /// <summary>The maximum number of bytes per day for following providers in use, bootstrap peers and peers on limited circuits.</summary>
    public const int PreferredBytesPerDay = 8_000_000;

    /// <summary>The time after the last call for which a provider is in use.</summary>
    public static readonly TimeSpan InUseDuration = TimeSpan.FromDays(1);

    /// <summary>The maximum number of providers in use that this peer follows.</summary>
    public const int MaxProvidersInUse = 16;

    /// <summary>The number of most recently used providers whose connections are protected and whose topics are subscribed.</summary>
    public const int MaxProtectedProviders = 8;

    /// <summary>The maximum number of followers that a provider notifies directly, apart from trusted peers.</summary>
    public const int MaxFollowers = 512;

    /// <summary>The maximum number of trusted peers without a connection whose records a search reads from the index.</summary>
    public const int MaxTrustedReads = 16;
}
