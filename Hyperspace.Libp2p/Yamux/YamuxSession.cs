namespace Hyperspace.Libp2p.Yamux;

/// <summary>
/// A Yamux session (hashicorp/yamux spec.md, libp2p/specs yamux), implemented as a state machine. It processes received bytes and local calls, and passes the
/// resulting frames and events to an <see cref="IYamuxHost"/>. The session uses no socket, clock, task or lock. Its owner must make one call at a time and
/// supply a monotonic time. Frame data is passed on as it arrives, so a frame that declares a large length does not cause a large allocation.
/// </summary>
/// <remarks>The SYN, FIN and RST flags are sent on window update frames of length zero, never on data frames. js-libp2p does the same.</remarks>
internal sealed partial class YamuxSession(bool dialer, YamuxOptions options, IYamuxHost host)
{
    /// <summary>The Yamux protocol id. It is used in multistream-select, and when the muxer is negotiated during the Noise handshake.</summary>
    public const string Protocol = "/yamux/1.0.0";

    private readonly Dictionary<uint, YamuxStream> _streams = [];
    private uint _nextId = dialer ? 1u : 2u;
    private uint _nextPing;
    private uint? _pingInFlight;
    private TimeSpan _pingSentAt;
    private long _windowGrowth;
    private long _unread;
    private int _inbound;
    private int _inboundUnacknowledged;

    /// <summary>The round-trip time of the latest Yamux ping, or null if none has been measured.</summary>
    public TimeSpan? RoundTrip { get; private set; }

    /// <summary>The moving average of the time to answer a ping or acknowledge a stream, or null before the first answer.</summary>
    public TimeSpan? SmoothedRoundTrip { get; private set; }

    /// <summary>The number of streams that are open, half-closed, or closed locally and still waiting for the remote peer's FIN.</summary>
    public int StreamCount => _streams.Count;

    /// <summary>Whether either side has sent GoAway, after which no streams can be opened.</summary>
    public bool GoingAway { get; private set; }

    /// <summary>Whether <see cref="Drain"/> was called and the remote peer may still be opening streams, because it has not sent a GoAway itself.</summary>
    public bool IsDraining { get; private set; }

    /// <summary>The streams in the session.</summary>
    public IReadOnlyCollection<YamuxStream> Streams => _streams.Values;

    /// <summary>Opens an outbound stream.</summary>
    /// <exception cref="IOException">The session is shutting down or has exhausted its stream ids.</exception>
    public YamuxStream Open(TimeSpan now)
    {
        if (GoingAway || _nextId >= uint.MaxValue - 1)
        {
            throw new IOException("The connection cannot open new streams. Dial the peer again.");
        }

        var stream = new YamuxStream(_nextId, inbound: false) { EpochStart = now };
        _nextId += 2;
        _streams.Add(stream.Id, stream);
        Send(YamuxType.WindowUpdate, YamuxFlags.Syn, stream.Id, 0);
        return stream;
    }

    /// <summary>
    /// Sends as much of <paramref name="data"/> as the send window and frame size allow. Returns the number of bytes sent, or 0 if the window is exhausted.
    /// </summary>
    public int Write(YamuxStream stream, ReadOnlySpan<byte> data)
    {
        if (stream.WriteClosed)
        {
            throw new InvalidOperationException("The stream is closed for writing.");
        }

        var count = (int)Math.Min(Math.Min((uint)data.Length, stream.SendWindow), (uint)YamuxLimits.MaxFrameSize);
        if (count > 0)
        {
            stream.SendWindow -= (uint)count;
            Send(YamuxType.Data, TakeAckFlag(stream), stream.Id, (uint)count, data[..count]);
        }

        return count;
    }

    /// <summary>Sends FIN. This method is idempotent.</summary>
    public void CloseWrite(YamuxStream stream)
    {
        if (!stream.WriteClosed)
        {
            stream.WriteClosed = true;
            Send(YamuxType.WindowUpdate, TakeAckFlag(stream) | YamuxFlags.Fin, stream.Id, 0);
            RemoveIfClosed(stream);
        }
    }

    /// <summary>Sends RST and removes the stream. This method is idempotent.</summary>
    public void Reset(YamuxStream stream)
    {
        if (!stream.IsRemoved)
        {
            Send(YamuxType.WindowUpdate, YamuxFlags.Rst, stream.Id, 0);
            RemoveStream(stream);
        }
    }

