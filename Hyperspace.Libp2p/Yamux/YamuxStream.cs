namespace Hyperspace.Libp2p.Yamux;

/// <summary>The state of one stream in a <see cref="YamuxSession"/>. Only the session modifies it.</summary>
internal sealed class YamuxStream(uint id, bool inbound)
{
    /// <summary>The stream id, which is odd if the dialer opened the stream.</summary>
    public uint Id { get; } = id;

    /// <summary>Whether the remote peer opened the stream.</summary>
    public bool Inbound { get; } = inbound;

    /// <summary>An object that the owner of the session has attached to this stream for its own use.</summary>
    public object? Host { get; set; }

    /// <summary>The window size at which auto-tuning stops. The owner of the session can set it.</summary>
    public uint AutoTuneLimit { get; set; } = uint.MaxValue;

    /// <summary>The number of bytes that may be sent before the next window update from the remote peer.</summary>
    public uint SendWindow { get; internal set; } = YamuxOptions.InitialWindow;

    /// <summary>The number of bytes that the remote peer is still allowed to send.</summary>
    public uint ReceiveWindow { get; internal set; } = YamuxOptions.InitialWindow;

    /// <summary>The target size of the receive window, which grows through auto-tuning.</summary>
    public uint TargetWindow { get; internal set; } = YamuxOptions.InitialWindow;

    /// <summary>The number of bytes that the application has read since the last window update was sent to the remote peer.</summary>
    public uint Credit { get; internal set; }

    /// <summary>The number of received bytes that the application has not read yet.</summary>
    public uint Unread { get; internal set; }

    /// <summary>The time at which the stream was opened, or its window was last replenished.</summary>
    public TimeSpan EpochStart { get; internal set; }

    /// <summary>Whether the stream's SYN has been acknowledged.</summary>
    public bool Acknowledged { get; internal set; }

    /// <summary>Whether this side has sent FIN or RST.</summary>
    public bool WriteClosed { get; internal set; }

    /// <summary>Whether the remote peer has sent FIN or RST.</summary>
    public bool ReadClosed { get; internal set; }

    /// <summary>Whether the application has stopped reading the stream. If so, incoming data is dropped and no more window updates are sent.</summary>
    public bool Discarding { get; internal set; }

    /// <summary>The deadline for the remote peer's FIN after the application has stopped reading. If no FIN has arrived by then, the stream is reset.</summary>
    public TimeSpan DiscardUntil { get; internal set; }

    /// <summary>Whether the stream has been removed from the session.</summary>
    public bool IsRemoved { get; internal set; }
}
