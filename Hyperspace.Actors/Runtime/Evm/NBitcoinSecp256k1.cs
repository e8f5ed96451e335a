using System.Security.Cryptography;
using NBitcoin.Secp256k1;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>A managed secp256k1 implementation that uses NBitcoin's C# port of libsecp256k1, for machines without the native library.</summary>
internal sealed class NBitcoinSecp256k1 : ISecp256k1
{
    private static readonly Context Shared = CreateRandomizedContext();

    /// <inheritdoc/>
    public string Name => "NBitcoin";

    /// <inheritdoc/>
    public bool IsPrivateKey(ReadOnlySpan<byte> privateKey) => SignatureRules.IsScalar(privateKey);

    /// <inheritdoc/>
    public byte[] GetAddress(ReadOnlySpan<byte> privateKey)
    {
        Secp256k1.ValidatePrivateKey(privateKey);
        using var key = Shared.CreateECPrivKey(privateKey);
        var address = new byte[Secp256k1.AddressSize];
        WriteAddress(key.CreatePubKey(), address);
        return address;
    }

    /// <inheritdoc/>
    public byte[] Sign(ReadOnlySpan<byte> privateKey, ReadOnlySpan<byte> digest)
    {
        Secp256k1.ValidatePrivateKey(privateKey);
        Secp256k1.ValidateDigest(digest);
        using var key = Shared.CreateECPrivKey(privateKey);
        var signature = new byte[Secp256k1.SignatureSize];
        var recoveryId = -1;

        // RFC 6979 requires the digest to be reduced modulo the curve order, and this port omits that step.
        Span<byte> reduced = stackalloc byte[Secp256k1.DigestSize];
        new Scalar(digest, out _).WriteToSpan(reduced);
        _ = key.TrySignRecoverable(reduced, out var recoverable);
        recoverable?.WriteToSpanCompact(signature.AsSpan(0, 64), out recoveryId);

        // A recovery ID above 1 means r ≥ n, which a v of 27 or 28 cannot express. The probability is about 1 in 2^128.
        signature[64] = recoveryId is 0 or 1
            ? (byte)(27 + recoveryId)
            : throw new CryptographicException("The signature's recovery ID cannot be encoded as an Ethereum v value.");
        return signature;
    }

    /// <inheritdoc/>
    public bool TryRecoverAddress(ReadOnlySpan<byte> digest, ReadOnlySpan<byte> signature, Span<byte> address)
    {
        Secp256k1.ValidateDigest(digest);
        if (
            !SignatureRules.IsCanonical(signature)
            || !SecpRecoverableECDSASignature.TryCreateFromCompact(signature[..64], signature[64] - 27, out var recoverable)
            || !ECPubKey.TryRecover(Shared, recoverable, digest, out var signer)
        )
        {
            return false;
        }

        WriteAddress(signer, address);
        return true;
    }

    private static void WriteAddress(ECPubKey publicKey, Span<byte> address)
    {
        Span<byte> point = stackalloc byte[65];
        publicKey.WriteToSpan(compressed: false, point, out _);
        Secp256k1.WriteAddress(point, address);
    }

    // As libsecp256k1 recommends, random blinding hardens the key against timing and power analysis. Signatures are unaffected.
    private static Context CreateRandomizedContext()
    {
        var context = new Context();
        context.EcMultGenContext.Blind(RandomNumberGenerator.GetBytes(32));
        return context;
    }
}
