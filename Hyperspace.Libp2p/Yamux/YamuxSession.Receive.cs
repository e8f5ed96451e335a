namespace Hyperspace.Libp2p.Yamux;

/// <content>The receive path. Parses frames as they arrive and validates each frame's header.</content>
internal sealed partial class YamuxSession
{
    private readonly byte[] _header = new byte[YamuxHeader.Size];
    private int _headerLength;
    private uint _dataRemaining;
    private YamuxStream? _dataStream;
    private bool _finAfterData;
    private TimeSpan _receivedAt;

    // The stream that last received data, or null if a frame was sent since.
    private YamuxStream? _unconfirmed;
    private TimeSpan? _unconfirmedSince;
    private uint _lastDataStreamId;

    /// <summary>Processes bytes from the remote peer, in chunks of any size.</summary>
    /// <exception cref="YamuxException">The remote peer violated the protocol. The caller must send GoAway(1) and close the connection.</exception>
    public void Receive(ReadOnlySpan<byte> bytes, TimeSpan now)
    {
        _receivedAt = now;
        while (bytes.Length > 0)
        {
            if (_dataRemaining > 0)
            {
                var taken = (int)Math.Min(_dataRemaining, (uint)bytes.Length);
                if (_dataStream is { IsRemoved: false, Discarding: false })
                {
                    _unconfirmed = _dataStream;
                    _lastDataStreamId = _dataStream.Id;
                    host.DataReceived(_dataStream, bytes[..taken]);
                }

                _dataRemaining -= (uint)taken;
                bytes = bytes[taken..];
                if (_dataRemaining == 0)
                {
                    EndData();
                }

                continue;
            }

            YamuxHeader header;
            if (_headerLength == 0 && bytes.Length >= YamuxHeader.Size)
            {
                header = YamuxHeader.Read(bytes);
                bytes = bytes[YamuxHeader.Size..];
            }
            else
            {
                var taken = Math.Min(YamuxHeader.Size - _headerLength, bytes.Length);
                bytes[..taken].CopyTo(_header.AsSpan(_headerLength));
                _headerLength += taken;
                bytes = bytes[taken..];
                if (_headerLength < YamuxHeader.Size)
                {
                    return;
                }

                _headerLength = 0;
                header = YamuxHeader.Read(_header);
            }

            Handle(header, now);
        }
    }

    private void Handle(YamuxHeader header, TimeSpan now)
    {
        var session = header.Type is YamuxType.Ping or YamuxType.GoAway;
        if (session != (header.StreamId == 0))
        {
            throw new YamuxException($"Invalid stream id {header.StreamId} for a Yamux {header.Type} frame.");
        }

        switch (header.Type)
        {
            case YamuxType.Ping:
                HandlePing(header, now);
                break;
            case YamuxType.GoAway:
                GoingAway = true;
                IsDraining = false;
                host.RemoteGoingAway(header.Length);
                break;
            default:
                HandleStream(header, now);
                break;
        }
    }

    private void HandlePing(YamuxHeader header, TimeSpan now)
    {
        switch (header.Flags)
        {
            case YamuxFlags.Syn:
                Send(YamuxType.Ping, YamuxFlags.Ack, 0, header.Length);
                break;
            case YamuxFlags.Ack when _pingInFlight == header.Length:
                RoundTrip = now - _pingSentAt;
                RecordRoundTrip(now - _pingSentAt);
                _pingInFlight = null;
                break;
            default:
                throw new YamuxException("Invalid Yamux ping frame: it is neither a new ping nor a response to the pending ping.");
        }
    }

    private void HandleStream(YamuxHeader header, TimeSpan now)
    {
        if ((header.Flags & YamuxFlags.Syn) != 0)
        {
            Accept(header.StreamId, now);
        }

        _streams.TryGetValue(header.StreamId, out var stream);
        if (stream is not null && !stream.Inbound && !stream.Acknowledged && (header.Flags & (YamuxFlags.Ack | YamuxFlags.Rst)) != 0)
        {
            RecordRoundTrip(now - stream.EpochStart);
            Acknowledge(stream);
        }

        if (header.Type == YamuxType.Data)
        {
            BeginData(header, stream);
        }
        else if (stream is not null && header.Length > 0)
        {
            if (header.Length > uint.MaxValue - stream.SendWindow)
            {
                throw new YamuxException("The remote peer increased a stream's window beyond 4 GiB.");
            }

            stream.SendWindow += header.Length;
            host.WindowOpened(stream);
        }

        if (stream is null || stream.IsRemoved)
        {
            return;
        }

        if ((header.Flags & YamuxFlags.Rst) != 0)
        {
            RemoveStream(stream);
            host.StreamReset(stream);
        }
        else if ((header.Flags & YamuxFlags.Fin) != 0)
        {
            if (_dataRemaining > 0)
            {
                _finAfterData = true;
            }
            else
            {
                HandleFin(stream);
            }
        }
    }

    private void Accept(uint id, TimeSpan now)
    {
        if ((id & 1) == (dialer ? 1u : 0u))
        {
            throw new YamuxException($"The remote peer opened stream {id}, but that id is reserved for streams that the local peer opens.");
        }

        if (_streams.ContainsKey(id))
        {
            throw new YamuxException($"The remote peer opened stream {id} twice.");
        }

        if ((GoingAway && !IsDraining) || _inbound >= options.MaxInboundStreams || _inboundUnacknowledged >= options.AckBacklog)
        {
            Send(YamuxType.WindowUpdate, YamuxFlags.Rst, id, 0);
            return;
        }

        var stream = new YamuxStream(id, inbound: true) { EpochStart = now };
        _streams.Add(id, stream);
        _inbound++;
        _inboundUnacknowledged++;
        host.StreamOpened(stream);
    }

    private void BeginData(YamuxHeader header, YamuxStream? stream)
    {
        // An unknown stream may have been reset locally while its data was in flight. Skip the data, up to the maximum window size.
        var allowed = stream switch
        {
            null => options.MaxWindow,
            { ReadClosed: true } => 0u,
            _ => stream.ReceiveWindow,
        };
        if (header.Length > allowed)
        {
            throw new YamuxException(
                $"Yamux window exceeded: the remote peer sent a frame of {header.Length} bytes, but the stream's window is {allowed} bytes."
            );
        }

        if (stream is not null)
        {
            stream.ReceiveWindow -= header.Length;
            if (!stream.Discarding && _unread + header.Length > options.UnreadBudget)
            {
                Reset(stream);
                host.StreamReset(stream);
            }
            else if (!stream.Discarding)
            {
                stream.Unread += header.Length;
                _unread += header.Length;
            }
        }

        _dataRemaining = header.Length;
        _dataStream = stream;
    }

    private void EndData()
    {
        var stream = _dataStream;
        _dataStream = null;
        if (_finAfterData)
        {
            _finAfterData = false;
            if (stream is { IsRemoved: false })
            {
                HandleFin(stream);
            }
        }
    }

    private void HandleFin(YamuxStream stream)
    {
        if (!stream.ReadClosed)
        {
            stream.ReadClosed = true;
            host.RemoteClosed(stream);
            RemoveIfClosed(stream);
        }
    }
}
