using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;

namespace Hyperspace.Actors.Matrix.Model;

/// <summary>A change to one author's success and failure counts for one capability.</summary>
/// <param name="Author">The author's peer id.</param>
/// <param name="Capability">The capability id.</param>
/// <param name="Before">The sums before the change.</param>
/// <param name="After">The sums after the change.</param>
internal readonly record struct SumsChange(string Author, string Capability, OutcomeSums Before, OutcomeSums After);

/// <summary>
/// A CRDT that stores how often each capability succeeded and failed, with one register per author and capability. When two values conflict, the one that
/// counts more outcomes wins, and ties go to the more corrected one. Authors publish their counts as signed totals (deltas). Peers that receive the same
/// deltas reach the same state, regardless of order or duplicates. This type is not thread-safe and belongs to one actor.
/// </summary>
/// <param name="self">The id of this peer, whose outcomes are exempt from the author limit.</param>
/// <remarks>
/// An author is a combination of one peer and one audience (see <see cref="OutcomeSource"/>). Each author has at most <see cref="MaxCapabilities"/>
/// capabilities. The lowest ids in ordinal order are retained, so that all peers retain the same set. Once there are <see cref="MaxAuthors"/> authors, new
/// authors are rejected until one is removed.
/// </remarks>
internal sealed class MatrixModel(string self = "")
{
    /// <summary>The maximum number of other peers whose results are stored.</summary>
    public const int MaxAuthors = 4096;

    /// <summary>The maximum number of capabilities per author.</summary>
    public const int MaxCapabilities = 4096;

    /// <summary>The maximum length of a capability id, in characters.</summary>
    public const int MaxCapabilityIdLength = 256;

    private readonly Dictionary<string, AuthorSums> _authors = new(StringComparer.Ordinal);
    private int _otherAuthorCount;

    /// <summary>Raised synchronously after each change.</summary>
    public event Action<SumsChange>? Changed;

    /// <summary>All authors, in no particular order.</summary>
    public IReadOnlyCollection<string> Authors => _authors.Keys;

    /// <summary>The authors other than this peer, in no particular order.</summary>
    public IEnumerable<string> OtherAuthors => _authors.Keys.Where(a => !IsSelf(a));

    /// <summary>The other peers that have public sums, in no particular order.</summary>
    public IEnumerable<string> PublicAuthors => OtherAuthors.Where(OutcomeSource.IsPublic);

    /// <summary>Whether the author limit has been reached.</summary>
    public bool IsFull => _otherAuthorCount >= MaxAuthors;

    /// <summary>The total size of all outcome counts, in the units of <see cref="OutcomeSums.Size"/>.</summary>
    public long Size { get; private set; }

    /// <summary>Returns an author's success and failure counts for a capability, or empty counts if there are none.</summary>
    public OutcomeSums Find(string author, string capability) =>
        _authors.TryGetValue(author, out var authorSums) ? authorSums.Find(capability) : OutcomeSums.Empty;

    /// <summary>Returns an author's success and failure counts, ordered by capability id.</summary>
    public IReadOnlyDictionary<string, OutcomeSums> GetSums(string author) =>
        _authors.TryGetValue(author, out var authorSums) ? authorSums.Sums : new SortedDictionary<string, OutcomeSums>(StringComparer.Ordinal);

    /// <summary>Returns the number of outcomes that an author has published.</summary>
    public ulong GetOutcomeCount(string author) => _authors.TryGetValue(author, out var authorSums) ? authorSums.Outcomes : 0;

    /// <summary>Returns the approximate memory used by an author's outcome counts.</summary>
    public long GetSize(string author) => _authors.TryGetValue(author, out var authorSums) ? authorSums.Size : 0;

    /// <summary>Returns whether an author key refers to this peer, for any audience.</summary>
    public bool IsSelf(string author) => author.Length == 0 || OutcomeSource.GetPeer(author) == self;

    /// <summary>Returns whether an author is the provider of a capability. A provider's reports about its own capabilities are ignored.</summary>
    public static bool IsOfferedBy(string author, string capability) =>
        author.Length > 0 && capability.Length > author.Length && capability[author.Length] == '/' && capability.StartsWith(author, StringComparison.Ordinal);

