namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>The operations that a secp256k1 implementation must provide. All implementations must produce byte-identical signatures.</summary>
internal interface ISecp256k1
{
    /// <summary>The name of the implementation, as reported by <c>node.info</c>.</summary>
    string Name { get; }

    /// <summary>Returns whether the bytes are a valid private key: a 32-byte integer from 1 to n − 1, where n is the curve order.</summary>
    bool IsPrivateKey(ReadOnlySpan<byte> privateKey);

    /// <summary>
    /// Returns the Ethereum address of a private key. The address is the last 20 bytes of the keccak256 hash of the uncompressed public key, excluding the
    /// key's prefix byte.
    /// </summary>
    byte[] GetAddress(ReadOnlySpan<byte> privateKey);

    /// <summary>
    /// Signs a 32-byte digest deterministically (RFC 6979 with SHA-256). Returns the 65-byte signature <c>r ‖ s ‖ v</c>. The value s is in the lower half of
    /// its range, and v is 27 or 28.
    /// </summary>
    byte[] Sign(ReadOnlySpan<byte> privateKey, ReadOnlySpan<byte> digest);

    /// <summary>
    /// Recovers the signer of a 32-byte digest and writes its 20-byte address to <paramref name="address"/>. Returns false if the signature is not
    /// <see cref="SignatureRules">canonical</see> or matches no key.
    /// </summary>
    bool TryRecoverAddress(ReadOnlySpan<byte> digest, ReadOnlySpan<byte> signature, Span<byte> address);
}

/// <summary>Helper methods that work with any secp256k1 implementation.</summary>
internal static class Secp256k1Extensions
{
    /// <summary>Returns the 20-byte address that signed a 32-byte digest, or null if the signature is invalid.</summary>
    public static byte[]? RecoverAddress(this ISecp256k1 library, ReadOnlySpan<byte> digest, ReadOnlySpan<byte> signature)
    {
        var address = new byte[Secp256k1.AddressSize];
        return library.TryRecoverAddress(digest, signature, address) ? address : null;
    }

    /// <summary>Returns whether the owner of a 20-byte address signed a 32-byte digest. The signature must be in canonical form.</summary>
    public static bool IsSignedBy(this ISecp256k1 library, ReadOnlySpan<byte> address, ReadOnlySpan<byte> digest, ReadOnlySpan<byte> signature)
    {
        Span<byte> signer = stackalloc byte[Secp256k1.AddressSize];
        return library.TryRecoverAddress(digest, signature, signer) && signer.SequenceEqual(address);
    }
}
