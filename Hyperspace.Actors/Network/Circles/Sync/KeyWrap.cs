using System.Numerics;
using Google.Protobuf;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using NSec.Cryptography;
using PublicKey = NSec.Cryptography.PublicKey;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>
/// Encrypts a circle key to members' identity keys, with an ephemeral X25519 key and HKDF-SHA256. A copy has no tag, because the message that the circle key
/// decrypts authenticates it.
/// </summary>
internal static class KeyWrap
{
    private const int KeyBytes = 32;
    private static readonly KeyAgreementAlgorithm Curve = KeyAgreementAlgorithm.X25519;
    private static readonly BigInteger Prime = (BigInteger.One << 255) - 19;

    /// <summary>Returns one copy of a key for each member, or null if there is no member.</summary>
    public static WrappedCircleKey? Wrap(string circleId, byte[] key, IEnumerable<string> members)
    {
        using var ephemeral = Key.Create(Curve);
        var wrapped = new WrappedCircleKey { Ephemeral = ByteString.CopyFrom(ephemeral.Export(KeyBlobFormat.RawPublicKey)) };
        foreach (var member in members.Select(PeerId.Parse))
        {
            if (member.PublicKey is { } identity && DerivePad(ephemeral, ToMontgomery(identity.Raw.ToArray()), circleId, member) is { } pad)
            {
                wrapped.Copies.Add(ByteString.CopyFrom(Xor(key, pad)));
            }
        }

        return wrapped.Copies.Count > 0 ? wrapped : null;
    }

    /// <summary>Decrypts every copy. A copy for another member or another circle yields random bytes.</summary>
    public static IEnumerable<byte[]> Unwrap(string circleId, WrappedCircleKey wrapped, KeyPair identity)
    {
        // An Ed25519 key's scalar is the first half of the seed's hash (RFC 8032, section 5.1.5).
        using var own = Key.Import(Curve, HashAlgorithm.Sha512.Hash(identity.ExportSeed()).AsSpan(0, KeyBytes), KeyBlobFormat.RawPrivateKey);
        return DerivePad(own, wrapped.Ephemeral.Span, circleId, identity.PeerId) is { } pad
            ? wrapped.Copies.Where(copy => copy.Length == KeyBytes).Select(copy => Xor(copy, pad))
            : [];
    }

    // Returns null for an invalid public key.
    private static byte[]? DerivePad(Key own, ReadOnlySpan<byte> other, string circleId, PeerId member)
    {
        using var secret = PublicKey.TryImport(Curve, other, KeyBlobFormat.RawPublicKey, out var key) ? Curve.Agree(own, key!) : null;
        byte[] info = [.. "hyperspace-circle-wrap:1"u8, .. member.Bytes.Span];
        return secret is null ? null : KeyDerivationAlgorithm.HkdfSha256.DeriveBytes(secret, Convert.FromHexString(circleId), info, KeyBytes);
    }

    // u = (1 + y) / (1 - y) (RFC 7748, section 4.1). The input is public, so the arithmetic need not take constant time.
    private static byte[] ToMontgomery(byte[] edwards)
    {
        edwards[^1] &= 0x7f;
        var y = new BigInteger(edwards, isUnsigned: true) % Prime;
        var u = (1 + y) * BigInteger.ModPow(Prime + 1 - y, Prime - 2, Prime) % Prime;
        var bytes = new byte[KeyBytes];
        u.ToByteArray(isUnsigned: true).CopyTo(bytes, 0);
        return bytes;
    }

    private static byte[] Xor(IEnumerable<byte> key, byte[] pad) => [.. key.Zip(pad, (a, b) => (byte)(a ^ b))];
}
