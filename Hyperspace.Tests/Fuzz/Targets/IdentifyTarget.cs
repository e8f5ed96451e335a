using System.Buffers;
using Google.Protobuf;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Identify.Wire;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Fuzz;

/// <summary>
/// Fuzzes the Identify protocol. The first byte selects whether the input is the whole message, an envelope inside a message, or a peer record inside a
/// correctly signed envelope.
/// </summary>
internal static class IdentifyTarget
{
    private static readonly KeyPair Keys = KeyPair.FromSeed(Enumerable.Repeat((byte)3, 32).ToArray());

    public static FuzzTarget Create() =>
        new("identify", Run, Seeds)
        {
            IsExpectedException = e => e is IdentifyException,

            // The message is decoded, encoded and decoded again.
            AllocationPerByte = 512,
            Dictionary =
            [
                [0x0a, 0x24],
                [0x12],
                [0x1a],
                [0x22],
                [0x2a],
                [0x32],
                [0x42],
                [0x03, 0x01],
                [0x04, 127, 0, 0, 1, 0x06, 0x0f, 0xa1],
                [0xa5, 0x03, 0x26, 0x00, 0x24],
                [0xed, 0xa0, 0x80],
                [0xf0, 0x9f, 0x98, 0x80],
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        var bytes = (reader.ReadByte() % 3) switch
        {
            0 => reader.Rest.ToArray(),
            1 => new Identify { SignedPeerRecord = ByteString.CopyFrom(reader.Rest) }.ToByteArray(),
            _ => new Identify { SignedPeerRecord = ByteString.CopyFrom(CreateEnvelope(reader.Rest)) }.ToByteArray(),
        };
        var message = IdentifyMessage.Decode(bytes, Keys.PeerId);
        Invariant.Assert(
            message.ListenAddresses.Count <= 64 && message.Protocols.Count <= 256,
            "The number of decoded addresses or protocols exceeds the limit."
        );
        Invariant.Assert(message.Protocols.All(p => p.Length is > 0 and <= 256), "A protocol name is empty or too long.");
        Invariant.Assert((message.AgentVersion?.Length ?? 0) <= 256, "The agent version is too long.");

        var roundTripped = IdentifyMessage.Decode(message.Encode(Keys), Keys.PeerId);
        Invariant.Assert(roundTripped.ListenAddresses.SequenceEqual(message.ListenAddresses), "The addresses changed in a serialization round trip.");
        Invariant.Assert(roundTripped.Protocols.SequenceEqual(message.Protocols), "The protocols changed in a serialization round trip.");
        Invariant.Assert(Equals(roundTripped.ObservedAddress, message.ObservedAddress), "The observed address changed in a serialization round trip.");
        Invariant.Assert(roundTripped.AgentVersion == (message.AgentVersion ?? ""), "The agent version changed in a serialization round trip.");
        Invariant.Assert(roundTripped.RecordSequence == (message.RecordSequence ?? 0), "The record's sequence number changed in a serialization round trip.");
    }

    /// <summary>Builds a signed envelope (libp2p/specs RFC 0002) by hand, so that the code under test does not produce its own input.</summary>
    private static byte[] CreateEnvelope(ReadOnlySpan<byte> payload)
    {
        var signed = new ArrayBufferWriter<byte>();
        WriteField(signed, [], "libp2p-peer-record"u8);
        WriteField(signed, [], [0x03, 0x01]);
        WriteField(signed, [], payload);
        var envelope = new ArrayBufferWriter<byte>();
        WriteField(envelope, [0x0a], Keys.PublicKey.ToProtobuf());
        WriteField(envelope, [0x12], [0x03, 0x01]);
        WriteField(envelope, [0x1a], payload);
        WriteField(envelope, [0x2a], Keys.Sign(signed.WrittenSpan));
        return envelope.WrittenSpan.ToArray();
    }

    private static void WriteField(ArrayBufferWriter<byte> to, ReadOnlySpan<byte> tag, ReadOnlySpan<byte> part)
    {
        to.Write(tag);
        Varint.Write(to, (ulong)part.Length);
        to.Write(part);
    }

    private static IEnumerable<byte[]> Seeds()
    {
        var address = Multiaddr.Parse("/ip4/127.0.0.1/tcp/4001");
        var message = new IdentifyMessage(
            [address, Multiaddr.Parse("/dns4/example.org/tcp/443/wss")],
            ["/ipfs/id/1.0.0", "/meshsub/1.1.0"],
            Multiaddr.Parse("/ip6/::1/tcp/9"),
            "agent/1",
            7
        ).Encode(Keys);
        var record = new SignedRecord
        {
            PeerId = ByteString.CopyFrom(Keys.PeerId.Bytes.Span),
            Seq = 9,
            Addresses = { new SignedRecord.Types.AddressInfo { Multiaddr = ByteString.CopyFrom(address.Bytes.Span) } },
        }.ToByteArray();
        yield return [0, .. message];
        yield return [1, .. CreateEnvelope(record)];
        yield return [2, .. record];
    }
}
