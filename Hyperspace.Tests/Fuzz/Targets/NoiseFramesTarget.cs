using System.Buffers.Binary;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Noise;

namespace Hyperspace.Fuzz;

/// <summary>
/// Fuzzes Noise transport frames. The first byte selects raw bytes or correctly encrypted frames that may be tampered with. It also selects whether frames are
/// read as the muxer reads them or as muxer negotiation does. The second byte sets the chunk size.
/// </summary>
internal static class NoiseFramesTarget
{
    private static readonly byte[] Key = [.. Enumerable.Range(1, 32).Select(i => (byte)i)];
    private static readonly PeerId Remote = KeyPair.FromSeed(new byte[32]).PeerId;

    public static FuzzTarget Create() =>
        new("noise-frames", Run, Seeds)
        {
            IsExpectedException = e => e is NoiseException,

            // Three bytes of input can produce a 64 KiB frame of zeros. The frame buffer is rented and grows to 256 KiB.
            AllocationConstant = 1 << 20,
            AllocationPerByte = 64 * 1024,
            MaxLength = 1024,
            Dictionary =
            [
                [0xff, 0xff],
                [0x00, 0x10],
                [0x00, 0x0f],
                [0x08, 0x10],
                [0x08, 0x0f],
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        var mode = reader.ReadByte();
        var chunkSize = (reader.ReadByte() + 1) * 64;
        var sent = new MemoryStream();
        var bytes = (mode & 1) == 0 ? reader.Rest.ToArray() : EncryptFrames(ref reader, sent);
        var clear = new PlaintextChannel(new ByteStream(bytes, chunkSize));
        using var channel = new SecureChannel(clear, new NoiseSession(Remote, new CipherState(Key), new CipherState(Key), null));
        var received = 0;
        var buffer = new byte[700];
        var expected = sent.GetBuffer();
        while (true)
        {
            ReadOnlySpan<byte> plaintext;
            if ((mode & 2) == 0)
            {
                if (!channel.TryReadFrame(out plaintext))
                {
                    if (!channel.FillAsync(default).GetCompletedResult())
                    {
                        break;
                    }

                    continue;
                }
            }
            else
            {
                var count = channel.ReadAsync(buffer, default).GetCompletedResult();
                if (count == 0)
                {
                    break;
                }

                plaintext = buffer.AsSpan(0, count);
            }

            Invariant.Assert(received + plaintext.Length <= sent.Length, "More plaintext was decrypted than was encrypted.");
            Invariant.Assert(plaintext.SequenceEqual(expected.AsSpan(received, plaintext.Length)), "The decrypted plaintext differs from the original.");
            received += plaintext.Length;
        }

        Invariant.Assert((mode & 1) == 0 || received == sent.Length, "Plaintext was lost.");
    }

    /// <summary>
    /// Builds encrypted frames from the input, which specifies each frame's length, content and tampering. Only the frames before the first tampered frame
    /// count as sent.
    /// </summary>
    private static byte[] EncryptFrames(ref InputReader reader, MemoryStream sent)
    {
        using var cipher = new CipherState(Key);
        using var wire = new MemoryStream();
        var genuine = true;
        while (!reader.IsEmpty && wire.Length < 1 << 20)
        {
            var tamper = reader.ReadByte();
            var length = Math.Min((int)reader.ReadUInt16(), NoiseFrameWriter.MaxPlaintext);
            var plaintext = new byte[length];
            reader.ReadBytes(Math.Min(length, 16)).CopyTo(plaintext);
            var frame = new byte[2 + length + CipherState.TagLength];
            BinaryPrimitives.WriteUInt16BigEndian(frame, (ushort)(length + CipherState.TagLength));
            cipher.Encrypt([], plaintext, frame.AsSpan(2));
            if (tamper > 200)
            {
                frame[reader.ReadUInt16() % frame.Length] ^= (byte)(1 + (reader.ReadByte() % 255));
                genuine = false;
            }

            wire.Write(frame);
            if (genuine)
            {
                sent.Write(plaintext);
            }
        }

        return wire.ToArray();
    }

    private static IEnumerable<byte[]> Seeds() =>
        [
            [0, 255, 0, 20, .. new byte[20], 0, 0],
            [1, 255, 0, 0, 5, 1, 2, 3, 4, 5, 0, 0, 0, 0, 0x10, 0],
            [3, 255, 0, 0, 5, 1, 2, 3, 4, 5, 0, 0, 0, 0, 0x10, 0],
            [1, 10, 0, 0, 5, 1, 2, 3, 4, 5, 255, 0, 3, 1, 2, 3, 0, 4, 7],
            [1, 255, 0, 0xff, 0xef, .. new byte[16], 0, 0xff, 0xef],
        ];
}
