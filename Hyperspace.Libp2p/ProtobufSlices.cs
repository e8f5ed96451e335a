using System.Runtime.InteropServices;
using Google.Protobuf;

namespace Hyperspace.Libp2p;

/// <summary>Parses protobuf messages without copying their large fields. Google.Protobuf copies every field out of its input.</summary>
public static class ProtobufSlices
{
    /// <summary>Parses a message, and passes one length-delimited field to a callback as a slice of the input.</summary>
    /// <param name="bytes">The serialized message. It must not change while a slice is in use.</param>
    /// <param name="fieldNumber">The number of the string, bytes or message field to leave out.</param>
    /// <param name="onField">Receives the message parsed so far and the field's content, for each occurrence of the field.</param>
    /// <exception cref="InvalidProtocolBufferException">The message is malformed.</exception>
    public static T Parse<T>(ReadOnlyMemory<byte> bytes, int fieldNumber, Action<T, ReadOnlyMemory<byte>> onField)
        where T : IMessage, new()
    {
        var array = MemoryMarshal.TryGetArray(bytes, out var segment) ? segment : new ArraySegment<byte>(bytes.ToArray());
        using var input = new CodedInputStream(array.Array, array.Offset, array.Count);
        var message = new T();
        var parsed = 0;
        while (!input.IsAtEnd)
        {
            var tagStart = GetPosition();
            var tag = input.ReadTag();
            var lengthStart = GetPosition();
            input.SkipLastField();
            if (tag == WireFormat.MakeTag(fieldNumber, WireFormat.WireType.LengthDelimited))
            {
                message.MergeFrom(bytes.Span[parsed..tagStart]);
                parsed = GetPosition();

                // The last byte of a varint has no continuation bit.
                var contentStart = lengthStart + bytes.Span[lengthStart..].IndexOfAnyInRange((byte)0, (byte)0x7f) + 1;
                onField(message, bytes[contentStart..parsed]);
            }
        }

        message.MergeFrom(bytes.Span[parsed..]);
        return message;

        int GetPosition() => (int)input.Position - array.Offset;
    }
}
