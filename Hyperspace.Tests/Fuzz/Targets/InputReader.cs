using System.Buffers.Binary;

namespace Hyperspace.Fuzz;

/// <summary>Reads a target's choices from a fuzz input. Reads past the end return zero.</summary>
internal ref struct InputReader(ReadOnlySpan<byte> input)
{
    private ReadOnlySpan<byte> _rest = input;

    public readonly bool IsEmpty => _rest.IsEmpty;

    public readonly ReadOnlySpan<byte> Rest => _rest;

    public byte ReadByte()
    {
        if (_rest.IsEmpty)
        {
            return 0;
        }

        var first = _rest[0];
        _rest = _rest[1..];
        return first;
    }

    public ushort ReadUInt16() => (ushort)((ReadByte() << 8) | ReadByte());

    public uint ReadUInt32()
    {
        Span<byte> bytes = stackalloc byte[sizeof(uint)];
        bytes.Clear();
        ReadBytes(sizeof(uint)).CopyTo(bytes);
        return BinaryPrimitives.ReadUInt32BigEndian(bytes);
    }

    /// <summary>Reads up to <paramref name="count"/> bytes.</summary>
    public ReadOnlySpan<byte> ReadBytes(int count)
    {
        var taken = _rest[..Math.Min(count, _rest.Length)];
        _rest = _rest[taken.Length..];
        return taken;
    }
}
