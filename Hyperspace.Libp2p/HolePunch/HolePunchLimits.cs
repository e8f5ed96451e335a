namespace Hyperspace.Libp2p.HolePunch;

/// <summary>Limits on hole punching, in which a remote peer chooses the addresses that this peer dials.</summary>
public static class HolePunchLimits
{
    /// <summary>The timeout for exchanging the three messages of an attempt.</summary>
    public static readonly TimeSpan ExchangeTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The time that an attempt waits for the direct connection.</summary>
    public static readonly TimeSpan AttemptTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The maximum delay between rounds of attempts.</summary>
    public static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMinutes(10);

    /// <summary>The maximum number of attempts in a round.</summary>
    public const int MaxAttempts = 3;

    /// <summary>The maximum number of attempts per minute with one peer, in either role.</summary>
    public const int AttemptsPerMinutePerPeer = 12;

    /// <summary>The maximum total number of attempts per minute.</summary>
    public const int AttemptsPerMinute = 120;

    /// <summary>The maximum number of addresses that are sent in a message, and dialed per attempt.</summary>
    public const int MaxAddresses = 8;

    /// <summary>The maximum number of dials per minute to one IP address (IPv6: one /64).</summary>
    public const int DialsPerMinutePerHost = 30;

    /// <summary>The maximum number of concurrent dials for all hole punches.</summary>
    public const int MaxDials = 128;

    /// <summary>The maximum number of inbound streams per peer. A peer needs only one.</summary>
    public const int MaxInboundStreams = 2;

    /// <summary>The maximum message size, in bytes, as set by the specification.</summary>
    public const int MaxMessageBytes = 4096;
}
