namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>Resource limits for mDNS discovery. Any host on the local network can send packets.</summary>
public static class MdnsLimits
{
    /// <summary>
    /// The maximum number of recently dialed peers to remember. They are remembered so that they are not dialed again for every mDNS response.
    /// </summary>
    public const int MaxPeers = 256;

    /// <summary>The maximum number of packets processed per host per minute.</summary>
    public const int PacketsPerMinutePerHost = 600;

    /// <summary>The maximum number of hosts tracked by the rate limiter. At the limit, packets from untracked hosts are ignored.</summary>
    public const int MaxHosts = 256;

    /// <summary>The maximum number of concurrent dials to discovered peers.</summary>
    public const int MaxDials = 4;

    /// <summary>The maximum number of times that an unchanged advertisement is dialed without producing a long-lived connection.</summary>
    public const int MaxDialAttempts = 10;

    /// <summary>The maximum number of interfaces. An interface with IPv4 and IPv6 counts twice.</summary>
    public const int MaxInterfaces = 32;
}
