using Hyperspace.Libp2p.Yamux;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <content>The read path. Decrypts frames, passes them to the Yamux session, and applies its effects to the streams.</content>
internal sealed partial class PeerConnection : IYamuxHost
{
    private readonly List<PeerStream> _touched = [];
    private readonly List<PeerStream> _refused = [];
    private bool _controlBufferOverflowed;
    private bool _hasReceived;

    /// <summary>Reads until the connection ends and returns the reason.</summary>
    private async Task<IOException> ReadAsync()
    {
        while (true)
        {
            while (_channel.TryReadFrame(out var plaintext))
            {
                lock (_gate)
                {
                    _hasReceived = true;
                    _receivedDataBytes = 0;
                    _session.Receive(plaintext, Now);
                    Meter.CountFrames(plaintext.Length, _receivedDataBytes, isSent: false, IsRelayed);
                    PublishTouched();
                    if (_controlBufferOverflowed)
                    {
                        throw new YamuxException("The remote peer keeps sending frames that require a response, but is not reading the responses.");
                    }
                }
            }

            using (Sending())
            {
                OnDataReceived();
                CountBuffers();
            }

            if (!await _channel.FillAsync(ClosedToken).ConfigureAwait(false))
            {
                return new IOException("The remote peer closed the connection.");
            }
        }
    }

    private void PublishTouched()
    {
        foreach (var stream in _touched)
        {
            stream.Publish();
        }

        _touched.Clear();
        foreach (var stream in _refused)
        {
            _session.Reset(stream.State);
            _session.DropUnread(stream.State);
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

    // Callbacks from the Yamux session, invoked under the lock.

    void IYamuxHost.Send(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload)
    {
        if (payload.IsEmpty && _pending.Length > MaxPendingBytes + ControlReserveBytes)
        {
            // Do not throw here, because this method also sends FIN and GoAway. The read loop ends the connection instead.
            _controlBufferOverflowed = true;
            return;
        }

        if (payload.IsEmpty && YamuxHeader.Read(header) is { Type: YamuxType.Ping } ping)
        {
            Meter.ChargePing(Inbound || ping.Flags == YamuxFlags.Ack);
        }

        _pending.Append(header);
        _pending.Append(payload);
    }

    void IYamuxHost.StreamOpened(YamuxStream stream)
    {
        var opened = new PeerStream(this, stream);
        if (!TryReserve(opened, streams: 1, bytes: 0))
        {
            Refuse(opened);
        }
        else
        {
            _host.OnInboundStream(opened);
        }
    }

    void IYamuxHost.StreamAcknowledged(YamuxStream stream) => _backlog.Release();

    void IYamuxHost.DataReceived(YamuxStream stream, ReadOnlySpan<byte> data)
    {
        // The data was in flight when this side closed the connection and all its streams.
        if (_fault is not null)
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
        _host.Recovery.OnActivity();
        _receivedDataBytes += data.Length;
        CountData(target, 0, data.Length);
        if (_touched.Count == 0 || _touched[^1] != target)
        {
            _touched.Add(target);
        }
    }

    void IYamuxHost.RemoteClosed(YamuxStream stream)
    {
        var target = (PeerStream)stream.Host!;
        target.IsEndedByRemote = true;
        ReleaseSlotIfDisposed(target);
        target.Publish();
        target.EndOfInput();
    }

    void IYamuxHost.StreamReset(YamuxStream stream)
    {
        var target = (PeerStream)stream.Host!;
        target.IsEndedByRemote = true;
        ReleaseSlotIfDisposed(target);
        target.Publish();
        target.Fault(new IOException("The stream was reset by the remote peer."));
    }

    void IYamuxHost.WindowOpened(YamuxStream stream) => ((PeerStream)stream.Host!).OpenWindow();

    void IYamuxHost.RemoteGoingAway(uint reason)
    {
        _logger.LogDebug("Received GoAway from {Peer} with reason {Reason}", RemotePeer, reason);
        OnActivity();
        if (reason != (uint)YamuxGoAway.Normal)
        {
            throw new IOException($"The remote peer closed the connection with GoAway({reason}).");
        }
    }
}
