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

    /// <summary>The application data that a peer sends and receives over all limited relay circuits per UTC day, in bytes.</summary>
    public const long RelayCapBytes = 10_000_000;

    /// <summary>The use of the relay cap at which traffic with strangers stops, in bytes. The rest is for members and trusted peers.</summary>
    public const long StrangerRelayCapBytes = RelayCapBytes / 2;

    /// <summary>The part of the strangers' half of the relay cap that only this peer's own calls can use, in bytes.</summary>
    public const long OwnCallsRelayBytes = 1_000_000;

    /// <summary>The part of the relay cap that traffic with one stranger can use, in bytes.</summary>
    public const long RelayBytesPerStranger = StrangerRelayCapBytes / 2;

    /// <summary>The part of the relay cap that must remain after a new request, for the responses in flight, in bytes.</summary>
    public const long RelayCapHeadroom = 500_000;

    /// <summary>The maximum number of concurrent calls to a peer over limited circuits. It bounds the work that the relay cap can waste.</summary>
    public const int MaxCappedCalls = 16;

    /// <summary>The growth after which the day's use of the relay cap or the relay budget is saved, in bytes.</summary>
    public const long DailyBytesStep = 250_000;

    /// <summary>The burst size, expressed as a period of budget at the daily rate. A bucket can be overdrawn by at most the same amount.</summary>
    public static readonly TimeSpan Burst = TimeSpan.FromHours(6);

    /// <summary>
    /// How long an empty budget must refill before paused traffic resumes. The delay prevents frequent switches between pausing and resuming.
    /// </summary>
    public static readonly TimeSpan ResumeAfter = TimeSpan.FromMinutes(30);
}
