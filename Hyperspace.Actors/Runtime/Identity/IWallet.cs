namespace Hyperspace.Actors.Runtime.Identity;

/// <summary>A secp256k1 key that signs 32-byte digests without exposing the private key.</summary>
public interface IWallet
{
    /// <summary>The wallet's 20-byte address.</summary>
    ReadOnlyMemory<byte> Address { get; }

    /// <summary>
    /// Signs a 32-byte digest deterministically (RFC 6979) and returns the 65-byte signature <c>r ‖ s ‖ v</c>. The value s is in the lower half of its range,
    /// and v is 27 or 28.
    /// </summary>
    byte[] SignDigest(ReadOnlySpan<byte> digest);
}
