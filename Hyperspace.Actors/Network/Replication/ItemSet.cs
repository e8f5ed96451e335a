using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Google.Protobuf;

namespace Hyperspace.Actors.Network.Replication;

/// <summary>An immutable, sorted set of <see cref="SetItem"/> values. A range of items is given by its start index and its exclusive end index.</summary>
internal sealed class ItemSet
{
    /// <summary>The length of a fingerprint, in bytes.</summary>
    public const int FingerprintBytes = 16;

    private readonly SetItem[] _items;

    private ItemSet(SetItem[] items) => _items = items;

    /// <summary>The number of items.</summary>
    public int Count => _items.Length;

    // Every sync starts with this fingerprint, and most end with it.
    private ByteString WholeFingerprint => field ??= Hash(0, Count);

    /// <summary>Creates a set from distinct items in any order.</summary>
    public static ItemSet Create(IEnumerable<SetItem> items) => new([.. items.Order()]);

    /// <summary>Returns the set after changes. A change is true for an item that is present afterwards, and false for one that is absent.</summary>
    public ItemSet With(SortedDictionary<SetItem, bool> changes)
    {
        var items = new List<SetItem>(Count + changes.Count);
        var copied = 0;
        foreach (var (item, isPresent) in changes)
        {
            var found = Array.BinarySearch(_items, item);
            var index = found < 0 ? ~found : found;
            items.AddRange(_items.AsSpan(copied..index));
            copied = found < 0 ? index : index + 1;
            if (isPresent)
            {
                items.Add(item);
            }
        }

        return new([.. items, .. _items.AsSpan(copied)]);
    }

    /// <summary>Returns the number of items below a bound. An empty bound is infinity.</summary>
    public int CountBelow(ByteString bound)
    {
        var found = bound.IsEmpty ? Count : Array.BinarySearch(_items, SetItem.FromPrefix(bound.Span));
        return found < 0 ? ~found : found;
    }

    /// <summary>Returns the shortest bound that separates an item from the item before it.</summary>
    public ByteString GetBoundBefore(int index)
    {
        ReadOnlySpan<byte> item = _items[index];
        return ByteString.CopyFrom(item[..(item.CommonPrefixLength(_items[index - 1]) + 1)]);
    }

    /// <summary>Returns the fingerprint of a range.</summary>
    public ByteString GetFingerprint(int start, int end) => end - start == Count ? WholeFingerprint : Hash(start, end);

    /// <summary>Returns the concatenated record IDs of a range.</summary>
    public ByteString GetIdList(int start, int end)
    {
        var ids = new byte[(end - start) * SetItem.IdBytes];
        for (var i = start; i < end; i++)
        {
            _items[i][^SetItem.IdBytes..].CopyTo(ids.AsSpan((i - start) * SetItem.IdBytes));
        }

        return UnsafeByteOperations.UnsafeWrap(ids);
    }

    // Negentropy adds the IDs up. With a hash, no member can craft records that give different ranges the same fingerprint.
    private ByteString Hash(int start, int end) => ByteString.CopyFrom(SHA256.HashData(MemoryMarshal.AsBytes(_items.AsSpan(start..end))), 0, FingerprintBytes);
}
