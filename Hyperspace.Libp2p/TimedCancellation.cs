namespace Hyperspace.Libp2p;

/// <summary>A cancellation source that is canceled when a timeout elapses on the injected clock or when any linked token is canceled.</summary>
internal sealed class TimedCancellation : IDisposable
{
    private readonly CancellationTokenSource _timer;
    private readonly CancellationTokenSource _linked;

    public TimedCancellation(TimeSpan timeout, TimeProvider time, params CancellationToken[] tokens)
    {
        _timer = new CancellationTokenSource(timeout, time);
        _linked = CancellationTokenSource.CreateLinkedTokenSource([_timer.Token, .. tokens]);
    }

    public CancellationToken Token => _linked.Token;

    /// <summary>Whether the timeout elapsed, regardless of the linked tokens.</summary>
    public bool TimedOut => _timer.IsCancellationRequested;

    /// <summary>Restarts the timeout from now. Has no effect if the timeout has already elapsed.</summary>
    public void Restart(TimeSpan timeout) => _timer.CancelAfter(timeout);

    public Task CancelAsync() => _linked.CancelAsync();

    public void Dispose()
    {
        _linked.Dispose();
        _timer.Dispose();
    }
}
