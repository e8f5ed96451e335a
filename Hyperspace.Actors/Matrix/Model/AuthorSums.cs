namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// One author's success and failure counts for each capability. Counts are proven if they arrived as a signed total (a delta). Newer individual votes are added
/// provisionally. When there are too many capabilities, unproven entries are evicted first, and then the highest ids in ordinal order. The proven counts
/// therefore depend only on the deltas, regardless of the order in which deltas and votes arrive.
/// </summary>
internal sealed class AuthorSums
{
    private readonly SortedDictionary<string, OutcomeSums> _sums = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _proven = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _unproven = new(StringComparer.Ordinal);

    // The proven sums of capabilities that have newer votes. For other proven capabilities, the proven sums equal the current sums.
    private readonly Dictionary<string, OutcomeSums> _provenBehindVotes = new(StringComparer.Ordinal);

    /// <summary>The current counts, ordered by capability id. They include votes that the author has not yet confirmed in a signed total.</summary>
    public IReadOnlyDictionary<string, OutcomeSums> Sums => _sums;

    /// <summary>The total number of outcomes in the sums.</summary>
    public ulong Outcomes { get; private set; }

    /// <summary>The total size of the sums, in the units of <see cref="OutcomeSums.Size"/>.</summary>
    public long Size { get; private set; }

    /// <summary>Returns the sums for a capability, or empty sums if there are none.</summary>
    public OutcomeSums Find(string capability) => _sums.GetValueOrDefault(capability, OutcomeSums.Empty);

    /// <summary>
    /// Returns a capability's counts from the author's latest signed total, without newer votes. Returns empty counts if there is no signed total.
    /// </summary>
    public OutcomeSums GetProven(string capability) =>
        !_proven.Contains(capability) ? OutcomeSums.Empty : _provenBehindVotes.GetValueOrDefault(capability) ?? _sums[capability];

    /// <summary>Whether adding a capability would require evicting another.</summary>
    public bool IsFull => _sums.Count >= MatrixModel.MaxCapabilities;

    /// <summary>
    /// The capability to evict next. Capabilities known only from individual votes go before those with a signed total. Within each group, the highest id goes
    /// first.
    /// </summary>
    public string? EvictionCandidate => _unproven.Max ?? _proven.Max;

    /// <summary>The highest of all capability ids, in ordinal order.</summary>
    public string? HighestId => string.CompareOrdinal(_unproven.Max, _proven.Max) > 0 ? _unproven.Max : _proven.Max;

    /// <summary>Returns whether a new capability with signed counts should replace the <see cref="EvictionCandidate"/>.</summary>
    public bool Displaces(string capability) => _unproven.Count > 0 || string.CompareOrdinal(capability, _proven.Max) < 0;

    /// <summary>Sets a capability's current counts and the part of them that a signed total proves. Returns the previous counts.</summary>
    /// <param name="capability">The capability id.</param>
    /// <param name="sums">The current sums. Empty sums remove the capability.</param>
    /// <param name="proven">The part that a delta proves: the same instance if fully proven, or empty sums if unproven.</param>
    public OutcomeSums Set(string capability, OutcomeSums sums, OutcomeSums proven)
    {
        var before = Find(capability);
        Size -= before.Size + (_provenBehindVotes.Remove(capability, out var behind) ? behind.Size : 0);
        Outcomes += sums.Outcomes - before.Outcomes;
        _proven.Remove(capability);
        _unproven.Remove(capability);
        if (sums.Outcomes == 0)
        {
            _sums.Remove(capability);
            return before;
        }

        _sums[capability] = sums;
        Size += sums.Size;
        (proven.Outcomes > 0 ? _proven : _unproven).Add(capability);
        if (proven.Outcomes > 0 && !ReferenceEquals(proven, sums))
        {
            _provenBehindVotes[capability] = proven;
            Size += proven.Size;
        }

        return before;
    }
}
