using System.Buffers;
using System.Buffers.Binary;

namespace Hyperspace.Libp2p.Noise;

/// <summary>
/// Buffers plaintext that is already laid out as Noise frames. Each frame has a big-endian u16 length, up to 65519 bytes of data, and space for the
/// authentication tag. This layout lets <see cref="Seal"/> encrypt in place, and lets one socket write send all frames.
/// </summary>
internal sealed class NoiseFrameWriter : IDisposable
{
    /// <summary>The maximum plaintext size of one frame, in bytes.</summary>
    public const int MaxPlaintext = 65535 - CipherState.TagLength;

    private const int PrefixLength = 2;
    private const int MinBufferSize = 1024;
    private byte[] _buffer = [];
    private int _frameStart = -1;
    private int _end;

    /// <summary>The number of buffered bytes, including framing.</summary>
    public int Length => _end;

    /// <summary>Appends plaintext.</summary>
    public void Append(ReadOnlySpan<byte> data)
    {
        while (data.Length > 0)
        {
            var available = _frameStart < 0 ? 0 : MaxPlaintext - (_end - _frameStart - PrefixLength);
            if (available == 0)
            {
                CloseFrame();
                Reserve(PrefixLength + CipherState.TagLength + Math.Min(data.Length, MaxPlaintext));
                _frameStart = _end;
                _end += PrefixLength;
                available = MaxPlaintext;
            }

            var count = Math.Min(available, data.Length);
            Reserve(count + CipherState.TagLength);
            data[..count].CopyTo(_buffer.AsSpan(_end));
            _end += count;
            data = data[count..];
        }
    }

    /// <summary>Encrypts all frames in place and returns them. The result is valid until <see cref="Clear"/> is called.</summary>
    public ReadOnlyMemory<byte> Seal(CipherState cipher)
    {
        CloseFrame();
        for (var at = 0; at < _end; )
        {
            var length = BinaryPrimitives.ReadUInt16BigEndian(_buffer.AsSpan(at));
            var frame = _buffer.AsSpan(at + PrefixLength, length);
            cipher.Encrypt([], frame[..^CipherState.TagLength], frame);
            at += PrefixLength + length;
        }

        return _buffer.AsMemory(0, _end);
    }

    /// <summary>Returns the appended plaintext in parts of at most <paramref name="maxLength"/> bytes, instead of sealing it.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> GetPlaintext(int maxLength)
    {
        CloseFrame();
        for (int frame = 0, end; frame < _end; frame = end + CipherState.TagLength)
        {
            end = frame + PrefixLength + BinaryPrimitives.ReadUInt16BigEndian(_buffer.AsSpan(frame)) - CipherState.TagLength;
            for (var at = frame + PrefixLength; at < end; at += maxLength)
            {
                yield return _buffer.AsMemory(at, Math.Min(maxLength, end - at));
            }
        }
    }

    /// <summary>Discards the buffered data and returns the buffer to the pool.</summary>
    public void Clear()
    {
        if (_buffer.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
        }

        _buffer = [];
        _end = 0;
        _frameStart = -1;
    }

    public void Dispose() => Clear();

    private void CloseFrame()
    {
        if (_frameStart >= 0)
        {
            _end += CipherState.TagLength;
            BinaryPrimitives.WriteUInt16BigEndian(_buffer.AsSpan(_frameStart), (ushort)(_end - _frameStart - PrefixLength));
            _frameStart = -1;
        }
    }

    private void Reserve(int count)
    {
        if (_end + count <= _buffer.Length)
        {
            return;
        }

        var larger = ArrayPool<byte>.Shared.Rent(Math.Max(MinBufferSize, Math.Max(_end + count, 2 * _buffer.Length)));
        _buffer.AsSpan(0, _end).CopyTo(larger);
        if (_buffer.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
        }

        _buffer = larger;
    }
}
