using System.Security.Cryptography;
using System.Text;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Fuzz;

/// <summary>
/// Fuzzes peer IDs and public keys. The first byte selects multihash bytes, text, a protobuf public key, or a raw public key with a signature.
/// </summary>
internal static class PeerIdTarget
{
    private static readonly KeyPair Keys = KeyPair.FromSeed(Enumerable.Range(0, 32).Select(i => (byte)i).ToArray());

    public static FuzzTarget Create() =>
        new("peer-id", Run, Seeds)
        {
            IsExpectedException = e => e is FormatException,
            MaxLength = 512,
            Dictionary =
            [
                [0x00, 0x24],
                [0x08, 0x01, 0x12, 0x20],
                Encoding.ASCII.GetBytes("12D3KooW"),
                Encoding.ASCII.GetBytes("bafz"),
                Encoding.ASCII.GetBytes("Qm"),
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        switch (reader.ReadByte() % 4)
        {
            case 0:
                var id = PeerId.FromBytes(reader.Rest);
                Invariant.Assert(id.Bytes.Span.SequenceEqual(reader.Rest), "The peer ID's bytes do not match the input.");
                Check(id);
                break;
            case 1:
                var text = Encoding.UTF8.GetString(reader.Rest);
                var tried = PeerId.TryParse(text, out var same);
                var parsed = PeerId.Parse(text);
                Invariant.Assert(tried && same == parsed, "TryParse and Parse disagree.");
                Check(parsed);
                break;
            case 2:
                Invariant.Assert(IdentityKey.Verify(reader.Rest, [], new byte[256]) is null, "A signature of zeros was accepted.");
                var key = PublicKey.FromProtobuf(reader.Rest);
                Invariant.Assert(key.ToProtobuf().AsSpan().SequenceEqual(reader.Rest), "The key's bytes do not match the input.");
                Check(key.PeerId);
                break;
            default:
                var raw = PublicKey.FromRaw(reader.ReadBytes(32));
                var verified = raw.Verify([], reader.Rest);
                Invariant.Assert(!verified || reader.Rest.Length == 64, "A signature that is not 64 bytes long was accepted.");
                Check(raw.PeerId);
                break;
        }
    }

    private static void Check(PeerId id)
    {
        Invariant.Assert(PeerId.Parse(id.ToString()) == id, "The text form parses to a different peer ID.");
        Invariant.Assert(id.PublicKey is not { } key || PeerId.FromPublicKey(key) == id, "The public key in the peer ID produces a different peer ID.");
    }

    private static IEnumerable<byte[]> Seeds()
    {
        var id = Keys.PeerId;
        byte[] cid = [1, 0x72, .. id.Bytes.Span];
        yield return [0, .. id.Bytes.Span];
        yield return [1, .. Encoding.ASCII.GetBytes(id.ToString())];
        yield return [1, .. Encoding.ASCII.GetBytes("b" + SimpleBase.Base32.Rfc4648.Encode(cid).ToLowerInvariant())];
        yield return [2, .. Keys.PublicKey.ToProtobuf()];
        yield return [0, 0x12, 0x20, .. new byte[32]];
        using var rsa = RSA.Create(new RSAParameters { Modulus = [.. Enumerable.Repeat((byte)0xc1, 256)], Exponent = [1, 0, 1] });
        yield return [2, 0x08, 0x00, 0x12, 0xa6, 0x02, .. rsa.ExportSubjectPublicKeyInfo()];
        yield return [3, .. Keys.PublicKey.Raw.Span, .. Keys.Sign([])];
    }
}
