namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// One author's success and failure counts for each capability. Counts are called proven if the author published them as a signed total. Results that the
/// author reports individually after that total are added provisionally. When there are too many capabilities, those without proven counts are evicted first.
/// Next are those whose ids sort last in ordinal order. The proven counts are therefore the same regardless of the order in which totals and individual results
/// arrive.
/// </summary>
internal sealed class AuthorSums
{
    private readonly SortedDictionary<string, OutcomeSums> _sums = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _proven = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _unproven = new(StringComparer.Ordinal);

    // The proven sums of capabilities that have newer votes. For other proven capabilities, the proven sums equal the current sums.
    private readonly Dictionary<string, OutcomeSums> _provenBehindVotes = new(StringComparer.Ordinal);

    /// <summary>
    /// The current success and failure counts, ordered by capability id. They include individually reported results that are not yet part of a total that the
    /// author has signed.
    /// </summary>
    public IReadOnlyDictionary<string, OutcomeSums> Sums => _sums;

    /// <summary>The total number of outcomes in the sums.</summary>
    public ulong Outcomes { get; private set; }

    /// <summary>The approximate memory used by the author's counts, in the units of <see cref="OutcomeSums.Size"/>.</summary>
    public long Size { get; private set; }

    /// <summary>Returns the author's success and failure counts for a capability, or empty counts if there are none.</summary>
    public OutcomeSums Find(string capability) => _sums.GetValueOrDefault(capability, OutcomeSums.Empty);

    /// <summary>
    /// Returns the latest success and failure totals that the author signed for a capability. Results that were reported individually since then are not
    /// included. Returns empty counts if the author has signed no totals.
    /// </summary>
    public OutcomeSums GetProven(string capability) =>
        !_proven.Contains(capability) ? OutcomeSums.Empty : _provenBehindVotes.GetValueOrDefault(capability) ?? _sums[capability];

    /// <summary>Whether adding a capability would require evicting another.</summary>
    public bool IsFull => _sums.Count >= MatrixModel.MaxCapabilities;

    /// <summary>
    /// The tool or other capability whose success and failure counts are evicted next. Capabilities for which the author has not yet signed any totals go
    /// first. On a tie, the highest id is chosen.
    /// </summary>
    public string? EvictionCandidate => _unproven.Max ?? _proven.Max;

    /// <summary>The highest of all capability ids, in ordinal order.</summary>
    public string? HighestId => string.CompareOrdinal(_unproven.Max, _proven.Max) > 0 ? _unproven.Max : _proven.Max;

    /// <summary>
    /// Returns whether the author's signed counts for a new capability may replace an existing entry when there is no room. The entry that would be replaced is
    /// <see cref="EvictionCandidate"/>.
    /// </summary>
    public bool Displaces(string capability) => _unproven.Count > 0 || string.CompareOrdinal(capability, _proven.Max) < 0;

    /// <summary>
    /// Sets an author's success and failure counts for a tool or other capability. Also records how much of those counts the author has confirmed in a signed
    /// total. Returns the previous counts.
    /// </summary>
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
