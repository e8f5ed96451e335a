using System.Buffers;

namespace Hyperspace.Libp2p.Multiformats;

/// <summary>
/// Encodes and decodes libp2p's unsigned LEB128 integers, which are minimally encoded and at most 9 bytes long (multiformats/unsigned-varint).
/// </summary>
public static class Varint
{
    /// <summary>The maximum encoded length, in bytes (a 63-bit value).</summary>
    public const int MaxLength = 9;

    /// <summary>Returns the encoded length of <paramref name="value"/>, in bytes.</summary>
    public static int SizeOf(ulong value)
    {
        var size = 1;
        while (value >= 0x80)
        {
            value >>= 7;
            size++;
        }

        return size;
    }

    /// <summary>Writes <paramref name="value"/> at the start of <paramref name="destination"/> and returns the number of bytes written.</summary>
    public static int Write(Span<byte> destination, ulong value)
    {
        var i = 0;
        while (value >= 0x80)
        {
            destination[i++] = (byte)(value | 0x80);
            value >>= 7;
        }

        destination[i++] = (byte)value;
        return i;
    }

    /// <summary>Appends <paramref name="value"/> to <paramref name="writer"/>.</summary>
    public static void Write(IBufferWriter<byte> writer, ulong value)
    {
        var span = writer.GetSpan(10);
        writer.Advance(Write(span, value));
    }

    /// <summary>
    /// Reads a value from the start of <paramref name="source"/>. Returns <see cref="OperationStatus.NeedMoreData"/> if the value is incomplete, or
    /// <see cref="OperationStatus.InvalidData"/> if it is longer than 9 bytes or not minimally encoded.
    /// </summary>
    public static OperationStatus TryRead(ReadOnlySpan<byte> source, out ulong value, out int consumed)
    {
        value = 0;
        consumed = 0;
        for (var i = 0; i < source.Length; i++)
        {
            if (i == MaxLength)
            {
                return OperationStatus.InvalidData;
            }

            var b = source[i];
            value |= (ulong)(b & 0x7f) << (7 * i);
            if ((b & 0x80) == 0)
            {
                if (b == 0 && i > 0)
                {
                    return OperationStatus.InvalidData;
                }

                consumed = i + 1;
                return OperationStatus.Done;
            }
        }

        return source.Length >= MaxLength ? OperationStatus.InvalidData : OperationStatus.NeedMoreData;
    }

    /// <summary>Reads a complete value from the start of the span.</summary>
    /// <exception cref="FormatException">The bytes do not start with a complete, minimally encoded varint.</exception>
    public static ulong Read(ReadOnlySpan<byte> source, out int consumed)
    {
        if (TryRead(source, out var value, out consumed) != OperationStatus.Done)
        {
            throw new FormatException("Invalid varint: expected a minimal encoding of at most 9 bytes.");
        }

        return value;
    }
}
