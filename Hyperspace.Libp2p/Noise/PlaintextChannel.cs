using System.Buffers.Binary;

namespace Hyperspace.Libp2p.Noise;

/// <summary>A buffered, unencrypted channel over a transport, used for multistream-select and the Noise handshake.</summary>
internal sealed class PlaintextChannel(Stream transport) : IByteChannel
{
    public Stream Transport { get; } = transport;

    /// <summary>The received bytes that have not been consumed. After the handshake, the secure channel takes ownership of this buffer.</summary>
    public ReceiveBuffer Received { get; } = new();

    public async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        if (Received.Readable.IsEmpty && !await FillAsync(cancellationToken).ConfigureAwait(false))
        {
            return 0;
        }

        var count = Math.Min(buffer.Length, Received.Readable.Length);
        Received.Readable[..count].CopyTo(buffer.Span);
        Received.Consume(count);
        return count;
    }

    public ValueTask WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken) => Transport.WriteAsync(data, cancellationToken);

    /// <summary>Sends a length-prefixed handshake message in one write with the bytes that precede it.</summary>
    public ValueTask WriteHandshakeMessageAsync(ReadOnlySpan<byte> preceding, byte[] message, CancellationToken cancellationToken)
    {
        byte[] bytes = [.. preceding, 0, 0, .. message];
        BinaryPrimitives.WriteUInt16BigEndian(bytes.AsSpan(preceding.Length), (ushort)message.Length);
        return WriteAsync(bytes, cancellationToken);
    }

    /// <summary>Runs the rest of a Noise handshake using length-prefixed messages.</summary>
    /// <exception cref="IOException">The handshake failed, or the remote peer closed the connection.</exception>
    public async Task<NoiseSession> HandshakeAsync(NoiseHandshake handshake, CancellationToken cancellationToken)
    {
        while (!handshake.IsComplete)
        {
            if (handshake.NextMessage() is { } message)
            {
                await WriteHandshakeMessageAsync(default, message, cancellationToken).ConfigureAwait(false);
                continue;
            }

            int length;
            while (!HasCompleteFrame(out length))
            {
                if (!await FillAsync(cancellationToken).ConfigureAwait(false))
                {
                    throw new NoiseException("The remote peer closed the connection during the Noise handshake.");
                }
            }

            handshake.Receive(Received.Readable.Slice(2, length));
            Received.Consume(2 + length);
        }

        return handshake.Finish();
    }

    private bool HasCompleteFrame(out int length)
    {
        var readable = Received.Readable;
        length = readable.Length < 2 ? int.MaxValue : BinaryPrimitives.ReadUInt16BigEndian(readable);
        return readable.Length - 2 >= length;
    }

    private async ValueTask<bool> FillAsync(CancellationToken cancellationToken)
    {
        var read = await Transport.ReadAsync(Received.GetWritableMemory(), cancellationToken).ConfigureAwait(false);
        Received.Advance(read);
        return read > 0;
    }
}
