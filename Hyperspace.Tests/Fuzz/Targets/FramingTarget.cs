using System.Buffers;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Fuzz;

/// <summary>Fuzzes varints and both readers of length-prefixed messages. The first byte selects the decoder, and the second byte sets the chunk size.</summary>
internal static class FramingTarget
{
    private const int MaxMessage = 64 * 1024;

    public static FuzzTarget Create() =>
        new("framing", Run, Seeds)
        {
            IsExpectedException = e => e is MessageFramingException or EndOfStreamException or InvalidDataException,

            // One byte can be a complete empty message, which allocates a reader and its task.
            AllocationPerByte = 512,
            Dictionary =
            [
                [0x80, 0x80, 0x04],
                [0x81, 0x80, 0x04],
                [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f],
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        var mode = reader.ReadByte() % 3;
        var chunkSize = reader.ReadByte() + 1;
        var bytes = reader.Rest.ToArray();
        switch (mode)
        {
            case 0:
                RunVarint(bytes);
                break;
            case 1:
                RunMessages(bytes, new ByteStream(bytes, chunkSize));
                break;
            default:
                RunFrames(bytes, new ByteStream(bytes, chunkSize));
                break;
        }
    }

    private static void RunVarint(ReadOnlySpan<byte> bytes)
    {
        var status = Varint.TryRead(bytes, out var value, out var consumed);
        if (status == OperationStatus.Done)
        {
            Span<byte> reencoded = stackalloc byte[10];
            Invariant.Assert(reencoded[..Varint.Write(reencoded, value)].SequenceEqual(bytes[..consumed]), "A non-canonical varint was accepted.");
            Invariant.Assert(Varint.SizeOf(value) == consumed, "SizeOf does not match the encoded length.");
        }
        else
        {
            Invariant.Assert(
                status == OperationStatus.InvalidData || bytes.Length < Varint.MaxLength,
                "The varint reader requested more data although it had the maximum varint length."
            );
        }
    }

    private static void RunMessages(byte[] bytes, ByteStream stream)
    {
        var written = new ArrayBufferWriter<byte>(bytes.Length + 1);
        while (stream.ReadMessageAsync(MaxMessage).GetCompletedResult() is { } message)
        {
            Varint.Write(written, (ulong)message.Length);
            written.Write(message);
        }

        Invariant.Assert(written.WrittenSpan.SequenceEqual(bytes), "The decoded messages do not match the input bytes.");
    }

    private static void RunFrames(byte[] bytes, ByteStream stream)
    {
        var written = new ArrayBufferWriter<byte>(bytes.Length + 1);
        using var reader = new RpcFrameReader(stream, MaxMessage);
        while (reader.ReadAsync(default).GetCompletedResult() is { } frame)
        {
            Varint.Write(written, (ulong)frame.Length);
            written.Write(frame.Span);
        }

        Invariant.Assert(written.WrittenSpan.SequenceEqual(bytes), "The decoded frames do not match the input bytes.");
    }

    private static IEnumerable<byte[]> Seeds() =>
        [
            [0, 0, 0x01],
            [0, 0, 0xac, 0x02],
            [1, 9, 0x03, 1, 2, 3, 0x00, 0x01, 7],
            [2, 9, 0x03, 1, 2, 3, 0x00, 0x01, 7],
            [2, 255, 0x80, 0x01, .. new byte[128], 0x80, 0x02, .. new byte[256]],
            [1, 255, 0x80, 0x01, .. new byte[128], 0x80, 0x02, .. new byte[256]],
        ];
}
