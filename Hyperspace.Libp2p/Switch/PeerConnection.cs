using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Multistream;
using Hyperspace.Libp2p.Noise;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Traffic;
using Hyperspace.Libp2p.Transports;
using Hyperspace.Libp2p.Yamux;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// A connection to a peer. One loop reads from the socket and passes the bytes to the Yamux session, whose events the <see cref="StreamDispatcher"/> applies.
/// The <see cref="ConnectionWriter"/> sends the outgoing frames. One lock serializes access to the session, and no code waits while holding that lock.
/// </summary>
internal sealed class PeerConnection
{
    private static readonly TimeSpan TickPeriod = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan GoAwayTimeout = TimeSpan.FromSeconds(1);

    // The remote peer normally closes a retired connection much earlier.
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(10);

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
    private readonly StreamDispatcher _dispatcher;
    private ITimer? _ticks;
    private bool _isTickDueSoon = true;
    private IOException? _fault;
    private StrangerPool.Lease? _buffers;
    private int _exemptStreams;
    private CancellationTokenSource _moveRequested = new();
    private long _retiredAt;

    public PeerConnection(UpgradedConnection upgraded, SwitchOptions options, Libp2pSwitch host)
    {
        _upgraded = upgraded;
        _options = options;
        _time = options.TimeProvider;
        _host = host;
        _logger = host.Logger;
        RemoteAddress = upgraded.RemoteAddress;
        Limited = upgraded.Limit.IsLimited;
        Chain = upgraded.IsChained ? new CircuitChain(upgraded.FirstFrame?.Id ?? Random.Shared.NextInt64(), _time) : null;
        _channel = Chain ?? (IFrameChannel)upgraded.Channel;
        _backlog = new SemaphoreSlim(options.Yamux.AckBacklog);
        _startedAt = _time.GetTimestamp();
        LastUsedAt = _startedAt;
        ClosedToken = _closed.Token;
        IsRelayed = upgraded.RemoteAddress.IsRelayed;
        IsLoopback = IsOnThisMachine(upgraded.RemoteAddress);
        _dispatcher = new StreamDispatcher(this, host, _backlog);
        _session = new YamuxSession(!upgraded.Inbound, options.Yamux, _dispatcher);
        Writer = new ConnectionWriter(this, _gate, _session, _channel, _time, _logger);
        Liveness = new ConnectionLiveness(_session, upgraded.HandshakeRoundTrip, IsLoopback, _time, _startedAt);
        Traffic = new ConnectionTraffic(host.Traffic, upgraded.Inbound, _time);
    }

    public ConnectionWriter Writer { get; }

    public ConnectionLiveness Liveness { get; }

    public ConnectionTraffic Traffic { get; }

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

    /// <summary>The protocols in the remote peer's latest Identify message, or null before the first message. Set by the switch.</summary>
    public IReadOnlyList<string>? RemoteProtocols { get; set; }

    /// <inheritdoc cref="UpgradedConnection.AcceptsEarlyData"/>
    public bool AcceptsEarlyData => _upgraded.AcceptsEarlyData;

    /// <summary>Whether this peer closed the connection while the remote peer was unresponsive.</summary>
    public bool WasUnresponsive { get; private set; }

    /// <summary>Whether an RPC is in flight or still arriving. A limited connection has no other lasting streams.</summary>
    public bool CarriesRequests => Traffic.HasOpenRequests || (Limited && StreamCount > 0);

    /// <summary>Whether the connection passes through a relay.</summary>
    public bool IsRelayed { get; }

    /// <summary>Whether the remote host, or the relay, is this machine.</summary>
    public bool IsLoopback { get; }

    /// <summary>Whether an Identify message has arrived, which proves that the remote peer accepted the connection.</summary>
    public bool IsIdentified { get; set; }

    /// <summary>The preference for new streams: 0 for a direct connection, 1 for an unlimited circuit and 2 for a limited circuit.</summary>
    public int Rank
    {
        get
        {
            if (Limited)
            {
                return 2;
            }

            if (IsRelayed)
            {
                return 1;
            }

            return 0;
        }
    }

    /// <inheritdoc cref="IPeerStream.MoveRequested"/>
    public CancellationToken MoveRequested => Volatile.Read(ref _moveRequested).Token;

    /// <summary>The time since the connection was established, which is the clock of the Yamux session.</summary>
    public TimeSpan Now => _time.GetElapsedTime(_startedAt);

