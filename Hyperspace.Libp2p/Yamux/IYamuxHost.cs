namespace Hyperspace.Libp2p.Yamux;

/// <summary>
/// Receives the effects of a <see cref="YamuxSession"/>, in order, during a call into the session. Implementations must not call back into the session.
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

    /// <summary>Called when a stream is reset by the remote peer, by the linger timeout, or because the unread data limit was exceeded.</summary>
    void StreamReset(YamuxStream stream);

    /// <summary>Called when the remote peer increases a stream's window, so that writing can continue.</summary>
    void WindowOpened(YamuxStream stream);

    /// <summary>Called when the remote peer sends GoAway, with its reason code.</summary>
    void RemoteGoingAway(uint reason);
}
