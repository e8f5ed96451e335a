using System.Runtime.InteropServices;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>
/// An inverted index from terms to items and frequencies, with 8 bytes per posting. New postings are buffered, then stored in sorted segments that are merged
/// when they reach a similar size. This type is not thread-safe.
/// </summary>
internal sealed class TermPostings
{
    /// <summary>The highest supported item number.</summary>
    public const int MaxItem = (1 << ItemBits) - 1;

    private const int ItemBits = 27;
    private const int CountBits = 32 - ItemBits;
    private const int MaxCount = (1 << CountBits) - 1;

    // Every query scans the whole buffer, so it is kept small.
    private const int MaxLatest = 1024;

    // Each segment is at least this many times larger than the next.
    private const int Ratio = 4;

    private readonly List<ulong> _latest = [];
    private readonly List<ulong[]> _parts = [];

    /// <summary>Returns the item number of a posting.</summary>
    public static int ItemOf(ulong posting) => (int)((uint)posting >> CountBits);

    /// <summary>Returns the term frequency of a posting, which is capped at 31.</summary>
    public static int CountOf(ulong posting) => (int)(posting & MaxCount);

    /// <summary>Returns an item's term frequency from the postings of one term, or 0 if the item is not in them.</summary>
    public static int CountOf(IReadOnlyList<ArraySegment<ulong>> postings, int item)
    {
        foreach (var part in postings)
        {
            if (ItemOf(part[^1]) >= item)
            {
                var at = ~part.AsSpan().BinarySearch((part[0] & ~(ulong)uint.MaxValue) | ((ulong)(uint)item << CountBits));
                return ItemOf(part[at]) == item ? CountOf(part[at]) : 0;
            }
        }

        return 0;
    }

    /// <summary>Adds an item's terms. The item number must be higher than all previous numbers.</summary>
    public void Add(int item, IReadOnlyDictionary<uint, int> terms)
    {
        foreach (var (term, count) in terms)
        {
            _latest.Add(((ulong)term << 32) | ((ulong)(uint)item << CountBits) | (uint)Math.Min(count, MaxCount));
        }

        if (_latest.Count < MaxLatest)
        {
            return;
        }

        _latest.Sort();
        ulong[] part = [.. _latest];
        _latest.Clear();
        for (; _parts is [.., var last] && last.Length < Ratio * part.Length; _parts.RemoveAt(_parts.Count - 1))
        {
            part = Merge(last, part);
        }

        _parts.Add(part);
    }

    /// <summary>Assigns new numbers to the items, preserving their order.</summary>
    /// <param name="numbers">The new number of each item. A negative number removes the item.</param>
    public void Renumber(int[] numbers)
    {
        for (var i = 0; i < _parts.Count; i++)
        {
            _parts[i] = [.. Renumbered(_parts[i], numbers)];
        }

        _parts.RemoveAll(part => part.Length == 0);
        List<ulong> latest = [.. Renumbered(_latest, numbers)];
        _latest.Clear();
        _latest.AddRange(latest);
    }

    /// <summary>Returns the postings of a term as non-empty segments, ordered by item.</summary>
    public List<ArraySegment<ulong>> Of(uint term)
    {
        var (found, first) = (new List<ArraySegment<ulong>>(_parts.Count + 1), (ulong)term << 32);
        foreach (var part in _parts)
        {
            // The search key has a frequency of 0, so it never equals a real posting.
            var start = ~part.AsSpan().BinarySearch(first);
            var end = part.AsSpan(start).BinarySearch(first | uint.MaxValue);
            var length = end < 0 ? ~end : end + 1;
            if (length > 0)
            {
                found.Add(new ArraySegment<ulong>(part, start, length));
            }
        }

        var latest = new List<ulong>();
        foreach (var posting in CollectionsMarshal.AsSpan(_latest))
        {
            if (posting >> 32 == term)
            {
                latest.Add(posting);
            }
        }

        if (latest.Count > 0)
        {
            found.Add(latest.ToArray());
        }

        return found;
    }

    private static IEnumerable<ulong> Renumbered(IEnumerable<ulong> postings, int[] numbers) =>
        postings
            .Where(posting => numbers[ItemOf(posting)] >= 0)
            .Select(posting => (posting & ~((ulong)MaxItem << CountBits)) | ((ulong)(uint)numbers[ItemOf(posting)] << CountBits));

    private static ulong[] Merge(ulong[] first, ulong[] second)
    {
        var (merged, a, b) = (new ulong[first.Length + second.Length], 0, 0);
        for (var i = 0; i < merged.Length; i++)
        {
            merged[i] = b == second.Length || (a < first.Length && first[a] < second[b]) ? first[a++] : second[b++];
        }

        return merged;
    }
}
