namespace Hyperspace.Libp2p.AutoNat;

/// <summary>Limits on AutoNAT dial-backs, which an attacker could otherwise use to probe third parties.</summary>
public static class AutoNatLimits
{
    /// <summary>The timeout for a request and its response.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The timeout for dialing back one address.</summary>
    public static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(8);

    /// <summary>The maximum number of addresses dialed back per request. Further addresses are ignored.</summary>
    public const int MaxDials = 4;

    /// <summary>The maximum number of requests served per minute for one IP address (IPv6: one /64).</summary>
    public const int RequestsPerMinutePerIp = 3;

    /// <summary>The maximum total number of requests served per minute.</summary>
    public const int RequestsPerMinute = 30;

    /// <summary>The maximum number of requests that a peer sends per minute and IP version, on average. This value is also the burst size.</summary>
    public const int SentRequestsPerMinute = 16;

    /// <summary>The maximum number of open request streams per peer. A peer needs only one.</summary>
    public const int MaxInboundStreams = 2;

    /// <summary>The maximum message size, in bytes.</summary>
    public const int MaxMessageBytes = 8192;

    /// <summary>The maximum number of addresses in a request.</summary>
    public const int MaxAddresses = 16;
}
