namespace Hyperspace.Libp2p.Yamux;

/// <summary>
/// Receives the outgoing frames and the events that a <see cref="YamuxSession"/> produces. The session calls these methods in order, from within its own
/// methods. Implementations must not call back into the session.
/// </summary>
internal interface IYamuxHost
{
    /// <summary>Sends a frame.</summary>
    void Send(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload);

    /// <summary>Called when the remote peer opens a stream.</summary>
    void StreamOpened(YamuxStream stream);

    /// <summary>Called when the remote peer acknowledges an outbound stream, or when the stream ends without an acknowledgment.</summary>
    void StreamAcknowledged(YamuxStream stream);

    /// <summary>Called when data arrives. The span is valid only during the call.</summary>
    void DataReceived(YamuxStream stream, ReadOnlySpan<byte> data);

    /// <summary>Called when the remote peer sends FIN. No more data will arrive.</summary>
    void RemoteClosed(YamuxStream stream);

    /// <summary>
    /// Called when a stream is reset, either by the remote peer or by the session. The session resets a stream if too much received data is unread. It also
    /// resets a locally closed stream if the remote peer's FIN does not arrive in time.
    /// </summary>
    void StreamReset(YamuxStream stream);

    /// <summary>Called when the remote peer increases a stream's window, so that writing can continue.</summary>
    void WindowOpened(YamuxStream stream);

    /// <summary>Called when the remote peer sends GoAway, with its reason code.</summary>
    void RemoteGoingAway(uint reason);
}
