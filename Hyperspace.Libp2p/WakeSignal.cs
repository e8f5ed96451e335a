using System.Threading.Channels;

namespace Hyperspace.Libp2p;

/// <summary>Ends the wait of a background loop early. Signals that arrive while the loop is busy end its next wait.</summary>
public sealed class WakeSignal
{
    private readonly Channel<bool> _signals = Channel.CreateBounded<bool>(1);

    /// <summary>Wakes the loop. Does not block.</summary>
    public void Set() => _signals.Writer.TryWrite(true);

    /// <summary>Waits for a signal, the timeout or cancellation, without throwing.</summary>
    public async Task WaitAsync(TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        using var timed = new TimedCancellation(timeout, time, cancellationToken);
        Task signaled = _signals.Reader.ReadAsync(timed.Token).AsTask();
        await signaled.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
