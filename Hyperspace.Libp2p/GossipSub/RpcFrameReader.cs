using System.Buffers;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Splits a stream into frames that have a uvarint length prefix. The buffer grows only as bytes arrive, so a large declared length does not cause a large
/// allocation.
/// </summary>
internal sealed class RpcFrameReader(IPeerStream stream, int maxFrameSize) : IDisposable
{
    private const int InitialBufferSize = 4 << 10;
    private const int BatchBufferSize = 64 << 10;
    private byte[] _buffer = ArrayPool<byte>.Shared.Rent(InitialBufferSize);
    private int _start;
    private int _end;
    private int _incompleteFrameSize;

    /// <summary>Reads the next frame, or returns null at the end of the stream. The frame is valid until the next call.</summary>
    /// <exception cref="InvalidDataException">The length prefix is invalid or exceeds the limit, or the stream ended in the middle of a frame.</exception>
    public async ValueTask<ReadOnlyMemory<byte>?> ReadAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (TryParseFrame(out var frame))
            {
                return frame;
            }

            if (_incompleteFrameSize > MessageFraming.ChunkSize)
            {
                return await ReadLargeFrameAsync(cancellationToken).ConfigureAwait(false);
            }

            EnsureBufferSpace();
            stream.Reserve(_buffer.Length);
            var count = await stream.ReadAsync(_buffer.AsMemory(_end), cancellationToken).ConfigureAwait(false);
            if (count == 0)
            {
                if (_start != _end)
                {
                    throw new InvalidDataException("The stream ended in the middle of a GossipSub RPC.");
                }

                return null;
            }

            _end += count;
        }
    }

    /// <summary>
    /// Reads another frame if one is already buffered. This call does not invalidate the frames returned earlier. All these frames stay valid until the next
    /// asynchronous read.
    /// </summary>
    /// <exception cref="InvalidDataException">The length prefix is invalid or exceeds the limit.</exception>
    public bool TryRead(out ReadOnlyMemory<byte> frame) => TryParseFrame(out frame);

    public void Dispose()
    {
        if (_buffer.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
            _buffer = [];
        }
    }

    private async ValueTask<ReadOnlyMemory<byte>> ReadLargeFrameAsync(CancellationToken cancellationToken)
    {
        var head = _buffer.AsMemory((_start + Varint.SizeOf((ulong)_incompleteFrameSize)).._end);
        _start = _end;
        try
        {
            return await stream.ReadBodyAsync(_incompleteFrameSize, head, null, cancellationToken).ConfigureAwait(false);
        }
        catch (EndOfStreamException e)
        {
            throw new InvalidDataException("The stream ended in the middle of a GossipSub RPC.", e);
        }
    }

    private bool TryParseFrame(out ReadOnlyMemory<byte> frame)
    {
        frame = default;
        _incompleteFrameSize = 0;
        switch (Varint.TryRead(_buffer.AsSpan(_start, _end - _start), out var length, out var prefix))
        {
            case OperationStatus.InvalidData:
                throw new InvalidDataException("Invalid GossipSub RPC length prefix: expected a varint.");
            case OperationStatus.NeedMoreData:
                return false;
        }

        if (length > (ulong)maxFrameSize)
        {
            throw new InvalidDataException($"The GossipSub RPC is {length} bytes; the maximum is {maxFrameSize}.");
        }

        if ((ulong)(_end - _start - prefix) < length)
        {
            _incompleteFrameSize = (int)length;
            return false;
        }

        frame = _buffer.AsMemory(_start + prefix, (int)length);
        _start += prefix + (int)length;
        return true;
    }

    private void EnsureBufferSpace()
    {
        if (_start == _end)
        {
            _start = 0;
            _end = 0;
        }
        else if (_end == _buffer.Length)
        {
            ReplaceBuffer(Math.Min(2 * _buffer.Length, BatchBufferSize));
        }
    }

    private void ReplaceBuffer(int size)
    {
        var next = ArrayPool<byte>.Shared.Rent(size);
        _buffer.AsSpan(_start, _end - _start).CopyTo(next);
        ArrayPool<byte>.Shared.Return(_buffer);
        _buffer = next;
        _end -= _start;
        _start = 0;
    }
}
