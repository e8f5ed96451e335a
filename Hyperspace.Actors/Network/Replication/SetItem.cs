using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Network.Replication;

/// <summary>
/// A record's place in a set: its rank as one byte, its signing time as 7 big-endian bytes, and its ID. Recent records are therefore neighbors, and share a
/// few ranges. Deletions and decisions have rank 0, so that a long sync fetches them early. A bound between two items has the same form.
/// </summary>
[InlineArray(Bytes)]
internal struct SetItem : IComparable<SetItem>
{
    /// <summary>The length of a record's ID, in bytes.</summary>
    public const int IdBytes = 32;

    /// <summary>The length of an item, in bytes.</summary>
    public const int Bytes = sizeof(ulong) + IdBytes;

    // The protocol fixes this list, because all members must sort alike.
    private static readonly string[] UrgentTypes =
    [
        EnvelopeTypes.Tombstone,
        EnvelopeTypes.MemoryForget,
        EnvelopeTypes.Erasure,
        EnvelopeTypes.Ruling,
        EnvelopeTypes.RecordList,
    ];

    private byte _first;

    /// <summary>The upper bound of the deletions and decisions.</summary>
    public static ByteString UrgentBound { get; } = ByteString.CopyFrom(1);

    /// <summary>Creates the item of a record.</summary>
    /// <param name="type">The record's envelope type.</param>
    /// <param name="wallMs">The record's signing time, in Unix milliseconds.</param>
    /// <param name="id">The record's ID, of 32 bytes.</param>
    public static SetItem Create(string type, ulong wallMs, ReadOnlySpan<byte> id)
    {
        var item = default(SetItem);
        BinaryPrimitives.WriteUInt64BigEndian(item, wallMs);
        item[0] = UrgentTypes.Contains(type) ? (byte)0 : (byte)1;
        id.CopyTo(item[sizeof(ulong)..]);
        return item;
    }

    /// <summary>Creates the bound that starts with at most 40 bytes, and continues with zeros.</summary>
    public static SetItem FromPrefix(ReadOnlySpan<byte> prefix)
    {
        var bound = default(SetItem);
        prefix.CopyTo(bound);
        return bound;
    }

    /// <inheritdoc/>
    public readonly int CompareTo(SetItem other) => ((ReadOnlySpan<byte>)this).SequenceCompareTo(other);
}
