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

/// <summary>
/// Sends and receives encrypted Noise frames over a stream. Only one read may be in progress at a time, and the caller must not write concurrently. This type
/// implements <see cref="IByteChannel"/> so that the muxer can be negotiated over it.
/// </summary>
internal sealed class SecureChannel(PlaintextChannel clear, NoiseSession session) : IByteChannel, IDisposable
{
    private readonly ReceiveBuffer _received = clear.Received;
    private readonly Stream _transport = clear.Transport;
    private int _leftover;

    /// <summary>Decrypts the next complete frame in place. Returns false if more bytes are needed. The plaintext is valid until the next call.</summary>
    /// <exception cref="NoiseException">The frame failed authentication.</exception>
    public bool TryReadFrame(out ReadOnlySpan<byte> plaintext)
    {
        var readable = _received.Readable;
        if (_leftover > 0)
        {
            // The negotiation already decrypted this frame and consumed part of it.
            plaintext = readable[.._leftover];
            _received.Consume(_leftover + CipherState.TagLength);
            _leftover = 0;
            return true;
        }

        plaintext = default;
        if (readable.Length < 2)
        {
            return false;
        }

        var length = BinaryPrimitives.ReadUInt16BigEndian(readable);
        if (readable.Length < 2 + length)
        {
            return false;
        }

        var frame = readable.Slice(2, length);
        var clearText = frame[..Math.Max(0, length - CipherState.TagLength)];
        session.Receive.Decrypt([], frame, clearText);
        _received.Consume(2 + length);
        plaintext = clearText;
        return true;
    }

    /// <summary>Reads more bytes from the transport. Returns false at the end of the stream.</summary>
    public async ValueTask<bool> FillAsync(CancellationToken cancellationToken)
    {
        var read = await _transport.ReadAsync(_received.GetWritableMemory(), cancellationToken).ConfigureAwait(false);
        _received.Advance(read);
        return read > 0;
    }

    /// <summary>Encrypts and sends the data buffered in <paramref name="frames"/>.</summary>
    public ValueTask SendAsync(NoiseFrameWriter frames, CancellationToken cancellationToken) =>
        _transport.WriteAsync(frames.Seal(session.Send), cancellationToken);

    public async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        while (_leftover == 0)
        {
            if (!TryDecryptNext() && !await FillAsync(cancellationToken).ConfigureAwait(false))
            {
                return 0;
            }
        }

        var count = Math.Min(buffer.Length, _leftover);
        _received.Readable[..count].CopyTo(buffer.Span);
        _received.Consume(count);
        _leftover -= count;
        if (_leftover == 0)
        {
            _received.Consume(CipherState.TagLength);
        }

        return count;
    }

    public async ValueTask WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken)
    {
        using var frames = new NoiseFrameWriter();
        frames.Append(data.Span);
        await SendAsync(frames, cancellationToken).ConfigureAwait(false);
    }

    public void Dispose()
    {
        session.Send.Dispose();
        session.Receive.Dispose();
        _received.Dispose();
    }

    /// <summary>Decrypts the next frame in place, without consuming it. The plaintext stays at the front of the buffer.</summary>
    private bool TryDecryptNext()
    {
        var readable = _received.Readable;
        if (readable.Length < 2)
        {
            return false;
        }

        var length = BinaryPrimitives.ReadUInt16BigEndian(readable);
        if (readable.Length < 2 + length)
        {
            return false;
        }

        var frame = readable.Slice(2, length);
        _leftover = Math.Max(0, length - CipherState.TagLength);
        session.Receive.Decrypt([], frame, frame[.._leftover]);
        _received.Consume(_leftover == 0 ? 2 + length : 2);
        return true;
    }
}