    public bool IsClosed => _fault is not null;

    /// <inheritdoc cref="UpgradedConnection.HandshakeRoundTrip"/>
    public TimeSpan HandshakeRoundTrip => _upgraded.HandshakeRoundTrip;

    /// <summary>Runs the connection until it closes. Does not throw.</summary>
    public async Task RunAsync()
    {
        using (Writer.Sending())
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
        await Writer.WaitForDrainAsync().ConfigureAwait(false);
        await _ticks.DisposeAsync().ConfigureAwait(false);
        _channel.Dispose();
        Writer.Dispose();
    }

    /// <summary>Sends GoAway, flushes pending frames for up to one second, and closes the connection.</summary>
    public async Task CloseAsync(YamuxGoAway reason = YamuxGoAway.Normal, IOException? fault = null)
    {
        using (Writer.Sending())
        {
            if (_fault is not null)
            {
                return;
            }

            _session.GoAway(reason);
        }

        await Writer.WaitForDrainAsync().WaitAsync(GoAwayTimeout, _time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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

    public void CloseWrite(PeerStream stream)
    {
        using var sending = Writer.Sending();
        OnActivity();
        stream.ThrowIfFaulted();
        _session.CloseWrite(stream.State);
        stream.OpenWindow();
    }

    public void Reset(PeerStream stream, IOException? reason = null)
    {
        using var sending = Writer.Sending();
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
        stream.ReleaseSlotIfDisposed();
    }

    /// <summary>Releases a disposed stream. Sends FIN if it was not sent yet, and discards any data that still arrives.</summary>
    public void Release(PeerStream stream)
    {
        using var sending = Writer.Sending();
        OnActivity();
        if (_fault is null)
        {
            if (!stream.State.IsRemoved)
            {
                Writer.AppendFin(stream);
            }

            _session.Discard(stream.State, Now);
        }

        // A stream that waits for the remote peer's FIN still uses memory.
        stream.Lease?.End(keepsSlot: !stream.State.IsRemoved);
        _exemptStreams -= stream.IsExempt ? 1 : 0;
        stream.IsExempt = false;
        Traffic.EndCounting(stream);
        stream.EndOfInput();
    }

    public void Consumed(PeerStream stream, uint count)
    {
        using var sending = Writer.Sending();
        if (_fault is null)
        {
            _session.Consumed(stream.State, count, Now);
        }
    }

    public void GrowWindow(PeerStream stream, uint size, bool isSpeculative)
    {
        // A speculative window leaves with the request. On loopback it is not needed, because a window update costs no time.
        using var sending = Writer.Sending(flushes: !isSpeculative);
        if (_fault is null && !(isSpeculative && IsLoopback))
        {
            _session.GrowWindow(stream.State, size, isSpeculative);
        }
    }

    /// <summary>Opens a stream and negotiates the first of <paramref name="protocols"/> that the remote peer supports.</summary>
    /// <exception cref="IOException">The connection is closed, or the remote peer supports none of the protocols.</exception>
    public async Task<PeerStream> OpenAsync(IReadOnlyList<string> protocols, CancellationToken cancellationToken)
    {
        if (!_backlog.Wait(0, CancellationToken.None))
        {
            await WaitForBacklogAsync(cancellationToken).ConfigureAwait(false);
        }

        PeerStream stream;
        var isOptimistic = CanOpenOptimistically(protocols[0]);
        var proposal = new MultistreamDialer(isOptimistic && protocols.Count > 1 ? [protocols[0]] : protocols);
        lock (_gate)
        {
            // The backlog slot is not released on failure, because this connection cannot open any more streams.
            ThrowIfClosed();
            stream = new PeerStream(this, _session.Open(Now));
            OnDataSent();
            Liveness.OnResponseExpected();
            if (isOptimistic)
            {
                // The proposal is sent together with the first write.
                _session.Write(stream.State, proposal.Start().Span);
                stream.SetPendingProposal(protocols[0], proposal);
                return stream;
            }
        }

        try
        {
            stream.Protocol = await stream.NegotiateAsync(proposal, SwitchLimits.NegotiationTimeout, _time, cancellationToken).ConfigureAwait(false);
            return stream;
        }
        catch
        {
            stream.Reset();
            await stream.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Completes an optimistic negotiation by reading the remote peer's response. Returns the failure, or null if the protocol was accepted.</summary>
    public async Task<IOException?> CompleteNegotiationAsync(PeerStream stream, IByteChannel channel, MultistreamDialer proposal)
    {
        // Flush the proposal, in case the caller reads before writing.
        Writer.Sending().Dispose();
        try
        {
            await channel.NegotiateAsync(proposal, SwitchLimits.NegotiationTimeout, _time, CancellationToken.None, isStarted: true).ConfigureAwait(false);
            return null;
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The acceptance precedes everything else that the remote peer sends on the stream, so without it no handler has run.
            var isRejected = proposal.IsRejected || stream.IsEndedByRemote || WasRefused;
            stream.Reset();
            return isRejected
                ? new StreamRejectedException($"The remote peer rejected the stream for {stream.Protocol}: {e.Message}", e)
                : e as IOException ?? stream.CreateClosedException();
        }
    }

    /// <summary>Waits for a task that needs a response. Returns false if this connection is silent while another connection to the peer responds.</summary>
    public ValueTask<bool> WaitForResponseAsync(Task response) => _host.Liveness.WaitForResponseAsync(this, response, runOnLimited: true);

    /// <summary>Pings the remote peer. The task completes when any data arrives or the connection closes.</summary>
    public Task ProbeAsync()
    {
        using (Writer.Sending())
        {
            if (_fault is not null)
            {
                return Task.CompletedTask;
            }

            if (Liveness.HasPendingProbe)
            {
                OnActivity();
            }

            var response = Liveness.BeginProbe();
            _session.Ping(Now);
            return response;
        }
    }

    /// <inheritdoc cref="Yamux.YamuxSession.ConfirmReceipt"/>
    public void ConfirmReceipt()
    {
        using var sending = Writer.Sending();
        if (_fault is null)
        {
            _session.ConfirmReceipt();
            Writer.ReleaseDeferred();
        }
    }

    /// <summary>Aborts a dead connection without sending GoAway.</summary>
    public void AbortAsDead() => Abort(new IOException("The connection is dead: the remote peer has stopped responding on it."));

    public List<PeerStream> GetCappedCalls()
    {
        lock (_gate)
        {
            return [.. _session.Streams.Select(stream => stream.Host).OfType<PeerStream>().Where(stream => stream.IsCappedCall)];
        }
    }

    /// <summary>
    /// Returns whether this connection makes another connection redundant. If both have the same rank, the same side must have dialed both. Otherwise, the
    /// two peers could disagree about which connection is older, and each would close a different one.
    /// </summary>
    public bool Replaces(PeerConnection other)
    {
        if (Rank != other.Rank)
        {
            return Rank < other.Rank;
        }

        if (Limited)
        {
            return Inbound == other.Inbound && StartedAt > other.StartedAt;
        }

        return !Inbound && !other.Inbound && StartedAt < other.StartedAt && RemoteAddress.Equals(other.RemoteAddress);
    }

    /// <summary>Asks the open streams to continue on another connection.</summary>
    public void RequestMove() => _ = Interlocked.Exchange(ref _moveRequested, new()).CancelAsync();

    /// <summary>
    /// Asks the open streams to move, or sends GoAway if there are none. Streams that the remote peer opens before it receives the GoAway are still served.
    /// </summary>
    public void Retire()
    {
        using (Writer.Sending())
        {
            if (IsUsable && _session.StreamCount == 0)
            {
                _retiredAt = _time.GetTimestamp();
                _session.Drain();
                OnActivity();
            }
        }

        RequestMove();
    }

    /// <summary>Closes the connection if a GoAway was exchanged and no more streams can arrive.</summary>
    public Task CloseIfDrainedAsync()
    {
        lock (_gate)
        {
            if (!IsDrained())
            {
                return Task.CompletedTask;
            }
        }

        return CloseAsync();
    }

    /// <summary>Charges the connection's buffers to the strangers' pool. Called under the lock.</summary>
    public void CountBuffers()
    {
        if (_fault is null)
        {
            _buffers ??= Strangers.CreateLease(this);
            _buffers?.TryHold(_channel.MinimizeBuffers() + Writer.FlushingBytes, isAllocated: true);
        }
    }

    /// <summary>Resumes the frequent checks, which an idle connection does not need. Called under the lock.</summary>
    public void OnActivity()
    {
        _host.Recovery.OnActivity();
        if (!_isTickDueSoon && _fault is null)
        {
            ScheduleTick(TickPeriod);
        }
    }

    /// <summary>Closes the connection without sending GoAway, and fails its streams.</summary>
    public void Abort(IOException reason, bool isByRemote = false)
    {
        lock (_gate)
        {
            if (_fault is not null)
            {
                return;
            }

            WasRefused = isByRemote && !Liveness.HasReceived && !IsRelayed;
            WasUnresponsive |= !isByRemote && Liveness.IsUnresponsive;
            _fault = reason;
            Liveness.EndProbe();
            foreach (var stream in _session.Streams)
            {
                ((PeerStream)stream.Host!).Fault(reason);
            }

            Writer.WakeAllWriters();
        }

        _logger.LogDebug("Connection with {Peer} closed: {Reason}", RemotePeer, reason.Message);
        (Chain ?? (IDisposable)_upgraded.Transport).Dispose();
        _closed.Cancel();
    }

    public static bool IsEndOfConnection(Exception e) => e is IOException or OperationCanceledException or ObjectDisposedException;

    /// <inheritdoc cref="IPeerStream.CountAs"/>
    public void CountAs(PeerStream stream, TrafficAccount? account, TrafficKind kind)
    {
        lock (_gate)
        {
            Traffic.CountAs(stream, account, kind);
        }
    }

    /// <summary>Starts waiting for a response to sent data. Called under the lock.</summary>
    public void OnDataSent()
    {
        Liveness.OnDataSent();
        OnActivity();
    }

    // Ticks are aligned to whole seconds, so that 1,000 connections wake the process once per second instead of 200 times.
    private void ScheduleTick(TimeSpan delay)
    {
        _isTickDueSoon = delay <= TickPeriod;
        _ticks?.Change(delay - TimeSpan.FromTicks((_time.GetElapsedTime(0) + delay).Ticks % TimeSpan.TicksPerSecond), Timeout.InfiniteTimeSpan);
    }

    private void Tick()
    {
        var isUnresponsive = false;
        IOException? end = null;
        using (Writer.Sending())
        {
            if (_fault is not null)
            {
                return;
            }

            try
            {
                var keepAlive = Inbound ? SwitchLimits.KeepAliveInterval + 3 * TickPeriod : SwitchLimits.KeepAliveInterval;
                var due = _session.Tick(Now, IsLoopback ? null : keepAlive);
                ScheduleTick(Liveness.HasUnansweredData || _session.GoingAway || due - Now < TickPeriod ? TickPeriod : due - Now + TimeSpan.FromSeconds(1));
                isUnresponsive = Liveness.IsResponseOverdue();
                Writer.ReleaseDeferred();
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

    // If the connection may be dead or the protocol unsupported, waiting for the negotiation proves that a failed request was never sent.
    private bool CanOpenOptimistically(string protocol) =>
        AcceptsEarlyData && !Liveness.IsSuspect && _options.OptimisticProtocols.Contains(protocol) && RemoteProtocols?.Contains(protocol) != false;

    private static bool IsOnThisMachine(Multiaddr address) => PublicAddress.IsLoopback(address) || address.Components is [{ Value: "localhost" }, ..];

    // Called under the lock.
    private bool IsDrained()
    {
        if (_session is not { GoingAway: true, StreamCount: 0 })
        {
            return false;
        }

        return !_session.IsDraining || _time.GetElapsedTime(_retiredAt) >= DrainTimeout;
    }

    /// <summary>Reads until the connection ends and returns the reason.</summary>
    private async Task<IOException> ReadAsync()
    {
        while (true)
        {
            var isPartial = true;
            while (_channel.TryReadFrame(out var plaintext))
            {
                isPartial = false;
                lock (_gate)
                {
                    Liveness.HasReceived = true;
                    _dispatcher.Receive(_session, plaintext);
                    if (Writer.HasOverflowed)
                    {
                        throw new YamuxException("The remote peer keeps sending frames that require a response, but is not reading the responses.");
                    }
                }
            }

            using (Writer.Sending())
            {
                Liveness.OnDataReceived();
                CountBuffers();
                if (_fault is null && _session.ConfirmProgress(Now, isPartial))
                {
                    Writer.ReleaseDeferred();
                }
            }

            if (!await _channel.FillAsync(ClosedToken).ConfigureAwait(false))
            {
                return new IOException("The remote peer closed the connection.");
            }
        }
    }
}
