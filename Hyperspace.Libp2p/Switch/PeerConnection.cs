using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Multistream;
using Hyperspace.Libp2p.Noise;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Relay.Wire;
using Hyperspace.Libp2p.Traffic;
using Hyperspace.Libp2p.Transports;
using Hyperspace.Libp2p.Yamux;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>The components of a connection after encryption and a stream multiplexer have been negotiated.</summary>
/// <param name="Transport">The transport stream, which the connection owns.</param>
/// <param name="Channel">The Noise channel over the transport.</param>
/// <param name="RemotePeer">The authenticated remote peer.</param>
/// <param name="RemoteAddress">The remote address, without <c>/p2p</c>.</param>
/// <param name="Inbound">Whether the remote peer dialed the connection.</param>
/// <param name="EarlyMuxer">Whether the muxer was negotiated in the Noise handshake.</param>
/// <param name="Limit">The data and time that a relay allows.</param>
internal sealed record UpgradedConnection(
    Stream Transport,
    SecureChannel Channel,
    PeerId RemotePeer,
    Multiaddr RemoteAddress,
    bool Inbound,
    bool EarlyMuxer,
    RelayLimit Limit
)
{
    /// <inheritdoc cref="RawConnection.Endpoints"/>
    public TcpEndpoints? Endpoints { get; init; }

    /// <summary>The duration of the Noise handshake, which is one round trip on either side.</summary>
    public TimeSpan HandshakeRoundTrip { get; init; }

    /// <inheritdoc cref="NoiseSession.AcceptsEarlyData"/>
    public bool AcceptsEarlyData { get; init; }

    /// <summary>Whether this is a circuit of a <see cref="CircuitChain"/>.</summary>
    public bool IsChained { get; init; }

    /// <summary>The frame that assigns an inbound circuit to its chain.</summary>
    public ChainFrame? FirstFrame { get; init; }
}

/// <summary>
/// A connection to a peer. One loop reads from the socket and passes the bytes to the Yamux session. Another loop sends the outgoing frames. Frames that are
/// buffered during one send are batched into the next send. One lock serializes access to the session, and no code waits while holding that lock.
/// </summary>
internal sealed partial class PeerConnection
{
    private static readonly TimeSpan TickPeriod = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan GoAwayTimeout = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly UpgradedConnection _upgraded;
    private readonly YamuxSession _session;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Libp2pSwitch _host;
    private readonly IFrameChannel _channel;
    private readonly CancellationTokenSource _closed = new();
    private readonly SemaphoreSlim _backlog;
    private readonly SwitchOptions _options;
    private readonly long _startedAt;
    private ITimer? _ticks;
    private bool _isTickDueSoon = true;
    private IOException? _fault;
    private StrangerPool.Lease? _buffers;
    private int _exemptStreams;

    public PeerConnection(UpgradedConnection upgraded, SwitchOptions options, Libp2pSwitch host)
    {
        _upgraded = upgraded;
        _session = new YamuxSession(!upgraded.Inbound, options.Yamux, this);
        _options = options;
        _time = options.TimeProvider;
        _host = host;
        _logger = host.Logger;
        RemoteAddress = upgraded.RemoteAddress;
        Limited = upgraded.Limit.IsLimited;
        Chain = upgraded.IsChained ? new CircuitChain(upgraded.FirstFrame?.Id ?? Random.Shared.NextInt64(), _time) : null;
        _channel = Chain ?? (IFrameChannel)upgraded.Channel;
        _backlog = new SemaphoreSlim(options.Yamux.AckBacklog);
        _startedAt = LastUsedAt = _lastReceivedAt = _time.GetTimestamp();
        ClosedToken = _closed.Token;
        IsRelayed = upgraded.RemoteAddress.IsRelayed;
        IsLoopback = IsOnThisMachine(upgraded.RemoteAddress);
    }

    /// <summary>The switch's traffic meter.</summary>
    public TrafficMeter Meter => _host.Traffic;

    public bool IsWithStranger => _host.IsStranger(RemotePeer);

    /// <summary>The switch's pool for strangers.</summary>
    public StrangerPool Strangers => _host.Strangers;

    /// <summary>The circuits of a relayed connection, or null if the connection ends with its transport.</summary>
    public CircuitChain? Chain { get; }

    /// <summary>Whether the connection was closed to make room in the strangers' pool.</summary>
    public bool IsEvicted { get; private set; }

    /// <summary>Whether the connection carries a circuit or a call of the local user.</summary>
    public bool HasExemptStreams => Volatile.Read(ref _exemptStreams) > 0;

    public PeerId RemotePeer => _upgraded.RemotePeer;

    /// <summary>The latest reading of the remote peer's clock, or null if it has not reported one.</summary>
    public RemoteClock? Clock { get; set; }

    public Multiaddr RemoteAddress { get; set; }

    public bool Inbound => _upgraded.Inbound;

    /// <inheritdoc cref="RawConnection.Endpoints"/>
    public TcpEndpoints? Endpoints => _upgraded.Endpoints;

