namespace Hyperspace.Libp2p;

/// <summary>A bidirectional byte channel that is used for protocol negotiation. It can be a plain socket, an encrypted socket or a stream.</summary>
internal interface IByteChannel
{
    /// <summary>Reads into the buffer and returns the number of bytes read, or 0 at the end of the stream.</summary>
    ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken);

    /// <summary>Writes and flushes all bytes.</summary>
    ValueTask WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken);
}
