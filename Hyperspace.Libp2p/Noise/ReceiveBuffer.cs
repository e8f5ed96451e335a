using System.Buffers;

namespace Hyperspace.Libp2p.Noise;

/// <summary>
/// Buffers the bytes received from a socket until they are consumed. The buffer grows, up to 256 KiB, as long as reads keep filling it. It shrinks when traffic
/// drops.
/// </summary>
internal sealed class ReceiveBuffer : IDisposable
{
    private const int MinSize = 4 * 1024;
    private const int MaxSize = 256 * 1024;
    private const int SmallReadsBeforeShrink = 32;
    private byte[] _buffer = ArrayPool<byte>.Shared.Rent(MinSize);
    private int _start;
    private int _end;
    private int _smallReads;
    private bool _filled;

    /// <summary>The received bytes that have not been consumed.</summary>
    public Span<byte> Readable => _buffer.AsSpan(_start, _end - _start);

    /// <summary>The size of the buffer, in bytes.</summary>
    public int Capacity => _buffer.Length;

    /// <summary>Whether the buffer grows only to fit a frame, and shrinks as soon as it is empty.</summary>
    public bool IsMinimal { get; set; }

    /// <summary>Returns free space for the next read. The result is never empty.</summary>
    public Memory<byte> GetWritableMemory()
    {
        var unread = _end - _start;
        var size = _buffer.Length;
        var isFull = unread == size;
        var isBusy = _filled && !IsMinimal && size < MaxSize;
        var isOversized = _smallReads >= SmallReadsBeforeShrink && size > 2 * MinSize;
        var isTailShort = size - _end < size / 4;
        if (IsMinimal && isFull && size < MaxSize / 2)
        {
            Resize(MaxSize / 2);
        }
        else if (isFull || isBusy)
        {
            Resize(Math.Min(Math.Max(2 * size, unread + MinSize), 2 * MaxSize));
        }
        else if (unread == 0 && isOversized)
        {
            Resize(MinSize);
        }
        else if (_start > 0 && (unread == 0 || isTailShort))
        {
            _buffer.AsSpan(_start, unread).CopyTo(_buffer);
            _start = 0;
            _end = unread;
        }

        return _buffer.AsMemory(_end);
    }

    /// <summary>Records that <paramref name="count"/> bytes were written to the memory returned by <see cref="GetWritableMemory"/>.</summary>
    public void Advance(int count)
    {
        _end += count;
        _filled = _end == _buffer.Length;
        _smallReads = count < _buffer.Length / 16 ? _smallReads + 1 : 0;
    }

    /// <summary>Consumes <paramref name="count"/> bytes from the start of the buffer.</summary>
    public void Consume(int count) => _start += count;

    /// <summary>Shrinks a minimal buffer if it is empty.</summary>
    public void Trim()
    {
        if (IsMinimal && _start == _end && _buffer.Length > MinSize)
        {
            Resize(MinSize);
        }
    }

    public void Dispose()
    {
        if (_buffer.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
            _buffer = [];
            _start = 0;
            _end = 0;
        }
    }

    private void Resize(int size)
    {
        var resized = ArrayPool<byte>.Shared.Rent(size);
        var unread = _end - _start;
        Readable.CopyTo(resized);
        ArrayPool<byte>.Shared.Return(_buffer);
        _buffer = resized;
        _start = 0;
        _end = unread;
        _smallReads = 0;
        _filled = false;
    }
}
