using Hyperspace.Libp2p.Yamux;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Tracks whether the remote peer responds, to detect a connection that a network change dropped silently. The properties and <see cref="MarkSuspect"/> are
/// thread-safe. Call the other methods under the connection's lock.
/// </summary>
internal sealed class ConnectionLiveness(YamuxSession session, TimeSpan handshakeRoundTrip, bool isLoopback, TimeProvider time, long startedAt)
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

    private long _lastReceivedAt = startedAt;
    private TaskCompletionSource? _pendingProbe;
    private long _probeGraceTicks;
    private long _probedAt;
    private long _awaitingResponseSince;
    private volatile bool _isMarkedSuspect;

    // Unlike other data, a new stream and a ping are always answered within a round trip.
    private long _unansweredSince;

    /// <summary>The smoothed round-trip time, up to two seconds. Until the first ping is answered, it is the duration of the handshake.</summary>
    public TimeSpan RoundTrip
    {
        get
        {
            var measured = session.SmoothedRoundTrip ?? handshakeRoundTrip;
            return measured < MaxRoundTrip ? measured : MaxRoundTrip;
        }
    }

    /// <summary>The time after which an unanswered stream or ping suggests that the connection is dead: two round trips, with a minimum.</summary>
    public TimeSpan ProbeDelay => TimeSpan.FromTicks(Math.Max(2 * RoundTrip.Ticks, (isLoopback ? LoopbackProbeDelay : MinProbeDelay).Ticks));

    /// <summary>Whether the connection may be dead, because a response is late or nothing has arrived since <see cref="MarkSuspect"/>.</summary>
    public bool IsSuspect => _isMarkedSuspect || IsUnansweredFor(ProbeDelay);

    /// <summary>Whether nothing has arrived for four round trips after a stream was opened or a probe was sent.</summary>
    public bool IsUnresponsive => IsUnansweredFor(PeerResponsiveness.GetTimeout(RoundTrip, IsSameMachine));

    /// <summary>Whether the connection is on loopback, and its round trips do not show a tunnel to a distant host.</summary>
    public bool IsSameMachine => isLoopback && PeerResponsiveness.GetLostTimeout(RoundTrip) == SwitchLimits.MinLostPeerTimeout;

    /// <summary>The timestamp at which data was last received.</summary>
    public long LastReceivedAt => Volatile.Read(ref _lastReceivedAt);

    /// <summary>Whether a probe started by <see cref="BeginProbe"/> is waiting for a response.</summary>
    public bool HasPendingProbe => Volatile.Read(ref _pendingProbe) is not null;

    /// <summary>The extra time that a probe gets on a slow path: two round trips, as measured before the probe. Zero on loopback.</summary>
    public TimeSpan ProbeGrace => TimeSpan.FromTicks(Volatile.Read(ref _probeGraceTicks));

    /// <summary>Whether a probe has been unanswered for longer than a normal round trip.</summary>
    public bool IsSilent => HasPendingProbe && time.GetElapsedTime(Volatile.Read(ref _probedAt)) >= SilenceThreshold + ProbeGrace;

    /// <summary>Whether sent data has gone unanswered for at least two seconds and no probe has been started yet.</summary>
    public bool IsAwaitingResponse
    {
        get
        {
            var since = Volatile.Read(ref _awaitingResponseSince);
            return since != 0 && !HasPendingProbe && time.GetElapsedTime(since) >= RemoteResponseTimeout;
        }
    }

    /// <summary>Whether any frame has arrived since the handshake.</summary>
    public bool HasReceived { get; set; }

    /// <summary>Whether data was sent after the last data arrived.</summary>
    public bool HasUnansweredData => Volatile.Read(ref _awaitingResponseSince) != 0;

    /// <summary>Marks the connection as possibly dead until data arrives. Call this before a probe.</summary>
    public void MarkSuspect() => _isMarkedSuspect = true;

    public void OnResponseExpected()
    {
        if (_unansweredSince == 0)
        {
            _unansweredSince = time.GetTimestamp();
        }
    }

    public void OnDataReceived()
    {
        Volatile.Write(ref _lastReceivedAt, time.GetTimestamp());
        _awaitingResponseSince = 0;

        // The read loop also gets here before its first read, when the first streams may already be open.
        if (HasReceived)
        {
            _unansweredSince = 0;
        }

        _isMarkedSuspect = false;
        EndProbe();
    }

    public bool IsResponseOverdue() => _awaitingResponseSince != 0 && _pendingProbe is null && time.GetElapsedTime(_awaitingResponseSince) >= ResponseTimeout;

    public void OnDataSent()
    {
        if (_awaitingResponseSince == 0)
        {
            _awaitingResponseSince = time.GetTimestamp();
        }
    }

    /// <summary>Starts a probe or joins the pending probe. The task completes when data arrives or <see cref="EndProbe"/> is called.</summary>
    public Task BeginProbe()
    {
        _probeGraceTicks = isLoopback ? 0 : 2 * RoundTrip.Ticks;
        if (_pendingProbe is null)
        {
            _probedAt = time.GetTimestamp();
            _pendingProbe = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }

        OnResponseExpected();
        return _pendingProbe.Task;
    }

    public void EndProbe()
    {
        _pendingProbe?.TrySetResult();
        _pendingProbe = null;
    }

    private bool IsUnansweredFor(TimeSpan duration)
    {
        var since = Volatile.Read(ref _unansweredSince);
        return since != 0 && time.GetElapsedTime(since) >= duration;
    }
}