    /// <summary>
    /// Stops delivering a stream's data and drops any data that still arrives. The stream is reset if the remote peer's FIN does not arrive within
    /// <see cref="YamuxOptions.LingerTimeout"/>.
    /// </summary>
    public void Discard(YamuxStream stream, TimeSpan now)
    {
        ReleaseUnread(stream, stream.Unread);
        stream.Discarding = true;
        stream.DiscardUntil = now + options.LingerTimeout;
    }

    /// <summary>
    /// Records that the application read <paramref name="count"/> bytes from a stream's buffer. Sends a window update once half of the window has been
    /// consumed.
    /// </summary>
    public void Consumed(YamuxStream stream, uint count, TimeSpan now)
    {
        ReleaseUnread(stream, count);
        stream.Credit += count;
        if (stream.IsRemoved || stream.ReadClosed || stream.Discarding || stream.Credit < stream.TargetWindow / 2)
        {
            return;
        }

        // If the window is consumed within four round trips, it is limiting the sender, so grow it.
        var limit = Math.Min(options.MaxWindow, stream.AutoTuneLimit);
        if (RoundTrip is { } rtt && now - stream.EpochStart < 4 * rtt && stream.TargetWindow < limit)
        {
            var growth = Math.Min(stream.TargetWindow, limit - stream.TargetWindow);
            if (_windowGrowth + growth <= options.WindowBudget)
            {
                _windowGrowth += growth;
                stream.TargetWindow += growth;
                stream.Credit += growth;
            }
        }

        stream.EpochStart = now;
        stream.ReceiveWindow += stream.Credit;
        Send(YamuxType.WindowUpdate, TakeAckFlag(stream), stream.Id, stream.Credit);
        stream.Credit = 0;
    }

    /// <summary>
    /// Enlarges a stream's receive window to <paramref name="size"/> bytes if the budget allows it. A speculative window, for data that may never come, uses
    /// only the first half of the budget.
    /// </summary>
    public void GrowWindow(YamuxStream stream, uint size, bool isSpeculative)
    {
        var growth = (long)Math.Min(size, options.MaxWindow) - stream.TargetWindow;
        var budget = isSpeculative ? options.WindowBudget / 2 : options.WindowBudget;
        if (growth <= 0 || stream.ReadClosed || stream.Discarding || _windowGrowth + growth > budget)
        {
            return;
        }

        _windowGrowth += growth;
        stream.TargetWindow += (uint)growth;
        stream.ReceiveWindow += (uint)growth;
        Send(YamuxType.WindowUpdate, TakeAckFlag(stream), stream.Id, (uint)growth);
    }

    /// <summary>
    /// Reduces the stream's and the session's counts of unread bytes. Called when bytes leave the stream's buffer. Merely removing a stream from the session
    /// does not reduce the counts, because the stream may still hold bytes for the reader.
    /// </summary>
    private void ReleaseUnread(YamuxStream stream, uint count)
    {
        count = Math.Min(count, stream.Unread);
        stream.Unread -= count;
        _unread -= count;
    }

    /// <summary>Stops counting the unread bytes of a stream whose data the host has dropped.</summary>
    public void DropUnread(YamuxStream stream) => ReleaseUnread(stream, stream.Unread);

    /// <summary>Sends a ping unless one is in flight.</summary>
    public void Ping(TimeSpan now)
    {
        if (_pingInFlight is null)
        {
            _pingInFlight = _nextPing++;
            _pingSentAt = now;
            Send(YamuxType.Ping, YamuxFlags.Syn, 0, _pingInFlight.Value);
        }
    }

    /// <summary>
    /// Sends an empty window update if data has arrived since the last frame was sent. Without it, a sender on a slow link would consider the connection
    /// dead: its pings are queued behind its own data, and regular window updates are many seconds apart.
    /// </summary>
    public void ConfirmReceipt()
    {
        if (_unconfirmed is { IsRemoved: false } stream)
        {
            Send(YamuxType.WindowUpdate, TakeAckFlag(stream), stream.Id, 0);
        }
    }

    /// <summary>Calls <see cref="ConfirmReceipt"/> once a second while data keeps arriving. Returns whether it did.</summary>
    /// <param name="now">The time of a read from the connection.</param>
    /// <param name="isPartial">Whether the read completed no encrypted frame. One frame can take several seconds.</param>
    public bool ConfirmProgress(TimeSpan now, bool isPartial)
    {
        _unconfirmed ??= isPartial ? _streams.GetValueOrDefault(_lastDataStreamId) : null;
        _unconfirmedSince = _unconfirmed is { IsRemoved: false } ? _unconfirmedSince ?? now : null;
        var isDue = now - _unconfirmedSince >= TimeSpan.FromSeconds(1);
        if (isDue)
        {
            ConfirmReceipt();
        }

        return isDue;
    }

