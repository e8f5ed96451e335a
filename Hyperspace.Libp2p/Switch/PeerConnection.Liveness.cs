namespace Hyperspace.Libp2p.Switch;

/// <content>Liveness probes, which detect connections that a network change dropped silently.</content>
internal sealed partial class PeerConnection
{
    /// <summary>
    /// How long to wait for any incoming data after data was sent. If nothing arrives within this time, the remote peer is pinged to check that the connection
    /// is alive.
    /// </summary>
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(5);

    private TaskCompletionSource? _pendingProbe;
    private long _lastReceivedAt;
    private long _awaitingResponseSince;

    /// <summary>The timestamp at which data was last received.</summary>
    public long LastReceivedAt => Volatile.Read(ref _lastReceivedAt);

    /// <summary>Whether a probe started by <see cref="ProbeAsync"/> is waiting for a response.</summary>
    public bool HasPendingProbe => Volatile.Read(ref _pendingProbe) is not null;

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

            response = (_pendingProbe ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            _session.Ping(Now);
            flush = BeginFlush();
        }

        StartFlush(flush);
        return response;
    }

    /// <summary>Aborts a dead connection without sending GoAway.</summary>
    public void AbortAsDead() =>
        Abort(new IOException("The connection is dead: the remote peer has stopped responding on this connection but still responds on another one."));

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
