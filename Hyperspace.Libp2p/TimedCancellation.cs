namespace Hyperspace.Libp2p;

/// <summary>A cancellation source that is canceled when a timeout elapses on the injected clock or when any linked token is canceled.</summary>
public sealed class TimedCancellation : IDisposable
{
    private readonly CancellationTokenSource _timer;
    private readonly CancellationTokenSource _linked;

    /// <summary>Starts the timeout.</summary>
    public TimedCancellation(TimeSpan timeout, TimeProvider time, params ReadOnlySpan<CancellationToken> tokens)
    {
        _timer = new CancellationTokenSource(timeout, time);
        _linked = CancellationTokenSource.CreateLinkedTokenSource([_timer.Token, .. tokens]);
    }

    /// <summary>The token that is canceled by the timeout, by a linked token or by <see cref="CancelAsync"/>.</summary>
    public CancellationToken Token => _linked.Token;

    /// <summary>Whether the timeout elapsed, regardless of the linked tokens.</summary>
    public bool TimedOut => _timer.IsCancellationRequested;

    /// <summary>Restarts the timeout from now. Has no effect if the timeout has already elapsed.</summary>
#pragma warning disable RS0030 // This source was created with the injected clock.
    public void Restart(TimeSpan timeout) => _timer.CancelAfter(timeout);
#pragma warning restore RS0030

    /// <summary>Cancels the token now.</summary>
    public Task CancelAsync() => _linked.CancelAsync();

    /// <inheritdoc/>
    public void Dispose()
    {
        _linked.Dispose();
        _timer.Dispose();
    }
}
