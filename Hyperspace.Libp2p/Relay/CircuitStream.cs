using Hyperspace.Libp2p.Traffic;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// Adapts a relayed stream so that it can serve as the transport of a connection. The relayed connection is then secured and multiplexed like any other
/// connection.
/// </summary>
internal sealed class CircuitStream : DuplexStream
{
    private readonly IPeerStream _stream;
    private readonly TaskCompletionSource _disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public CircuitStream(IPeerStream stream)
    {
        _stream = stream;

        // The relayed connection counts these bytes under its own protocols.
        stream.CountAs(null, TrafficKind.Exempt);
        stream.Exempt();
    }

    /// <summary>A task that completes when the relayed connection disposes the stream.</summary>
    public Task Disposed => _disposed.Task;

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        _stream.ReadAsync(buffer, cancellationToken);

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        _stream.WriteAsync(buffer, cancellationToken);

    protected override void Dispose(bool disposing)
    {
        if (disposing && _disposed.TrySetResult())
        {
            // This completes synchronously, so it does not need to be awaited.
            _ = _stream.DisposeAsync();
        }

        base.Dispose(disposing);
    }
}
