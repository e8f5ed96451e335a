namespace Hyperspace.Libp2p.Switch;

/// <content>Liveness probes, which detect connections that a network change dropped silently.</content>
internal sealed partial class PeerConnection
{
    /// <summary>
    /// How long to wait for any incoming data after data was sent. If nothing arrives within this time, the remote peer is pinged to check that the connection
    /// is alive.
    /// </summary>
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(5);

    // A little less than the interval between path checks, so that the check after a ping sees the silence.
    private static readonly TimeSpan SilenceThreshold = TimeSpan.FromMilliseconds(900);
    private static readonly TimeSpan RemoteResponseTimeout = TimeSpan.FromSeconds(2);

    // Bounds how far a remote peer can extend its own timeouts by delaying its responses.
    private static readonly TimeSpan MaxRoundTrip = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MinProbeDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan LoopbackProbeDelay = TimeSpan.FromSeconds(1);

    private TaskCompletionSource? _pendingProbe;
    private long _probeGraceTicks;
    private long _probedAt;
    private long _lastReceivedAt;
    private long _awaitingResponseSince;

    // Unlike other data, a new stream and a ping are always answered within a round trip.
    private long _unansweredSince;
    private volatile bool _isMarkedSuspect;

    /// <summary>The smoothed round-trip time, up to two seconds. Until the first ping is answered, it is the duration of the handshake.</summary>
    public TimeSpan RoundTrip
    {
        get
        {
            var measured = _session.SmoothedRoundTrip ?? _upgraded.HandshakeRoundTrip;
            return measured < MaxRoundTrip ? measured : MaxRoundTrip;
        }
    }

    /// <summary>The time after which an unanswered stream or ping suggests that the connection is dead: two round trips, with a minimum.</summary>
    public TimeSpan ProbeDelay => TimeSpan.FromTicks(Math.Max(2 * RoundTrip.Ticks, (IsLoopback ? LoopbackProbeDelay : MinProbeDelay).Ticks));

    /// <summary>Whether the connection may be dead, because a response is late or nothing has arrived since <see cref="MarkSuspect"/>.</summary>
    public bool IsSuspect => _isMarkedSuspect || IsUnansweredFor(ProbeDelay);

    /// <summary>Whether nothing has arrived for four round trips after a stream was opened or a probe was sent.</summary>
    public bool IsUnresponsive => IsUnansweredFor(PeerResponsiveness.GetTimeout(RoundTrip, IsSameMachine));

    /// <summary>Whether the connection is on loopback, and its round trips do not show a tunnel to a distant host.</summary>
    public bool IsSameMachine => IsLoopback && PeerResponsiveness.GetLostTimeout(RoundTrip) == SwitchLimits.MinLostPeerTimeout;

    /// <summary>Whether this peer closed the connection while the remote peer was unresponsive.</summary>
    public bool WasUnresponsive { get; private set; }

    /// <summary>The timestamp at which data was last received.</summary>
    public long LastReceivedAt => Volatile.Read(ref _lastReceivedAt);

    /// <summary>Whether a probe started by <see cref="ProbeAsync"/> is waiting for a response.</summary>
    public bool HasPendingProbe => Volatile.Read(ref _pendingProbe) is not null;

    /// <summary>The extra time that a probe gets on a slow path: two round trips, as measured before the probe. Zero on loopback.</summary>
    public TimeSpan ProbeGrace => TimeSpan.FromTicks(Volatile.Read(ref _probeGraceTicks));

    /// <summary>Whether a probe has been unanswered for longer than a normal round trip.</summary>
    public bool IsSilent => HasPendingProbe && _time.GetElapsedTime(Volatile.Read(ref _probedAt)) >= SilenceThreshold + ProbeGrace;

    /// <summary>Whether sent data has gone unanswered for at least two seconds and no probe has been started yet.</summary>
    public bool IsAwaitingResponse
    {
        get
        {
            var since = Volatile.Read(ref _awaitingResponseSince);
            return since != 0 && !HasPendingProbe && _time.GetElapsedTime(since) >= RemoteResponseTimeout;
        }
    }

    /// <summary>Pings the remote peer. The task completes when any data arrives or the connection closes.</summary>
    public Task ProbeAsync()
    {
        Task response;
        using (Sending())
        {
            if (_fault is not null)
            {
                return Task.CompletedTask;
            }

            if (_pendingProbe is not null)
            {
                OnActivity();
            }

            _probeGraceTicks = IsLoopback ? 0 : 2 * RoundTrip.Ticks;
            if (_pendingProbe is null)
            {
                _probedAt = _time.GetTimestamp();
                _pendingProbe = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            }

            response = _pendingProbe.Task;
            OnResponseExpected();
            _session.Ping(Now);
        }

        return response;
    }

    /// <inheritdoc cref="Yamux.YamuxSession.ConfirmReceipt"/>
    public void ConfirmReceipt()
    {
        using var sending = Sending();
        if (_fault is null)
        {
            _session.ConfirmReceipt();
            _deferredBytes = 0;
        }
    }

    /// <summary>Aborts a dead connection without sending GoAway.</summary>
    public void AbortAsDead() => Abort(new IOException("The connection is dead: the remote peer has stopped responding on it."));

    /// <summary>Marks the connection as possibly dead until data arrives. Call this before a probe.</summary>
    public void MarkSuspect() => _isMarkedSuspect = true;

    private bool IsUnansweredFor(TimeSpan duration)
    {
        var since = Volatile.Read(ref _unansweredSince);
        return since != 0 && _time.GetElapsedTime(since) >= duration;
    }

    // The methods below are called under the lock.

    private void OnResponseExpected()
    {
        if (_unansweredSince == 0)
        {
            _unansweredSince = _time.GetTimestamp();
        }
    }

    private void OnDataReceived()
    {
        Volatile.Write(ref _lastReceivedAt, _time.GetTimestamp());
        _awaitingResponseSince = 0;

        // The read loop also gets here before its first read, when the first streams may already be open.
        if (_hasReceived)
        {
            _unansweredSince = 0;
        }

        _isMarkedSuspect = false;
        _pendingProbe?.TrySetResult();
        _pendingProbe = null;
    }

    private void OnDataSent()
    {
        if (_awaitingResponseSince == 0)
        {
            _awaitingResponseSince = _time.GetTimestamp();
        }

        OnActivity();
    }

    private bool IsResponseOverdue() => _awaitingResponseSince != 0 && _pendingProbe is null && _time.GetElapsedTime(_awaitingResponseSince) >= ResponseTimeout;
}
