using System.Buffers.Binary;

namespace Hyperspace.Libp2p.Yamux;

internal enum YamuxType : byte
{
    Data = 0,
    WindowUpdate = 1,
    Ping = 2,
    GoAway = 3,
}

[Flags]
internal enum YamuxFlags : ushort
{
    None = 0,
    Syn = 1,
    Ack = 2,
    Fin = 4,
    Rst = 8,
}

/// <summary>The reason codes of a GoAway frame.</summary>
internal enum YamuxGoAway : uint
{
    Normal = 0,
    ProtocolError = 1,
    InternalError = 2,
}

/// <summary>
/// Thrown when the remote peer violates the Yamux protocol. The connection is then closed with a GoAway frame that has code 1 (protocol error).
/// </summary>
public sealed class YamuxException(string message) : ProtocolViolationException(message);

/// <summary>The 12-byte big-endian Yamux frame header: version, type, flags (u16), stream id (u32) and length (u32).</summary>
internal readonly record struct YamuxHeader(YamuxType Type, YamuxFlags Flags, uint StreamId, uint Length)
{
    public const int Size = 12;

    /// <exception cref="YamuxException">The version or frame type is not supported.</exception>
    public static YamuxHeader Read(ReadOnlySpan<byte> bytes)
    {
        if (bytes[0] != 0 || bytes[1] > (byte)YamuxType.GoAway)
        {
            throw new YamuxException($"Invalid Yamux frame with version {bytes[0]} and type {bytes[1]}: expected version 0 and a type from 0 to 3.");
        }

        return new YamuxHeader(
            (YamuxType)bytes[1],
            (YamuxFlags)BinaryPrimitives.ReadUInt16BigEndian(bytes[2..]),
            BinaryPrimitives.ReadUInt32BigEndian(bytes[4..]),
            BinaryPrimitives.ReadUInt32BigEndian(bytes[8..])
        );
    }

    public void Write(Span<byte> bytes)
    {
        bytes[0] = 0;
        bytes[1] = (byte)Type;
        BinaryPrimitives.WriteUInt16BigEndian(bytes[2..], (ushort)Flags);
        BinaryPrimitives.WriteUInt32BigEndian(bytes[4..], StreamId);
        BinaryPrimitives.WriteUInt32BigEndian(bytes[8..], Length);
    }
}
