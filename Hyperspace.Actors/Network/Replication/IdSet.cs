using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Replication;

/// <summary>
/// An immutable sorted set of record ids. It computes a fingerprint for any range of ids, so that two peers can find out where their sets differ.
/// </summary>
internal sealed class IdSet
{
    /// <summary>The length of an id in bytes.</summary>
    public const int IdBytes = 32;

    /// <summary>
    /// The maximum number of ids that are listed individually when a range of ids is described to another peer. A larger range is split into buckets by the
    /// next byte of the id. Only the count and fingerprint of each bucket are then sent.
    /// </summary>
    public const int MaxListedIds = 128;

    private const int FingerprintBytes = 16;
    private readonly byte[] _ids;

    private IdSet(byte[] ids) => _ids = ids;

    /// <summary>The empty set.</summary>
    public static IdSet Empty { get; } = new([]);

    /// <summary>The number of ids in the set.</summary>
    public int Count => _ids.Length / IdBytes;

    /// <summary>Creates a set from ids, removing duplicates.</summary>
    /// <param name="ids">The ids, each 32 bytes long, in any order.</param>
    public static IdSet Create(IEnumerable<byte[]> ids)
    {
        var sorted = ids.ToList();
        sorted.Sort((a, b) => a.AsSpan().SequenceCompareTo(b));
        var bytes = new byte[sorted.Count * IdBytes];
        var count = 0;
        foreach (var id in sorted)
        {
            if (count == 0 || !bytes.AsSpan((count - 1) * IdBytes, IdBytes).SequenceEqual(id))
            {
                id.CopyTo(bytes.AsSpan(count++ * IdBytes));
            }
        }

        return new IdSet(bytes[..(count * IdBytes)]);
    }

    /// <summary>Returns the union of this set and another set.</summary>
    public IdSet Union(IdSet other)
    {
        if (other.Count == 0)
        {
            return this;
        }

        if (Count == 0)
        {
            return other;
        }

        var bytes = new byte[_ids.Length + other._ids.Length];
        var mine = 0;
        var theirs = 0;
        var count = 0;
        while (mine < Count || theirs < other.Count)
        {
            int order;
            if (mine == Count)
            {
                order = 1;
            }
            else if (theirs == other.Count)
            {
                order = -1;
            }
            else
            {
                order = IdAt(mine).SequenceCompareTo(other.IdAt(theirs));
            }

            var smallest = order <= 0 ? IdAt(mine) : other.IdAt(theirs);
            smallest.CopyTo(bytes.AsSpan(count * IdBytes));
            count++;

            if (order <= 0)
            {
                mine++;
            }

            if (order >= 0)
            {
                theirs++;
            }
        }

        return new IdSet(bytes[..(count * IdBytes)]);
    }

    /// <summary>Returns true if the set contains the id.</summary>
    public bool Contains(ReadOnlySpan<byte> id)
    {
        var at = LowerBound(id);
        return at < Count && IdAt(at).SequenceEqual(id);
    }

    /// <summary>
    /// Summarizes the ids that start with a prefix, for comparison with another peer's set. If there are few such ids, the result lists them. Otherwise it
    /// groups them by the byte after the prefix, and lists each group's count and fingerprint.
    /// </summary>
    public IdRange Describe(ReadOnlySpan<byte> prefix)
    {
        var (start, end) = GetRange(prefix);
        var range = new IdRange { Count = (uint)(end - start), Fingerprint = ComputeFingerprint(start, end) };
        if (end - start <= MaxListedIds || prefix.Length >= IdBytes)
        {
            for (var i = start; i < end; i++)
            {
                range.Ids.Add(ByteString.CopyFrom(IdAt(i)));
            }

            return range;
        }

        for (var i = start; i < end; )
        {
            var next = IdAt(i)[prefix.Length];
            var (_, last) = GetRange([.. prefix, next]);
            range.Buckets.Add(
                new IdBucket
                {
                    Byte = next,
                    Count = (uint)(last - i),
                    Fingerprint = ComputeFingerprint(i, last),
                }
            );
            i = last;
        }

        return range;
    }

    /// <summary>Returns true if the given count and fingerprint match the ids in this set that start with the prefix.</summary>
    public bool HasSameRange(ReadOnlySpan<byte> prefix, uint count, ByteString fingerprint)
    {
        var (start, end) = GetRange(prefix);
        return end - start == count && ComputeFingerprint(start, end).Equals(fingerprint);
    }

    private ReadOnlySpan<byte> IdAt(int index) => _ids.AsSpan(index * IdBytes, IdBytes);

    private (int Start, int End) GetRange(ReadOnlySpan<byte> prefix)
    {
        var start = LowerBound(prefix);
        Span<byte> last = stackalloc byte[IdBytes];
        last.Fill(0xff);
        prefix.CopyTo(last);
        var end = LowerBound(last);
        return (start, end < Count && IdAt(end).SequenceEqual(last) ? end + 1 : end);
    }

    /// <summary>Returns the index of the first id that is greater than or equal to the bound.</summary>
    private int LowerBound(ReadOnlySpan<byte> bound)
    {
        var low = 0;
        var high = Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (IdAt(middle).SequenceCompareTo(bound) < 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }

    // Use a hash instead of a sum, so that an attacker cannot choose ids that give two different ranges the same fingerprint.
    private ByteString ComputeFingerprint(int start, int end) =>
        ByteString.CopyFrom(SHA256.HashData(_ids.AsSpan(start * IdBytes, (end - start) * IdBytes)), 0, FingerprintBytes);
}
