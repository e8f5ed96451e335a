using System.Buffers.Binary;
using System.Numerics;
using System.Security.Cryptography;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// A point in the 256-bit Kademlia key space, or the XOR distance between two points (Maymounkov, Mazières 2002). Keys are ordered as big-endian numbers.
/// </summary>
internal readonly record struct DhtKey(ulong A, ulong B, ulong C, ulong D) : IComparable<DhtKey>
{
    /// <summary>The key length, in bits.</summary>
    public const int Bits = 256;

    /// <summary>
    /// Returns the DHT key for a record key, a provider key or a peer id multihash. The DHT key is the SHA-256 hash of those bytes (libp2p/specs kad-dht).
    /// </summary>
    public static DhtKey From(ReadOnlySpan<byte> bytes)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(bytes, hash);
        return new DhtKey(
            BinaryPrimitives.ReadUInt64BigEndian(hash),
            BinaryPrimitives.ReadUInt64BigEndian(hash[8..]),
            BinaryPrimitives.ReadUInt64BigEndian(hash[16..]),
            BinaryPrimitives.ReadUInt64BigEndian(hash[24..])
        );
    }

    /// <summary>Returns the DHT key of a peer.</summary>
    public static DhtKey From(PeerId peer) => peer.DhtPoint;

    /// <summary>Returns the XOR distance to another key.</summary>
    public DhtKey DistanceTo(DhtKey other) => new(A ^ other.A, B ^ other.B, C ^ other.C, D ^ other.D);

    /// <summary>Returns the number of leading bits that two keys share, from 0 to 256.</summary>
    public int CommonPrefixLength(DhtKey other)
    {
        var d = DistanceTo(other);
        if (d.A != 0)
        {
            return BitOperations.LeadingZeroCount(d.A);
        }

        if (d.B != 0)
        {
            return 64 + BitOperations.LeadingZeroCount(d.B);
        }

        if (d.C != 0)
        {
            return 128 + BitOperations.LeadingZeroCount(d.C);
        }

        return 192 + BitOperations.LeadingZeroCount(d.D);
    }

    /// <inheritdoc/>
    public int CompareTo(DhtKey other)
    {
        var c = A.CompareTo(other.A);
        if (c == 0)
        {
            c = B.CompareTo(other.B);
        }

        if (c == 0)
        {
            c = C.CompareTo(other.C);
        }

        return c != 0 ? c : D.CompareTo(other.D);
    }
}
