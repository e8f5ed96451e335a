namespace Hyperspace.Actors.Network.Replication;

/// <summary>
/// An immutable set of the most recently added ids. The set always retains a configured minimum number of ids. Older ids are discarded in bulk, so the set can
/// temporarily hold more. Its maximum size is twice the minimum, plus the last batch of ids added.
/// </summary>
internal sealed class RecentIdSet
{
    private readonly int _minCount;
    private readonly IdSet _newer;
    private readonly IdSet _older;

    private RecentIdSet(int minCount, IdSet newer, IdSet older)
    {
        _minCount = minCount;
        _newer = newer;
        _older = older;
    }

    /// <summary>All retained ids.</summary>
    public IdSet All => field ??= _older.Union(_newer);

    /// <summary>Creates an empty set.</summary>
    /// <param name="minCount">The number of ids that the set is guaranteed to retain.</param>
    public static RecentIdSet Empty(int minCount) => new(minCount, IdSet.Empty, IdSet.Empty);

    /// <summary>Adds ids, which may already be in the set.</summary>
    public RecentIdSet Add(IdSet ids)
    {
        var newer = _newer.Union(ids);
        return newer.Count < _minCount ? new RecentIdSet(_minCount, newer, _older) : new RecentIdSet(_minCount, IdSet.Empty, newer);
    }
}
