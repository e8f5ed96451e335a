namespace Hyperspace.Libp2p.Yamux;

/// <summary>Resource limits for the streams of one Yamux connection.</summary>
public static class YamuxLimits
{
    /// <summary>
    /// The maximum number of open inbound streams. Further streams are reset. Each RPC uses one stream, and a peer can have at most 256 concurrent RPCs.
    /// </summary>
    public const int MaxInboundStreams = 1000;

    /// <summary>
    /// The maximum number of newly opened streams that may be waiting for an acknowledgment. The limit applies separately to inbound and outbound streams. It
    /// bounds the number of streams that are kept for a peer that never responds.
    /// </summary>
    public const int AckBacklog = 256;

    /// <summary>The maximum receive window of a stream, in bytes. Enough for 1 Gbit/s with a 130 ms round trip.</summary>
    public const uint MaxWindow = 16 * 1024 * 1024;

    /// <summary>
    /// The total number of bytes that auto-tuning and large messages may add to the receive windows of all streams on one connection. This is enough for four
    /// streams to reach the maximum window size.
    /// </summary>
    public const long WindowBudget = 64 * 1024 * 1024;

    /// <summary>
    /// The maximum number of received but unread bytes across all streams of a connection. A stream whose data would exceed the limit is reset. An application
    /// never reaches the limit if it keeps reading and reports its progress to the session. It must report after every quarter of a receive window. This holds
    /// even if auto-tuning has enlarged the windows by the maximum amount, <see cref="WindowBudget"/>.
    /// </summary>
    public const long UnreadBudget = 128 * 1024 * 1024;

    /// <summary>
    /// The maximum payload size of an outbound data frame, in bytes. The value is chosen so that the payload and the Yamux header fit in one Noise frame.
    /// </summary>
    public const int MaxFrameSize = 65519 - YamuxHeader.Size;

    /// <summary>The time without a ping response or any other data after which the connection is considered dead.</summary>
    public static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(20);

    /// <summary>The time that a locally closed stream waits for the remote peer's FIN before it is reset.</summary>
    public static readonly TimeSpan LingerTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The time after which a ping measures the round-trip time again, even on a connection that needs no keep-alive.</summary>
    public static readonly TimeSpan MaxRoundTripAge = TimeSpan.FromHours(1);
}
