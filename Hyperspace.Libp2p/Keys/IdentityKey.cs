using System.Security.Cryptography;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Keys;

/// <summary>
/// Verifies the signatures with which a remote libp2p node proves its identity: Ed25519, or RSA as used by older IPFS nodes (libp2p/specs peer-ids).
/// Application data is verified with <see cref="PublicKey"/>, which accepts only Ed25519.
/// </summary>
internal static class IdentityKey
{
    private const int MinRsaBits = 2048;
    private const int MaxRsaBits = 8192;

    // Bounds the cost of a verification. Keys in use have the exponent 65537.
    private const int MaxExponentBytes = 4;
    private const int MaxEncodedBytes = MaxRsaBits / 8 + 64;

    private static ReadOnlySpan<byte> RsaPrefix => [0x08, 0x00, 0x12];

    /// <summary>Returns the id of the peer that signed <paramref name="data"/>, or null if the signature is invalid.</summary>
    /// <param name="key">The signer's public key in libp2p's protobuf encoding.</param>
    /// <param name="data">The signed data.</param>
    /// <param name="signature">The signature.</param>
    /// <exception cref="FormatException">The key is malformed, or its type or size is not supported.</exception>
    public static PeerId? Verify(ReadOnlySpan<byte> key, ReadOnlySpan<byte> data, ReadOnlySpan<byte> signature)
    {
        if (!key.StartsWith(RsaPrefix))
        {
            var ed25519 = PublicKey.FromProtobuf(key);
            return ed25519.Verify(data, signature) ? ed25519.PeerId : null;
        }

        var length = Varint.Read(key[RsaPrefix.Length..], out var used);
        var der = key[(RsaPrefix.Length + used)..];
        if (length != (ulong)der.Length || key.Length > MaxEncodedBytes)
        {
            throw new FormatException($"Invalid RSA public key: expected one key of at most {MaxRsaBits} bits.");
        }

        try
        {
            using var rsa = RSA.Create();
            rsa.ImportSubjectPublicKeyInfo(der, out var read);
            if (read != der.Length || rsa.KeySize is < MinRsaBits or > MaxRsaBits || rsa.ExportParameters(false).Exponent!.Length > MaxExponentBytes)
            {
                throw new FormatException(
                    $"Unsupported RSA public key of {rsa.KeySize} bits: expected {MinRsaBits} to {MaxRsaBits} bits and an exponent of at most 32 bits."
                );
            }

            return rsa.VerifyData(data, signature, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1) ? PeerId.FromHashedKey(key) : null;
        }
        catch (CryptographicException e)
        {
            throw new FormatException($"Invalid RSA public key: {e.Message}", e);
        }
    }
}
