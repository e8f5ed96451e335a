using System.Buffers;
using System.Text;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p.Multistream;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Fuzz;

/// <summary>Fuzzes multistream-select. The first byte selects the token parser, the dialer or the listener. The second byte sets the chunk size.</summary>
internal static class MultistreamTarget
{
    private const string SupportedProtocol = "/noise";
    private static readonly string[] Proposals = ["/yamux/1.0.0", SupportedProtocol, "/ipfs/ping/1.0.0"];

    public static FuzzTarget Create() =>
        new("multistream", Run, Seeds)
        {
            IsExpectedException = e => e is MultistreamException,

            // A listener may receive 64 proposals of 3 bytes each and responds to each one. Two bytes of input can grow a token to 1 KiB.
            MaxLength = 8192,
            AllocationPerByte = 1024,
            Dictionary =
            [
                .. new[] { "/multistream/1.0.0", "na", "ls", SupportedProtocol, Proposals[0], Proposals[2] }.Select(EncodeToken),
                [0x80, 0x08],
                [0x81, 0x08],
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        var mode = reader.ReadByte() % 3;
        var chunkSize = reader.ReadByte() + 1;
        switch (mode)
        {
            case 0:
                RunTokens(reader.Rest, chunkSize);
                break;
            case 1:
                Negotiate(new MultistreamDialer(Proposals), reader.Rest, chunkSize, Proposals.Contains);
                break;
            default:
                Negotiate(new MultistreamListener(p => p == SupportedProtocol), reader.Rest, chunkSize, p => p == SupportedProtocol);
                break;
        }
    }

    private static void RunTokens(ReadOnlySpan<byte> bytes, int chunkSize)
    {
        var token = new MultistreamToken();
        var written = new ArrayBufferWriter<byte>(bytes.Length + 1);
        var consumed = 0;
        while (consumed < bytes.Length)
        {
            var count = Math.Min(Math.Min(chunkSize, token.BytesNeeded), bytes.Length - consumed);
            var text = token.Push(bytes.Slice(consumed, count));
            consumed += count;
            if (text is not null)
            {
                MultistreamToken.Write(written, text);
                Invariant.Assert(written.WrittenSpan.SequenceEqual(bytes[..consumed]), "The decoded tokens do not match the input bytes.");
            }
        }
    }

    private static void Negotiate(MultistreamNegotiation negotiation, ReadOnlySpan<byte> bytes, int chunkSize, Func<string, bool> acceptable)
    {
        long sent = negotiation.Start().Length;
        for (var at = 0; at < bytes.Length; )
        {
            Invariant.Assert(
                negotiation.BytesNeeded is > 0 and <= SwitchLimits.MaxMultistreamTokenBytes,
                "The negotiation requested zero bytes or more than the maximum token size."
            );
            var count = Math.Min(Math.Min(chunkSize, negotiation.BytesNeeded), bytes.Length - at);
            var step = negotiation.Receive(bytes.Slice(at, count));
            at += count;
            sent += step.Send.Length;
            Invariant.Assert(sent <= 2048, "The negotiation sent more than 2,048 bytes.");
            if (step.Selected is { } protocol)
            {
                Invariant.Assert(acceptable(protocol), "The negotiation selected an unsupported protocol.");
                return;
            }
        }
    }

    private static byte[] EncodeToken(string text)
    {
        var writer = new ArrayBufferWriter<byte>();
        MultistreamToken.Write(writer, text);
        return writer.WrittenSpan.ToArray();
    }

    private static IEnumerable<byte[]> Seeds()
    {
        var header = EncodeToken("/multistream/1.0.0");
        yield return [0, 200, .. header, .. EncodeToken("na"), .. EncodeToken(new string('x', 300)), .. EncodeToken("é")];
        yield return [1, 200, .. header, .. EncodeToken(Proposals[0])];
        yield return [1, 0, .. header, .. EncodeToken("na"), .. EncodeToken("na"), .. EncodeToken(Proposals[2])];
        yield return [2, 200, .. header, .. EncodeToken("ls"), .. EncodeToken("/other"), .. EncodeToken(SupportedProtocol)];
        yield return [2, 200, .. header, .. Enumerable.Repeat(EncodeToken("x"), 70).SelectMany(t => t)];
        yield return [0, 200, 0x04, .. Encoding.ASCII.GetBytes("abc\n")];
    }
}
