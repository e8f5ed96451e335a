namespace Hyperspace.Actors.Matrix.Model;

/// <summary>One author's success and failure counts for each capability.</summary>
internal sealed class AuthorSums
{
    private readonly SortedList<string, OutcomeSums> _sums = new(StringComparer.Ordinal);

    /// <summary>The success and failure counts, ordered by capability id.</summary>
    public IReadOnlyDictionary<string, OutcomeSums> Sums => _sums;

    /// <summary>The author's total number of successes and failures, across all capabilities.</summary>
    public ulong Outcomes { get; private set; }

    /// <summary>The approximate memory used by the author's counts, in the units of <see cref="OutcomeSums.Size"/>.</summary>
    public long Size { get; private set; }

    /// <summary>Whether adding a capability would require evicting another.</summary>
    public bool IsFull => _sums.Count >= MatrixModel.MaxCapabilities;

    /// <summary>The highest capability id in ordinal order, which is evicted first. Null if there are no sums.</summary>
    public string? HighestId => _sums.Count > 0 ? _sums.GetKeyAtIndex(_sums.Count - 1) : null;

    /// <summary>Returns the author's success and failure counts for a capability, or empty counts if there are none.</summary>
    public OutcomeSums Find(string capability) => _sums.GetValueOrDefault(capability, OutcomeSums.Empty);

    /// <summary>Sets the counts for a capability and returns the previous counts. Empty counts remove the capability.</summary>
    public OutcomeSums Set(string capability, OutcomeSums sums)
    {
        var before = Find(capability);
        Size += sums.Size - before.Size;
        Outcomes += sums.Outcomes - before.Outcomes;
        if (sums.Outcomes == 0)
        {
            _sums.Remove(capability);
        }
        else
        {
            _sums[capability] = sums;
        }

        return before;
    }
}
