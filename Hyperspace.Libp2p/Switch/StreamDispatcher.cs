using Hyperspace.Libp2p.Yamux;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Applies the events of a connection's Yamux session to its streams. All methods run under the connection's lock.</summary>
internal sealed class StreamDispatcher(PeerConnection connection, Libp2pSwitch host, SemaphoreSlim backlog) : IYamuxHost
{
    private readonly List<PeerStream> _touched = [];
    private readonly List<PeerStream> _refused = [];
    private int _receivedDataBytes;

    /// <summary>Passes decrypted bytes to the session, and wakes the readers of the streams that received data.</summary>
    public void Receive(YamuxSession session, ReadOnlySpan<byte> plaintext)
    {
        _receivedDataBytes = 0;
        session.Receive(plaintext, connection.Now);
        host.Traffic.CountFrames(plaintext.Length, _receivedDataBytes, isSent: false, connection.IsRelayed);
        PublishTouched(session);
    }

    void IYamuxHost.Send(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload) => connection.Writer.Append(header, payload);

    void IYamuxHost.StreamOpened(YamuxStream stream)
    {
        var opened = new PeerStream(connection, stream);
        if (!TryReserve(opened, streams: 1, bytes: 0))
        {
            Refuse(opened);
        }
        else
        {
            host.OnInboundStream(opened);
        }
    }

    void IYamuxHost.StreamAcknowledged(YamuxStream stream) => backlog.Release();

    void IYamuxHost.DataReceived(YamuxStream stream, ReadOnlySpan<byte> data)
    {
        // The data was in flight when this side closed the connection and all its streams.
        if (connection.IsClosed)
        {
            return;
        }

        var target = (PeerStream)stream.Host!;
        if (target.IsFaulted || !TryReserve(target, streams: 0, bytes: data.Length))
        {
            Refuse(target);
            return;
        }

        target.Receive(data);
        host.Recovery.OnActivity();
        _receivedDataBytes += data.Length;
        connection.Traffic.CountData(target, 0, data.Length);
        if (_touched.Count == 0 || _touched[^1] != target)
        {
            _touched.Add(target);
        }
    }

    void IYamuxHost.RemoteClosed(YamuxStream stream)
    {
        var target = (PeerStream)stream.Host!;
        target.IsEndedByRemote = true;
        target.ReleaseSlotIfDisposed();
        target.Publish();
        target.EndOfInput();
    }

    void IYamuxHost.StreamReset(YamuxStream stream)
    {
        var target = (PeerStream)stream.Host!;
        target.IsEndedByRemote = true;
        target.ReleaseSlotIfDisposed();
        target.Publish();
        target.Fault(new IOException("The stream was reset by the remote peer."));
    }

    void IYamuxHost.WindowOpened(YamuxStream stream) => ((PeerStream)stream.Host!).OpenWindow();

    void IYamuxHost.RemoteGoingAway(uint reason)
    {
        host.Logger.LogDebug("Received GoAway from {Peer} with reason {Reason}", connection.RemotePeer, reason);
        connection.OnActivity();
        if (reason != (uint)YamuxGoAway.Normal)
        {
            throw new IOException($"The remote peer closed the connection with GoAway({reason}).");
        }
    }

    private void PublishTouched(YamuxSession session)
    {
        foreach (var stream in _touched)
        {
            stream.Publish();
        }

        _touched.Clear();
        foreach (var stream in _refused)
        {
            session.Reset(stream.State);
            session.DropUnread(stream.State);
        }

        _refused.Clear();
    }

    private static bool TryReserve(PeerStream stream, int streams, int bytes) => stream.Lease is not { } lease || lease.TryAdd(streams, bytes);

    // The reset is deferred, because a callback must not call into the session.
    private void Refuse(PeerStream stream)
    {
        stream.Publish();
        stream.Fault(new StrangerLimitException());
        _refused.Add(stream);
    }
}
