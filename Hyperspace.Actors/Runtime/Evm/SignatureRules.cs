namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>
/// Validates that a signature is canonical, which prevents signature malleability. A canonical signature is the 65 bytes <c>r ‖ s ‖ v</c>. Both r and s must be
/// positive. The value r must be less than the curve order, and s must be at most half the curve order (EIP-2). The value v must be 27 or 28. Both secp256k1
/// implementations apply these rules before recovering a signer.
/// </summary>
internal static class SignatureRules
{
    private const int ScalarSize = 32;

    /// <summary>The order of the curve's group, n.</summary>
    private static ReadOnlySpan<byte> Order =>
        [
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xfe,
            0xba,
            0xae,
            0xdc,
            0xe6,
            0xaf,
            0x48,
            0xa0,
            0x3b,
            0xbf,
            0xd2,
            0x5e,
            0x8c,
            0xd0,
            0x36,
            0x41,
            0x41,
        ];

    /// <summary>The maximum value of s, (n − 1)/2.</summary>
    private static ReadOnlySpan<byte> HalfOrder =>
        [
            0x7f,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0xff,
            0x5d,
            0x57,
            0x6e,
            0x73,
            0x57,
            0xa4,
            0x50,
            0x1d,
            0xdf,
            0xe9,
            0x2f,
            0x46,
            0x68,
            0x1b,
            0x20,
            0xa0,
        ];

    /// <summary>Returns whether a signature is canonical.</summary>
    public static bool IsCanonical(ReadOnlySpan<byte> signature) =>
        signature.Length == Secp256k1.SignatureSize
        && signature[^1] is 27 or 28
        && IsScalar(signature[..ScalarSize])
        && IsScalar(signature[ScalarSize..(2 * ScalarSize)])
        && signature[ScalarSize..(2 * ScalarSize)].SequenceCompareTo(HalfOrder) <= 0;

    /// <summary>Returns whether the bytes are a 32-byte integer from 1 to n − 1, where n is the curve order.</summary>
    public static bool IsScalar(ReadOnlySpan<byte> bytes) =>
        bytes.Length == ScalarSize && bytes.ContainsAnyExcept((byte)0) && bytes.SequenceCompareTo(Order) < 0;
}
