namespace Hyperspace.Libp2p.Switch;

/// <content>Liveness probes, which detect connections that a network change dropped silently.</content>
internal sealed partial class PeerConnection
{
    /// <summary>The maximum time after a send without receiving any data before the connection is probed.</summary>
    private static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(5);

    private TaskCompletionSource? _question;
    private long _heardAt;
    private long _unheardSince;

    /// <summary>The timestamp at which data was last received.</summary>
    public long HeardAt => Volatile.Read(ref _heardAt);

    /// <summary>Whether a probe started by <see cref="AskAsync"/> is waiting for a response.</summary>
    public bool IsSilent => Volatile.Read(ref _question) is not null;

    /// <summary>Pings the remote peer. The task completes when any data arrives or the connection closes.</summary>
    public Task AskAsync()
    {
        Task answer;
        bool flush;
        lock (_gate)
        {
            if (_fault is not null)
            {
                return Task.CompletedTask;
            }

            answer = (_question ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            _session.Ping(Now);
            flush = BeginFlush();
        }

        StartFlush(flush);
        return answer;
    }

    /// <summary>Aborts a dead connection without sending GoAway.</summary>
    public void GiveUp() => Abort(new IOException("The connection is dead: the peer responds only on another connection."));

    // The methods below are called under the lock.

    private void Heard()
    {
        Volatile.Write(ref _heardAt, _time.GetTimestamp());
        _unheardSince = 0;
        _question?.TrySetResult();
        _question = null;
    }

    private void Said() => _unheardSince = _unheardSince == 0 ? _time.GetTimestamp() : _unheardSince;

    private bool IsTooSilent() => _unheardSince != 0 && _question is null && _time.GetElapsedTime(_unheardSince) >= MaxSilence;
}