    /// <summary>
    /// Records a success or failure that this peer observed. Returns the number of results now recorded for the capability. Returns 0 if nothing was recorded,
    /// for example because the author already has counts for the maximum number of capabilities.
    /// </summary>
    public ulong Record(string author, string capability, ReadOnlySpan<uint> terms, bool good, bool overturns = false)
    {
        var before = Find(author, capability);
        var after = overturns ? before.Overturn(terms, good) : before.With(terms, good);
        return TrySet(author, capability, after) ? after.Outcomes : 0;
    }

    /// <summary>Merges an author's outcome counts for a capability. Returns false if the counts are not newer than the stored counts or do not fit.</summary>
    public bool Merge(string author, string capability, OutcomeSums sums)
    {
        var isNewer = sums.CompareTo(Find(author, capability)) > 0;
        return isNewer && TrySet(author, capability, sums);
    }

    /// <summary>Applies a change that was made to another model.</summary>
    public void Apply(SumsChange change) => TrySet(change.Author, change.Capability, change.After);

    /// <summary>Evicts an author's success and failure counts for the capability with the highest id.</summary>
    public void EvictLast(string author)
    {
        if (_authors.TryGetValue(author, out var authorSums) && authorSums.HighestId is { } last)
        {
            Set(author, authorSums, last, OutcomeSums.Empty);
        }
    }

    /// <summary>Removes all of an author's outcome counts.</summary>
    public void RemoveAuthor(string author)
    {
        while (_authors.ContainsKey(author))
        {
            EvictLast(author);
        }
    }

    /// <summary>Serializes the public counts. Two peers produce the same bytes if and only if they have the same public counts.</summary>
    public byte[] ToCanonicalBytes()
    {
        using var bytes = new MemoryStream();
        foreach (var (author, authorSums) in _authors.Where(a => OutcomeSource.IsPublic(a.Key)).OrderBy(a => a.Key, StringComparer.Ordinal))
        {
            new StringValue { Value = author }.WriteDelimitedTo(bytes);
            foreach (var (capability, sums) in authorSums.Sums)
            {
                sums.ToWire(capability).WriteDelimitedTo(bytes);
            }
        }

        return bytes.ToArray();
    }

    private static bool IsAcceptable(string author, string capability) =>
        capability.Length is > 0 and <= MaxCapabilityIdLength && !IsOfferedBy(author, capability);

    // Returns null if the author limit is reached. A new author is added to the model when its first sums are set.
    private AuthorSums? GetOrCreateAuthor(string author)
    {
        if (_authors.TryGetValue(author, out var authorSums))
        {
            return authorSums;
        }

        if (IsFull && !IsSelf(author))
        {
            return null;
        }

        return new AuthorSums();
    }

    private bool TrySet(string author, string capability, OutcomeSums sums)
    {
        if (!IsAcceptable(author, capability) || GetOrCreateAuthor(author) is not { } authorSums)
        {
            return false;
        }

        if (authorSums.IsFull && authorSums.Find(capability).Outcomes == 0)
        {
            if (string.CompareOrdinal(capability, authorSums.HighestId) > 0)
            {
                return false;
            }

            EvictLast(author);
        }

        Set(author, authorSums, capability, sums);
        return true;
    }

    private void Set(string author, AuthorSums authorSums, string capability, OutcomeSums after)
    {
        Size -= authorSums.Size;
        var before = authorSums.Set(capability, after);
        Size += authorSums.Size;
        if (authorSums.Sums.Count > 0)
        {
            var isAdded = _authors.TryAdd(author, authorSums);
            if (isAdded && !IsSelf(author))
            {
                _otherAuthorCount++;
            }
        }
        else
        {
            var isRemoved = _authors.Remove(author);
            if (isRemoved && !IsSelf(author))
            {
                _otherAuthorCount--;
            }
        }

        Changed?.Invoke(new SumsChange(author, capability, before, after));
    }
}
