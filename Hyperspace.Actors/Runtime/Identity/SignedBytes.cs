using System.Buffers;
using System.Buffers.Binary;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Runtime.Identity;

/// <summary>Builds the bytes that are signed with Ed25519. The encoding is deterministic and independent of any serializer.</summary>
internal static class SignedBytes
{
    /// <summary>Appends bytes or an encoded string, prefixed with the length as an unsigned varint.</summary>
    public static void Append(IBufferWriter<byte> writer, ReadOnlySpan<byte> value)
    {
        Varint.Write(writer, (ulong)value.Length);
        writer.Write(value);
    }

    /// <summary>Appends a number as 8 big-endian bytes.</summary>
    public static void Append(IBufferWriter<byte> writer, ulong value)
    {
        BinaryPrimitives.WriteUInt64BigEndian(writer.GetSpan(8), value);
        writer.Advance(8);
    }
}
