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
    private static readonly TimeSpan MaxProbeGrace = TimeSpan.FromSeconds(4);

    private TaskCompletionSource? _pendingProbe;
    private long _probeGraceTicks;
    private long _probedAt;
    private long _lastReceivedAt;
    private long _awaitingResponseSince;

    /// <summary>The timestamp at which data was last received.</summary>
    public long LastReceivedAt => Volatile.Read(ref _lastReceivedAt);

    /// <summary>Whether a probe started by <see cref="ProbeAsync"/> is waiting for a response.</summary>
    public bool HasPendingProbe => Volatile.Read(ref _pendingProbe) is not null;

    /// <summary>The extra time that a probe gets on a slow path: two round trips, as measured before the probe. Zero on loopback.</summary>
    public TimeSpan ProbeGrace => TimeSpan.FromTicks(Volatile.Read(ref _probeGraceTicks));

    /// <summary>Whether a probe has been unanswered for longer than a normal round trip.</summary>
    public bool IsSilent => HasPendingProbe && _time.GetElapsedTime(Volatile.Read(ref _probedAt)) >= SilenceThreshold + ProbeGrace;

    /// <summary>Whether data was sent two seconds ago, nothing has arrived since, and no probe was started yet.</summary>
    public bool IsAwaitingResponse =>
        Volatile.Read(ref _awaitingResponseSince) is not 0 and var since && !HasPendingProbe && _time.GetElapsedTime(since) >= RemoteResponseTimeout;

    /// <summary>Pings the remote peer. The task completes when any data arrives or the connection closes.</summary>
    public Task ProbeAsync()
    {
        Task response;
        bool flush;
        lock (_gate)
        {
            if (_fault is not null)
            {
                return Task.CompletedTask;
            }

            _probeGraceTicks = IsLoopback ? 0 : Math.Min(2 * _session.RoundTrip.GetValueOrDefault().Ticks, MaxProbeGrace.Ticks);
            _probedAt = _pendingProbe is null ? _time.GetTimestamp() : _probedAt;
            response = (_pendingProbe ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            _session.Ping(Now);
            flush = BeginFlush();
        }

        StartFlush(flush);
        return response;
    }

    /// <inheritdoc cref="Yamux.YamuxSession.ConfirmReceipt"/>
    public void ConfirmReceipt()
    {
        bool flush;
        lock (_gate)
        {
            if (_fault is not null)
            {
                return;
            }

            _session.ConfirmReceipt();
            flush = BeginFlush();
        }

        StartFlush(flush);
    }

    /// <summary>Aborts a dead connection without sending GoAway.</summary>
    public void AbortAsDead() => Abort(new IOException("The connection is dead: the remote peer has stopped responding on it."));

    // The methods below are called under the lock.

    private void OnDataReceived()
    {
        Volatile.Write(ref _lastReceivedAt, _time.GetTimestamp());
        _awaitingResponseSince = 0;
        _pendingProbe?.TrySetResult();
        _pendingProbe = null;
    }

    private void OnDataSent() => _awaitingResponseSince = _awaitingResponseSince == 0 ? _time.GetTimestamp() : _awaitingResponseSince;

    private bool IsResponseOverdue() => _awaitingResponseSince != 0 && _pendingProbe is null && _time.GetElapsedTime(_awaitingResponseSince) >= ResponseTimeout;
}