    /// <summary>Sends GoAway, but still accepts the streams that the remote peer opens before the GoAway arrives.</summary>
    public void Drain()
    {
        GoAway(YamuxGoAway.Normal);
        IsDraining = true;
    }

    /// <summary>Sends GoAway to the remote peer.</summary>
    public void GoAway(YamuxGoAway reason)
    {
        GoingAway = true;
        IsDraining = false;
        Send(YamuxType.GoAway, YamuxFlags.None, 0, (uint)reason);
    }

    /// <summary>
    /// Sends keep-alive pings, and resets locally closed streams that have waited too long for the remote peer's FIN. Returns the next due time.
    /// </summary>
    /// <param name="now">The current time.</param>
    /// <param name="maxSilence">
    /// The time without incoming data after which a ping is sent, or null to ping at <see cref="YamuxOptions.KeepAliveInterval"/>. The remote peer's pings
    /// count as data, so only the side with the shorter time pings.
    /// </param>
    /// <exception cref="YamuxException">A ping timed out.</exception>
    public TimeSpan Tick(TimeSpan now, TimeSpan? maxSilence = null)
    {
        // On a slow link, the response can be queued behind megabytes of data.
        if (_pingInFlight is not null && now - _pingSentAt >= options.PingTimeout && now - _receivedAt >= options.PingTimeout)
        {
            throw new YamuxException($"The remote peer did not respond to a ping within {options.PingTimeout.TotalSeconds} s.");
        }

        TimeSpan GetPingTime() => maxSilence is { } silence ? _receivedAt + silence : _pingSentAt + options.KeepAliveInterval;
        if (now >= GetPingTime() || (maxSilence is not null && now - _pingSentAt >= YamuxLimits.MaxRoundTripAge))
        {
            Ping(now);
        }

        var lingering = _streams.Values.Where(stream => stream.Discarding);
        foreach (var stream in lingering.Where(stream => now >= stream.DiscardUntil).ToList())
        {
            Reset(stream);
            host.StreamReset(stream);
        }

        var pingDueAt = _pingInFlight is null ? GetPingTime() : _pingSentAt + options.PingTimeout;
        return lingering.Select(stream => stream.DiscardUntil).Append(pingDueAt).Min();
    }

    // Queues and busy processes only ever add to a sample, so the average follows shorter samples faster than longer ones.
    private void RecordRoundTrip(TimeSpan sample)
    {
        var average = SmoothedRoundTrip ?? sample;
        SmoothedRoundTrip = average + ((sample - average) / (sample < average ? 2 : 8));
    }

    private void RemoveIfClosed(YamuxStream stream)
    {
        if (stream is { WriteClosed: true, ReadClosed: true })
        {
            RemoveStream(stream);
        }
    }

    private void RemoveStream(YamuxStream stream)
    {
        if (!_streams.Remove(stream.Id))
        {
            return;
        }

        stream.ReadClosed = true;
        stream.WriteClosed = true;
        stream.IsRemoved = true;
        _windowGrowth -= stream.TargetWindow - YamuxOptions.InitialWindow;
        if (stream.Inbound)
        {
            _inbound--;
            _ = TakeAckFlag(stream);
        }
        else if (!stream.Acknowledged)
        {
            Acknowledge(stream);
        }
    }

    private void Acknowledge(YamuxStream stream)
    {
        stream.Acknowledged = true;
        host.StreamAcknowledged(stream);
    }

    /// <summary>
    /// Returns the ACK flag if the stream was opened by the remote peer and has not been acknowledged yet. The stream is then marked as acknowledged. In all
    /// other cases, returns no flags.
    /// </summary>
    private YamuxFlags TakeAckFlag(YamuxStream stream)
    {
        if (!stream.Inbound || stream.Acknowledged)
        {
            return YamuxFlags.None;
        }

        stream.Acknowledged = true;
        _inboundUnacknowledged--;
        return YamuxFlags.Ack;
    }

    private void Send(YamuxType type, YamuxFlags flags, uint id, uint length, ReadOnlySpan<byte> payload = default)
    {
        Span<byte> header = stackalloc byte[YamuxHeader.Size];
        new YamuxHeader(type, flags, id, length).Write(header);
        _unconfirmed = null;
        _unconfirmedSince = null;
        host.Send(header, payload);
    }
}