    /// <summary>Whether the remote peer has reported this peer's address on this connection. Set by the switch.</summary>
    public bool HasReportedAddress { get; set; }

    public bool EarlyMuxer => _upgraded.EarlyMuxer;

    /// <summary>Whether a relay limits the connection's data and duration. Only protocols that opt in can run over a limited connection.</summary>
    public bool Limited { get; set; }

    /// <summary>The timestamp at which the connection was established.</summary>
    public long StartedAt => _startedAt;

    /// <summary>The timestamp at which a stream was last opened on the connection. Set by the switch.</summary>
    public long LastUsedAt { get; set; }

    /// <summary>A token that is canceled when the connection closes.</summary>
    public CancellationToken ClosedToken { get; }

    /// <summary>The reason that the connection closed, or an empty string while it is open.</summary>
    public string CloseReason => _fault?.Message ?? "";

    /// <summary>Whether new streams can be opened.</summary>
    public bool IsUsable => _fault is null && !_session.GoingAway;

    /// <summary>Whether the connection ended without a GoAway from either side.</summary>
    public bool IsLost => _fault is not null && !_session.GoingAway;

    /// <summary>
    /// Whether the remote peer closed a direct connection right after the handshake, for example because it had reached its connection limit. If true, none
    /// of this peer's streams were served: a peer that accepts a connection sends a ping before it reads, and no data arrived.
    /// </summary>
    public bool WasRefused { get; private set; }

    public int StreamCount
    {
        get
        {
            lock (_gate)
            {
                return _session.StreamCount;
            }
        }
    }

    private TimeSpan Now => _time.GetElapsedTime(_startedAt);

