using System.Buffers;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>A growing buffer of pooled memory, so that building a large message leaves no garbage. This type is not thread-safe.</summary>
public sealed class PooledBuffer : IBufferWriter<byte>, IDisposable
{
    private const int MinCapacity = 4096;
    private byte[] _array = [];
    private int _length;

    /// <summary>The bytes written so far. They are valid only until the next write, or until the buffer is disposed.</summary>
    public ReadOnlyMemory<byte> Written => _array.AsMemory(0, _length);

    /// <inheritdoc/>
    public void Advance(int count) => _length += count;

    /// <inheritdoc/>
    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        var needed = Math.Max(MinCapacity, _length + Math.Max(1, sizeHint));
        if (needed > _array.Length)
        {
            // The pool rounds up to a power of two.
            var larger = ArrayPool<byte>.Shared.Rent(needed);
            Written.CopyTo(larger);
            ArrayPool<byte>.Shared.Return(_array);
            _array = larger;
        }

        return _array.AsMemory(_length);
    }

    /// <inheritdoc/>
    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    /// <summary>Removes bytes from the start, and keeps the rest.</summary>
    public void RemoveStart(int count)
    {
        Written[count..].CopyTo(_array);
        _length -= count;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        ArrayPool<byte>.Shared.Return(_array);
        _array = [];
        _length = 0;
    }
}
