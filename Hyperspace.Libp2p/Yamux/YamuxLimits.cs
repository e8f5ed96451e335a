namespace Hyperspace.Libp2p.Yamux;

/// <summary>Resource limits for the streams of one Yamux connection.</summary>
public static class YamuxLimits
{
    /// <summary>
    /// The maximum number of open inbound streams. Further streams are reset. Each RPC uses one stream, and a peer can have at most 256 concurrent RPCs.
    /// </summary>
    public const int MaxInboundStreams = 1000;

    /// <summary>
    /// The maximum number of newly opened streams in each direction that have not been acknowledged yet. This limits how many streams are kept for a peer that
    /// never responds.
    /// </summary>
    public const int AckBacklog = 256;

    /// <summary>The maximum receive window of a stream, in bytes. Enough for 1 Gbit/s with a 130 ms round trip.</summary>
    public const uint MaxWindow = 16 * 1024 * 1024;

    /// <summary>
    /// The maximum total number of bytes by which the receive windows of one connection may grow automatically. This is enough for four streams to reach the
    /// maximum window.
    /// </summary>
    public const long WindowBudget = 64 * 1024 * 1024;

    /// <summary>
    /// The maximum number of received but unread bytes across all streams of a connection. The stream that exceeds the limit is reset. The limit is never
    /// reached if the application keeps reading and reports its progress after every quarter of a window. This holds even if the windows have grown by the full
    /// <see cref="WindowBudget"/>.
    /// </summary>
    public const long UnreadBudget = 128 * 1024 * 1024;

    /// <summary>The maximum payload size of an outbound data frame, in bytes. The frame and its header fit in one Noise frame.</summary>
    public const int MaxFrameSize = 65519 - YamuxHeader.Size;

    /// <summary>The timeout for a ping response, after which the connection is considered dead.</summary>
    public static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(20);

    /// <summary>The time that a locally closed stream waits for the remote peer's FIN before it is reset.</summary>
    public static readonly TimeSpan LingerTimeout = TimeSpan.FromSeconds(15);
}