    /// <summary>Runs the connection until it closes. Does not throw.</summary>
    public async Task RunAsync()
    {
        using (Sending())
        {
            _ticks = _time.CreateTimer(_ => Tick(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            ScheduleTick(TickPeriod);
            CountBuffers();
            _session.Ping(Now);
        }

        IOException reason;
        try
        {
            reason = await ReadAsync().ConfigureAwait(false);
        }
        catch (Exception e) when (IsEndOfConnection(e))
        {
            reason = e as IOException ?? new IOException("The connection was closed.", e);
        }
        catch (Exception e)
        {
            _logger.LogError(e, "Closing the connection with {Peer} because of an internal error", RemotePeer);
            reason = new IOException("The connection was closed because of an internal error in this peer.", e);
            await CloseAsync(YamuxGoAway.InternalError, reason).ConfigureAwait(false);
        }

        if (reason is ProtocolViolationException)
        {
            await CloseAsync(YamuxGoAway.ProtocolError, reason).ConfigureAwait(false);
        }

        Abort(reason, isByRemote: true);
        await WaitForDrainAsync().ConfigureAwait(false);
        await _ticks.DisposeAsync().ConfigureAwait(false);
        _channel.Dispose();
        _pending.Dispose();
        _spare.Dispose();
    }

    /// <summary>Sends GoAway, flushes pending frames for up to one second, and closes the connection.</summary>
    public async Task CloseAsync(YamuxGoAway reason = YamuxGoAway.Normal, IOException? fault = null)
    {
        using (Sending())
        {
            if (_fault is not null)
            {
                return;
            }

            _session.GoAway(reason);
        }

        await WaitForDrainAsync().WaitAsync(GoAwayTimeout, _time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Abort(fault ?? new IOException("The connection was closed by this peer."));
    }

    /// <summary>Closes the connection in the background. The caller may hold any lock.</summary>
    public void Evict()
    {
        IsEvicted = true;
        _ = Task.Run(
            () =>
            {
                // The GoAway keeps an honest peer from redialing. Waiting for a peer that does not read would keep the buffers alive.
                var reason = new StrangerLimitException();
                _ = CloseAsync(fault: reason);
                Abort(reason);
            },
            CancellationToken.None
        );
    }

    /// <inheritdoc cref="IPeerStream.Exempt"/>
    public void Exempt(PeerStream stream)
    {
        lock (_gate)
        {
            _exemptStreams += stream.IsExempt ? 0 : 1;
            stream.IsExempt = true;
            stream.State.AutoTuneLimit = uint.MaxValue;
            stream.Lease?.End();
        }
    }

    // Operations called by streams. Each updates the session under the lock and flushes the resulting frames.

    public void CloseWrite(PeerStream stream)
    {
        using var sending = Sending();
        OnActivity();
        stream.ThrowIfFaulted();
        _session.CloseWrite(stream.State);
        stream.OpenWindow();
    }

    public void Reset(PeerStream stream, IOException? reason = null)
    {
        using var sending = Sending();
        OnActivity();
        if (_fault is null)
        {
            var isUnanswered = stream.State is { Inbound: false, Acknowledged: false };
            _session.Reset(stream.State);
            if (isUnanswered)
            {
                // The remote peer need not answer a stream that was reset, and would then look unresponsive.
                _session.Ping(Now);
            }
        }

        stream.Fault(reason ?? new IOException("The stream was reset by this peer."));
        ReleaseSlotIfDisposed(stream);
    }

    /// <summary>Releases a disposed stream. Sends FIN if it was not sent yet, and discards any data that still arrives.</summary>
    public void Release(PeerStream stream)
    {
        using var sending = Sending();
        OnActivity();
        if (_fault is null)
        {
            if (!stream.State.IsRemoved)
            {
                var canDefer = CanDeferFin(stream);
                _session.CloseWrite(stream.State);
                _deferredBytes = canDefer ? _pending.Length : 0;
            }

            _session.Discard(stream.State, Now);
        }

        // A stream that waits for the remote peer'stream FIN still uses memory.
        stream.Lease?.End(keepsSlot: !stream.State.IsRemoved);
        _exemptStreams -= stream.IsExempt ? 1 : 0;
        stream.IsExempt = false;
        EndCounting(stream);
        stream.EndOfInput();
    }

    public void Consumed(PeerStream stream, uint count)
    {
        using var sending = Sending();
        if (_fault is null)
        {
            _session.Consumed(stream.State, count, Now);
        }
    }

    public void GrowWindow(PeerStream stream, uint size, bool isSpeculative)
    {
        // A speculative window leaves with the request. On loopback it is not needed, because a window update costs no time.
        using var sending = Sending(flushes: !isSpeculative);
        if (_fault is null && !(isSpeculative && IsLoopback))
        {
            _session.GrowWindow(stream.State, size, isSpeculative);
        }
    }

    private static void ReleaseSlotIfDisposed(PeerStream stream)
    {
        if (stream.State.Discarding)
        {
            stream.Lease?.End();
        }
    }

    private void CountBuffers()
    {
        if (_fault is null)
        {
            _buffers ??= Strangers.CreateLease(this);
            _buffers?.TryHold(_channel.MinimizeBuffers() + (_flushing ? _pending.Length + _spare.Length : 0), isAllocated: true);
        }
    }

    // Ticks are aligned to whole seconds, so that 1,000 connections wake the process once per second instead of 200 times.
    private void ScheduleTick(TimeSpan delay)
    {
        _isTickDueSoon = delay <= TickPeriod;
        _ticks?.Change(delay - TimeSpan.FromTicks((_time.GetElapsedTime(0) + delay).Ticks % TimeSpan.TicksPerSecond), Timeout.InfiniteTimeSpan);
    }

    /// <summary>Resumes the frequent checks, which an idle connection does not need. Called under the lock.</summary>
    private void OnActivity()
    {
        _host.Recovery.OnActivity();
        if (!_isTickDueSoon && _fault is null)
        {
            ScheduleTick(TickPeriod);
        }
    }

    private void Tick()
    {
        var isUnresponsive = false;
        IOException? end = null;
        using (Sending())
        {
            if (_fault is not null)
            {
                return;
            }

            try
            {
                var keepAlive = Inbound ? SwitchLimits.KeepAliveInterval + 3 * TickPeriod : SwitchLimits.KeepAliveInterval;
                var due = _session.Tick(Now, IsLoopback ? null : keepAlive);
                ScheduleTick(_awaitingResponseSince != 0 || _session.GoingAway || due - Now < TickPeriod ? TickPeriod : due - Now + TimeSpan.FromSeconds(1));
                isUnresponsive = IsResponseOverdue();
                _deferredBytes = 0;
                if (IsDrained())
                {
                    end = new IOException("The connection was closed after a GoAway.");
                }
            }
            catch (YamuxException e)
            {
                end = e;
                WasUnresponsive = true;
            }
        }

        if (end is not null)
        {
            Abort(end);
        }
        else if (isUnresponsive)
        {
            _host.Liveness.StartCheck(RemotePeer);
        }
    }

    private void Abort(IOException reason, bool isByRemote = false)
    {
        lock (_gate)
        {
            if (_fault is not null)
            {
                return;
            }

            WasRefused = isByRemote && !_hasReceived && !IsRelayed;
            WasUnresponsive |= !isByRemote && IsUnresponsive;
            _fault = reason;
            _pendingProbe?.TrySetResult();
            _pendingProbe = null;
            foreach (var stream in _session.Streams)
            {
                ((PeerStream)stream.Host!).Fault(reason);
            }

            while (_waitingWriters.TryDequeue(out var writer))
            {
                writer.TrySetResult();
            }
        }

        _logger.LogDebug("Connection with {Peer} closed: {Reason}", RemotePeer, reason.Message);
        (Chain ?? (IDisposable)_upgraded.Transport).Dispose();
        _closed.Cancel();
    }

    private static bool IsEndOfConnection(Exception e) => e is IOException or OperationCanceledException or ObjectDisposedException;

    private async Task WaitForBacklogAsync(CancellationToken cancellationToken)
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, ClosedToken);
        try
        {
            await _backlog.WaitAsync(linked.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            ThrowIfClosed();
            throw;
        }
    }

    private void ThrowIfClosed()
    {
        if (_fault is not null)
        {
            throw new IOException($"The connection to {RemotePeer} is closed: {_fault.Message}", _fault);
        }
    }
}
