using System.Text;
using Google.Protobuf;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Noise;
using Hyperspace.Libp2p.Noise.Wire;
using NSec.Cryptography;

namespace Hyperspace.Fuzz;

/// <summary>
/// Fuzzes the Noise handshake. The first byte selects a raw message to either side, or a conforming remote peer that encrypts the input as its payload, with or
/// without a valid identity before it. The second form reaches the code that runs after decryption.
/// </summary>
internal static class NoiseHandshakeTarget
{
    private static readonly KeyPair LocalKeys = KeyPair.FromSeed(Enumerable.Repeat((byte)1, 32).ToArray());
    private static readonly KeyPair RemoteKeys = KeyPair.FromSeed(Enumerable.Repeat((byte)2, 32).ToArray());
    private static readonly string[] Muxers = ["/yamux/1.0.0", "/mplex/6.7.0"];

    public static FuzzTarget Create() =>
        new("noise-handshake", Run, Seeds)
        {
            IsExpectedException = e => e is NoiseException,
            MaxLength = 2048,
            Dictionary =
            [
                [0x0a, 0x24],
                [0x12, 0x40],
                [0x22, 0x02],
                [0x12, 0x0c],
                [0x08, 0x01, 0x12, 0x20],
                Encoding.ASCII.GetBytes(Muxers[0]),
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        var mode = reader.ReadByte() % 7;
        var isInitiator = mode is 1 or 2 or 4;
        using var handshake = new NoiseHandshake(isInitiator, LocalKeys, Muxers, RemoteKeys.PeerId);
        if (mode == 0)
        {
            handshake.Receive(reader.Rest);
            Invariant.Assert(handshake.NextMessage() is { Length: > 0 }, "The responder accepted the first message but produced no reply.");
            return;
        }

        using var staticKey = NoiseXx.NewKey();
        using var partner = new NoiseXx(!isInitiator, staticKey, NoiseXx.NewKey(), []);
        var identity = CreateIdentityPayload(staticKey);
        if (isInitiator)
        {
            partner.Read(handshake.NextMessage()!);
            handshake.Receive(
                mode switch
                {
                    1 => reader.Rest,
                    2 => partner.Write(reader.Rest),
                    _ => partner.Write([.. identity, .. reader.Rest]),
                }
            );
            partner.Read(handshake.NextMessage()!);
        }
        else
        {
            handshake.Receive(partner.Write(mode == 6 ? reader.Rest : []));
            partner.Read(handshake.NextMessage()!);
            handshake.Receive(
                mode switch
                {
                    3 => partner.Write(reader.Rest),
                    _ => partner.Write([.. identity, .. reader.Rest]),
                }
            );
        }

        Invariant.Assert(handshake.IsComplete && partner.IsComplete, "The handshake accepted every message but did not complete.");
        var session = handshake.Finish();
        using (session.Send)
        using (session.Receive)
        {
            Invariant.Assert(session.RemotePeer == RemoteKeys.PeerId, "The handshake completed with a different peer than the signer.");
            Invariant.Assert(session.Muxer is null || Muxers.Contains(session.Muxer), "The selected muxer was not offered.");
        }
    }

    private static byte[] CreateIdentityPayload(Key staticKey) =>
        new NoiseHandshakePayload
        {
            IdentityKey = ByteString.CopyFrom(RemoteKeys.PublicKey.ToProtobuf()),
            IdentitySig = ByteString.CopyFrom(RemoteKeys.Sign([.. "noise-libp2p-static-key:"u8, .. staticKey.PublicKey.Export(KeyBlobFormat.RawPublicKey)])),
        }.ToByteArray();

    private static IEnumerable<byte[]> Seeds()
    {
        var extensions = new NoiseHandshakePayload { Extensions = new NoiseExtensions { StreamMuxers = { "/mplex/6.7.0", "/yamux/1.0.0" } } }.ToByteArray();
        var forged = new NoiseHandshakePayload
        {
            IdentityKey = ByteString.CopyFrom(RemoteKeys.PublicKey.ToProtobuf()),
            IdentitySig = ByteString.CopyFrom(RemoteKeys.Sign([])),
        }.ToByteArray();
        yield return [0, .. Enumerable.Repeat((byte)9, 32)];
        yield return [1, .. Enumerable.Repeat((byte)9, 200)];
        yield return [2, .. forged];
        yield return [3, .. forged];
        yield return [4, .. extensions];
        yield return [5, .. extensions];
        yield return [6, 1, 2, 3];
    }
}
