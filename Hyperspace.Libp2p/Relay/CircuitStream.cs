using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// Adapts a relayed stream so that it can serve as the transport of a connection. The relayed connection is then secured and multiplexed like any other
/// connection.
/// </summary>
internal sealed class CircuitStream(IPeerStream stream) : DuplexStream
{
    private readonly TaskCompletionSource _disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>A task that completes when the relayed connection disposes the stream.</summary>
    public Task Disposed => _disposed.Task;

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) => stream.ReadAsync(buffer, cancellationToken);

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        stream.WriteAsync(buffer, cancellationToken);

    protected override void Dispose(bool disposing)
    {
        if (disposing && _disposed.TrySetResult())
        {
            // This completes synchronously, so it does not need to be awaited.
            _ = stream.DisposeAsync();
        }

        base.Dispose(disposing);
    }
}
