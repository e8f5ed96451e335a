namespace Hyperspace.Libp2p.Traffic;

/// <summary>The limits of the traffic meter and the budget, and the estimates for bytes that a program cannot observe.</summary>
public static class TrafficLimits
{
    /// <summary>The maximum number of protocol labels. Further protocols are counted as <c>other</c>.</summary>
    public const int MaxLabels = 64;

    /// <summary>The estimated size of the TCP/IP headers of one packet, in bytes.</summary>
    public const int PacketHeaderBytes = 52;

    /// <summary>The estimated payload of a full packet, in bytes.</summary>
    public const int PacketPayloadBytes = 1448;

    /// <summary>The estimated bytes in each direction for opening, securing and closing a connection.</summary>
    public const int HandshakeBytes = 650;

    /// <summary>The burst size, expressed as a period of budget at the daily rate. A bucket can be overdrawn by at most the same amount.</summary>
    public static readonly TimeSpan Burst = TimeSpan.FromHours(6);

    /// <summary>
    /// How long an empty budget must refill before paused traffic resumes. The delay prevents frequent switches between pausing and resuming.
    /// </summary>
    public static readonly TimeSpan ResumeAfter = TimeSpan.FromMinutes(30);
}
