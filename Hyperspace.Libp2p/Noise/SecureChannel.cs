using System.Buffers.Binary;

namespace Hyperspace.Libp2p.Noise;

/// <summary>The authenticated, ordered frames that carry a connection's Yamux session.</summary>
internal interface IFrameChannel : IDisposable
{
    bool TryReadFrame(out ReadOnlySpan<byte> plaintext);

    ValueTask<bool> FillAsync(CancellationToken cancellationToken);

    ValueTask SendAsync(NoiseFrameWriter frames, CancellationToken cancellationToken);

    /// <summary>Keeps the buffers as small as possible from now on, and returns their size in bytes.</summary>
    int MinimizeBuffers();
}

/// <summary>
/// Sends and receives encrypted Noise frames over a stream. Only one read may be in progress at a time, and the caller must not write concurrently. This type
/// implements <see cref="IByteChannel"/> so that the muxer can be negotiated over it.
/// </summary>
internal sealed class SecureChannel(PlaintextChannel clear, NoiseSession session) : IByteChannel, IFrameChannel
{
    private readonly ReceiveBuffer _received = clear.Received;
    private readonly Stream _transport = clear.Transport;

    // The rest of a frame that the muxer's negotiation has read in part.
    private ReadOnlyMemory<byte> _leftover;

    public int MinimizeBuffers()
    {
        _received.IsMinimal = true;
        return _received.Capacity;
    }

    /// <summary>Decrypts the next complete frame in place. Returns false if more bytes are needed. The plaintext is valid until the next call.</summary>
    /// <exception cref="NoiseException">The frame failed authentication.</exception>
    public bool TryReadFrame(out ReadOnlySpan<byte> plaintext)
    {
        var readable = _received.Readable;
        if (!_leftover.IsEmpty)
        {
            plaintext = _leftover.Span;
            _leftover = default;
            return true;
        }

        plaintext = default;
        if (readable.Length < 2)
        {
            _received.Trim();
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
        while (_leftover.IsEmpty)
        {
            if (TryReadFrame(out var frame))
            {
                _leftover = frame.ToArray();
            }
            else if (!await FillAsync(cancellationToken).ConfigureAwait(false))
            {
                return 0;
            }
        }

        var count = Math.Min(buffer.Length, _leftover.Length);
        _leftover[..count].CopyTo(buffer);
        _leftover = _leftover[count..];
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
}
