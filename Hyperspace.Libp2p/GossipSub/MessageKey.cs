using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// The first 128 bits of the SHA-256 hash of a message id. Caches store this key instead of the id, so each entry takes 16 bytes regardless of the id format.
/// The hash prevents an attacker from forcing a collision.
/// </summary>
internal readonly record struct MessageKey(ulong High, ulong Low)
{
    /// <summary>Computes the key of a message id.</summary>
    public static MessageKey FromId(ReadOnlySpan<byte> messageId)
    {
        Span<byte> hash = stackalloc byte[32];
        SHA256.HashData(messageId, hash);
        return new MessageKey(BinaryPrimitives.ReadUInt64LittleEndian(hash), BinaryPrimitives.ReadUInt64LittleEndian(hash[8..]));
    }
}

/// <summary>Compares byte arrays by content and supports lookup by span.</summary>
internal sealed class BytesComparer : IEqualityComparer<byte[]>, IAlternateEqualityComparer<ReadOnlySpan<byte>, byte[]>
{
    public static readonly BytesComparer Instance = new();

    public bool Equals(byte[]? x, byte[]? y) => x.AsSpan().SequenceEqual(y);

    public int GetHashCode([DisallowNull] byte[] obj) => GetHashCode(obj.AsSpan());

    public byte[] Create(ReadOnlySpan<byte> alternate) => alternate.ToArray();

    public bool Equals(ReadOnlySpan<byte> alternate, byte[] other) => alternate.SequenceEqual(other);

    public int GetHashCode(ReadOnlySpan<byte> alternate)
    {
        var hash = new HashCode();
        hash.AddBytes(alternate);
        return hash.ToHashCode();
    }
}
