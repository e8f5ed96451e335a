namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Tracks whether a stream is being read or has been closed, so that its buffers are released safely. If the stream is closed during a read, the operation that
/// finishes last releases the buffers. Each state change is a single atomic operation, which prevents races.
/// </summary>
internal struct ReaderState
{
    private const int Reading = 1;
    private const int Closed = 2;

    private int _state;

    /// <summary>Marks the start of a read.</summary>
    /// <exception cref="InvalidOperationException">Another read is in progress.</exception>
    /// <exception cref="ObjectDisposedException">The stream was closed.</exception>
    public void Begin()
    {
        switch (Interlocked.CompareExchange(ref _state, Reading, 0))
        {
            case 0:
                return;
            case Reading:
                throw new InvalidOperationException("Concurrent reads on a stream are not supported.");
            default:
                throw new ObjectDisposedException(nameof(PeerStream));
        }
    }

    /// <summary>Marks the end of a read. Returns true if the stream was closed during the read, in which case the caller must release the buffers.</summary>
    public bool End() => (Interlocked.And(ref _state, ~Reading) & Closed) != 0;

    /// <summary>
    /// Marks the stream as closed. May be called repeatedly. Returns true if no read is in progress, in which case the caller must release the buffers.
    /// </summary>
    public bool Close() => Interlocked.Or(ref _state, Closed) == 0;
}
