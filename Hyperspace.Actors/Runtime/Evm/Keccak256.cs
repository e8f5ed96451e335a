using Org.BouncyCastle.Crypto.Digests;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>Computes Keccak-256 hashes as the EVM does. The result differs from SHA3-256, because the FIPS 202 standard later changed the padding.</summary>
internal static class Keccak256
{
    /// <summary>The length of a hash, in bytes.</summary>
    public const int Size = 32;

    // Each hash resets the digest, so one instance per thread makes hashing allocation-free.
    [ThreadStatic]
    private static KeccakDigest? _digest;

    /// <summary>Computes the 32-byte hash of <paramref name="data"/>.</summary>
    public static byte[] Hash(ReadOnlySpan<byte> data)
    {
        var hash = new byte[Size];
        Hash(data, hash);
        return hash;
    }

    /// <summary>Writes the 32-byte hash of <paramref name="data"/> to <paramref name="hash"/>. The buffers can overlap.</summary>
    public static void Hash(ReadOnlySpan<byte> data, Span<byte> hash)
    {
        var digest = _digest ??= new KeccakDigest(256);
        digest.BlockUpdate(data);
        digest.DoFinal(hash);
    }
}
