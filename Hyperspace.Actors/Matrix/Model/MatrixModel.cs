using Google.Protobuf;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Matrix.Model;

/// <summary>The result of applying a vote.</summary>
internal enum VoteResult
{
    /// <summary>The vote was added to the author's counts.</summary>
    Applied,

    /// <summary>This vote, or a newer one by the same author, has already been counted.</summary>
    Duplicate,

    /// <summary>
    /// The vote (a reported success or failure) was not applied, because earlier votes by the same author are missing. The next totals that the author
    /// publishes will include the missing votes.
    /// </summary>
    OutOfOrder,

    /// <summary>The vote was rejected: its author or capability is not accepted.</summary>
    Refused,
}

/// <summary>The result of merging an author's signed outcome counts for one capability.</summary>
internal enum SumsResult
{
    /// <summary>The counts were rejected, because newer signed counts are already stored or there is no room for them.</summary>
    Refused,

    /// <summary>Identical signed counts were already stored.</summary>
    Same,

    /// <summary>
    /// The stored counts did not change, but are now confirmed. They were built from individually reported results, and the author has now signed the same
    /// total.
    /// </summary>
    Proven,

    /// <summary>The signed counts were new and have been stored.</summary>
    Updated,
}

/// <summary>A change to one author's success and failure counts for one capability.</summary>
/// <param name="Author">The author's peer id.</param>
/// <param name="Capability">The capability id.</param>
/// <param name="Before">The sums before the change.</param>
/// <param name="After">The sums after the change.</param>
internal readonly record struct SumsChange(string Author, string Capability, OutcomeSums Before, OutcomeSums After);

/// <summary>
/// A CRDT that stores how often each capability succeeded and failed, with one register per author and capability. When two values conflict, the one that
/// counts more outcomes wins, and ties are broken by comparing bytes. Authors publish their counts as signed totals (deltas). Peers that receive the same
/// deltas reach the same state, regardless of order or duplicates. Individually reported results (votes) are applied provisionally until the author's next
/// delta arrives. This type is not thread-safe and belongs to one actor.
/// </summary>
/// <param name="self">The id of this peer, whose outcomes are exempt from the author limit.</param>
/// <remarks>
/// An author is a key of <see cref="OutcomeSource"/>: one peer and one audience. Each author has at most <see cref="MaxCapabilities"/> capabilities. The lowest
/// ids in ordinal order are retained, so that all peers retain the same set. Once there are
/// <see cref="MaxAuthors"/> authors, new authors are rejected until one is removed.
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
    public ulong Record(string author, string capability, ReadOnlySpan<uint> terms, bool good)
    {
        if (!IsAcceptable(author, capability) || GetOrCreateAuthor(author) is not { } authorSums)
        {
            return 0;
        }

        var before = authorSums.Find(capability);
        if (before.Outcomes == 0 && authorSums.IsFull)
        {
            if (string.CompareOrdinal(capability, authorSums.HighestId) > 0)
            {
                return 0;
            }

            Set(author, authorSums, authorSums.HighestId!, OutcomeSums.Empty, OutcomeSums.Empty);
        }

        var after = before.With(terms, good);
        Set(author, authorSums, capability, after, authorSums.GetProven(capability));
        return after.Outcomes;
    }

    /// <summary>
    /// Applies a signed vote, which reports one success or failure of a capability. Each author numbers its votes per capability, and a vote that is out of
    /// sequence is skipped. A vote is also skipped if other data would have to be evicted to store it.
    /// </summary>
    public VoteResult Apply(string author, string capability, ulong ordinal, ReadOnlySpan<uint> terms, bool good)
    {
        var before = Find(author, capability);
        if (ordinal <= before.Outcomes)
        {
            return VoteResult.Duplicate;
        }

        if (ordinal > before.Outcomes + 1)
        {
            return VoteResult.OutOfOrder;
        }

        if (!IsAcceptable(author, capability) || GetOrCreateAuthor(author) is not { } authorSums || (before.Outcomes == 0 && authorSums.IsFull))
        {
            return VoteResult.Refused;
        }

        Set(author, authorSums, capability, before.With(terms, good), authorSums.GetProven(capability));
        return VoteResult.Applied;
    }

    /// <summary>Merges the signed outcome counts that an author published for a capability.</summary>
    public SumsResult Merge(string author, string capability, OutcomeSums sums)
    {
        if (sums.Outcomes == 0 || !IsAcceptable(author, capability) || GetOrCreateAuthor(author) is not { } authorSums)
        {
            return SumsResult.Refused;
        }

        var (before, order) = (authorSums.Find(capability), sums.CompareTo(authorSums.GetProven(capability)));
        if (order <= 0)
        {
            return order == 0 ? SumsResult.Same : SumsResult.Refused;
        }

        if (before.Outcomes == 0 && authorSums.IsFull)
        {
            if (!authorSums.Displaces(capability))
            {
                return SumsResult.Refused;
            }

            Set(author, authorSums, authorSums.EvictionCandidate!, OutcomeSums.Empty, OutcomeSums.Empty);
        }

        // Keep votes that are ahead of the delta. If the outcome counts are equal, prefer the signed sums to sums built from votes.
        var after = before.Outcomes > sums.Outcomes ? before : sums;
        var same = after.CompareTo(before) == 0;
        Set(author, authorSums, capability, after, sums);
        return same ? SumsResult.Proven : SumsResult.Updated;
    }

    /// <summary>Restores persisted outcome counts after a restart.</summary>
    /// <param name="author">The author's peer id.</param>
    /// <param name="capability">The capability id.</param>
    /// <param name="sums">The current sums.</param>
    /// <param name="proven">The part of the sums that a delta proves, or empty sums if there is no such delta.</param>
    public void Restore(string author, string capability, OutcomeSums sums, OutcomeSums proven)
    {
        if (IsAcceptable(author, capability) && GetOrCreateAuthor(author) is { } authorSums)
        {
            Set(author, authorSums, capability, sums, proven.CompareTo(sums) == 0 ? sums : proven);
        }
    }

    /// <summary>
    /// Evicts an author's success and failure counts for one tool or other capability. Capabilities for which the author has not yet signed any totals go
    /// first. On a tie, the highest id is chosen.
    /// </summary>
    public void EvictLast(string author)
    {
        if (_authors.TryGetValue(author, out var authorSums) && authorSums.EvictionCandidate is { } last)
        {
            Set(author, authorSums, last, OutcomeSums.Empty, OutcomeSums.Empty);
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
            new MatrixVote { Capability = author }.WriteDelimitedTo(bytes);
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
    private AuthorSums? GetOrCreateAuthor(string author) =>
        _authors.TryGetValue(author, out var authorSums) ? authorSums
        : IsFull && !IsSelf(author) ? null
        : new AuthorSums();

    private void Set(string author, AuthorSums authorSums, string capability, OutcomeSums after, OutcomeSums proven)
    {
        Size -= authorSums.Size;
        var before = authorSums.Set(capability, after, proven);
        Size += authorSums.Size;
        if (authorSums.Sums.Count > 0)
        {
            _otherAuthorCount += _authors.TryAdd(author, authorSums) && !IsSelf(author) ? 1 : 0;
        }
        else
        {
            _otherAuthorCount -= _authors.Remove(author) && !IsSelf(author) ? 1 : 0;
        }

        Changed?.Invoke(new SumsChange(author, capability, before, after));
    }
}
