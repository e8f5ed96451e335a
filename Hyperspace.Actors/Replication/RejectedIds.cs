namespace Hyperspace.Actors.Replication;

/// <summary>
/// An immutable set of the most recently added ids. The set retains at least a minimum number of ids, and at most twice that number plus the last batch added.
/// </summary>
internal sealed class RejectedIds
{
    private readonly int _minimum;
    private readonly IdSet _newer;
    private readonly IdSet _older;

    private RejectedIds(int atLeast, IdSet newer, IdSet older) => (_minimum, _newer, _older) = (atLeast, newer, older);

    /// <summary>All retained ids.</summary>
    public IdSet All => field ??= _older.With(_newer);

    /// <summary>Creates an empty set.</summary>
    /// <param name="atLeast">The number of ids that the set is guaranteed to retain.</param>
    public static RejectedIds None(int atLeast) => new(atLeast, IdSet.Empty, IdSet.Empty);

    /// <summary>Adds ids, which may already be in the set.</summary>
    public RejectedIds Add(IdSet ids)
    {
        var newer = _newer.With(ids);
        return newer.Count < _minimum ? new RejectedIds(_minimum, newer, _older) : new RejectedIds(_minimum, IdSet.Empty, newer);
    }
}
