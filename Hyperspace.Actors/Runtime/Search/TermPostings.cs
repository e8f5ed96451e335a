using System.Runtime.InteropServices;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>
/// An inverted index that maps each term to its postings. A posting takes 8 bytes and holds an item number and the term's frequency in that item. New postings
/// are buffered and then stored in sorted segments. Segments of similar size are merged. This type is not thread-safe.
/// </summary>
internal sealed class TermPostings
{
    /// <summary>The highest supported item number.</summary>
    public const int MaxItem = (1 << ItemBits) - 1;

    // From the highest bit to the lowest, a posting holds the term, the item number and the frequency.
    private const int TermShift = 32;
    private const int ItemBits = 27;
    private const int CountBits = TermShift - ItemBits;
    private const int MaxCount = (1 << CountBits) - 1;

    // Every query scans the whole buffer, so it is kept small.
    private const int MaxBuffered = 1024;

    // Each segment is at least this many times larger than the next.
    private const int MergeRatio = 4;

    private readonly List<ulong> _buffer = [];
    private readonly List<ulong[]> _segments = [];

    /// <summary>Returns the item number of a posting.</summary>
    public static int GetItem(ulong posting) => (int)((uint)posting >> CountBits);

    /// <summary>Returns the term frequency that is stored in a posting. The frequency is capped at 31.</summary>
    public static int GetFrequency(ulong posting) => (int)(posting & MaxCount);

    /// <summary>Looks up an item in the postings of one term. Returns the term's frequency in that item, or 0 if the item is not found.</summary>
    public static int GetFrequency(IReadOnlyList<ArraySegment<ulong>> postings, int item)
    {
        foreach (var segment in postings)
        {
            if (GetItem(segment[^1]) >= item)
            {
                var at = ~segment.AsSpan().BinarySearch(Pack(GetTerm(segment[0]), item, frequency: 0));
                return GetItem(segment[at]) == item ? GetFrequency(segment[at]) : 0;
            }
        }

        return 0;
    }

    /// <summary>Adds an item's terms. The item number must be higher than all previous numbers.</summary>
    public void Add(int item, IReadOnlyDictionary<uint, int> terms)
    {
        foreach (var (term, count) in terms)
        {
            _buffer.Add(Pack(term, item, Math.Min(count, MaxCount)));
        }

        if (_buffer.Count < MaxBuffered)
        {
            return;
        }

        _buffer.Sort();
        ulong[] segment = [.. _buffer];
        _buffer.Clear();
        while (_segments is [.., var last] && last.Length < MergeRatio * segment.Length)
        {
            segment = Merge(last, segment);
            _segments.RemoveAt(_segments.Count - 1);
        }

        _segments.Add(segment);
    }

    /// <summary>Assigns new numbers to the items, preserving their order.</summary>
    /// <param name="numbers">The new number of each item. A negative number removes the item.</param>
    public void Renumber(int[] numbers)
    {
        for (var i = 0; i < _segments.Count; i++)
        {
            _segments[i] = [.. Renumbered(_segments[i], numbers)];
        }

        _segments.RemoveAll(segment => segment.Length == 0);
        List<ulong> buffered = [.. Renumbered(_buffer, numbers)];
        _buffer.Clear();
        _buffer.AddRange(buffered);
    }

    /// <summary>Returns the index entries (postings) of a term as non-empty segments, ordered by item number.</summary>
    public List<ArraySegment<ulong>> GetPostings(uint term)
    {
        var found = new List<ArraySegment<ulong>>(_segments.Count + 1);
        var first = Pack(term, item: 0, frequency: 0);
        foreach (var segment in _segments)
        {
            // The search key has a frequency of 0, so it never equals a real posting.
            var start = ~segment.AsSpan().BinarySearch(first);
            var end = segment.AsSpan(start).BinarySearch(Pack(term, MaxItem, MaxCount));
            var length = end < 0 ? ~end : end + 1;
            if (length > 0)
            {
                found.Add(new ArraySegment<ulong>(segment, start, length));
            }
        }

        var buffered = new List<ulong>();
        foreach (var posting in CollectionsMarshal.AsSpan(_buffer))
        {
            if (GetTerm(posting) == term)
            {
                buffered.Add(posting);
            }
        }

        if (buffered.Count > 0)
        {
            found.Add(buffered.ToArray());
        }

        return found;
    }

    /// <summary>Returns the items that contain any term from <paramref name="first"/> to <paramref name="last"/>, inclusive.</summary>
    public HashSet<int> GetItems(uint first, uint last)
    {
        var items = _buffer.Where(posting => GetTerm(posting) >= first && GetTerm(posting) <= last).Select(GetItem).ToHashSet();
        foreach (var segment in _segments)
        {
            var start = ~segment.AsSpan().BinarySearch(Pack(first, item: 0, frequency: 0));
            for (var at = start; at < segment.Length && GetTerm(segment[at]) <= last; at++)
            {
                items.Add(GetItem(segment[at]));
            }
        }

        return items;
    }

    private static ulong Pack(uint term, int item, int frequency) => ((ulong)term << TermShift) | ((ulong)(uint)item << CountBits) | (uint)frequency;

    private static uint GetTerm(ulong posting) => (uint)(posting >> TermShift);

    private static IEnumerable<ulong> Renumbered(IEnumerable<ulong> postings, int[] numbers) =>
        postings.Where(posting => numbers[GetItem(posting)] >= 0).Select(posting => Pack(GetTerm(posting), numbers[GetItem(posting)], GetFrequency(posting)));

    private static ulong[] Merge(ulong[] first, ulong[] second)
    {
        var merged = new ulong[first.Length + second.Length];
        var a = 0;
        var b = 0;
        for (var i = 0; i < merged.Length; i++)
        {
            if (b == second.Length || (a < first.Length && first[a] < second[b]))
            {
                merged[i] = first[a++];
            }
            else
            {
                merged[i] = second[b++];
            }
        }

        return merged;
    }
}
